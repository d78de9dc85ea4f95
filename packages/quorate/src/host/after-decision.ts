// A host with an empty disk opens its ports at once, but must not store or create anything until its peers have told
// it whether it bootstraps, joins or rejoins.
import type { HostIdentity } from '@quorate/cluster/internal'
import { named } from '@quorate/cluster/internal'
import type { Closeable } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'

/** A step of the start; it adds what it opens to `open`. */
export type StartStep = (open: Pick<Closeable, 'close'>[]) => Promise<void>

/** Runs `step` now if the host has started its replicas, and otherwise later, passing its error to `fail`. */
export async function afterDecision(
  identity: HostIdentity,
  open: Pick<Closeable, 'close'>[],
  step: StartStep,
  fail: (error: unknown) => void,
): Promise<void> {
  if (await Promise.race([identity.started, Promise.resolve(false)])) return step(open)
  const opened: Pick<Closeable, 'close'>[] = []
  let isClosed = false
  let running: Promise<void> | undefined
  const run = (): void => {
    if (!isClosed) running = step(opened).catch(fail)
  }
  // A refusal is reported through `identity.refused`.
  identity.started.then(run, () => {})
  open.push(
    named('a step of the start', {
      async close(options) {
        isClosed = true
        await running
        await closeAll(opened, options)
      },
    }),
  )
}
