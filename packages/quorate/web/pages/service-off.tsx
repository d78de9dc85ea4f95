// Stands in for the list of topics or blobs on a host that does not serve them, and says how to enable them.
import type { JSX } from 'preact'
import type { Demo } from '../demo/use-demo.ts'
import { Empty } from '../ui/parts.tsx'

export function ServiceOff({ name, demo }: { name: string; demo: Demo | undefined }): JSX.Element {
  const title = `This host does not serve ${name}`
  if (demo === undefined)
    return (
      <Empty
        title={title}
        hint={`Start the hosts with \`--${name}\`, or open the store with \`${name}: true\`.`}
      />
    )
  return (
    <Empty
      title={title}
      hint="The demo can restart its hosts one by one with `--topics --blobs`, and add samples."
    >
      <button
        class="primary"
        aria-disabled={demo.isBusy}
        onClick={() => demo.run({ action: 'enable-services' })}
      >
        Enable topics and blobs
      </button>
    </Empty>
  )
}
