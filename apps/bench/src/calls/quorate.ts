// The store of the comparison under `quorate serve`.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Endpoints } from './callers.ts'
import type { System } from './side.ts'

interface Variant {
  readonly flags?: readonly string[]
  readonly protocol?: Endpoints['protocol']
  /** Whether the first host leads all shards. */
  readonly hasLeaderZone?: boolean
}

/** Hosts of a built checkout, with its own client. */
export function quorate(checkout: string, hosts: number, variant: Variant = {}): System {
  const { flags = [], protocol = 'quorate', hasLeaderZone = false } = variant
  const library = pathToFileURL(join(checkout, 'packages/quorate/dist/index.js')).href
  return ({ directory, port }) => {
    writeFileSync(
      join(directory, 'records.mjs'),
      `import { defineStore } from ${JSON.stringify(library)}
      export const records = defineStore({
        name: 'records',
        perKey: { count: 0, status: '', title: '', owner: '', tags: [], body: '' },
        commands: {
          fill: (record, fields) => void Object.assign(record, fields),
          touch(record, status) {
            record.status = status
            return ++record.count
          },
        },
        queries: { read: (record) => record },
      })`,
    )
    const ports = Array.from({ length: hosts }, (_, at) => port + at)
    const peers = ports.map((own, at) => `h${at}=ws://127.0.0.1:${own + hosts}`)
    const commands = ports.map((own, at): [string, ...string[]] => [
      process.execPath,
      join(checkout, 'packages/quorate/bin/quorate.mjs'),
      ...`serve --id h${at} --data h${at} --stores records.mjs`.split(' '),
      ...`--client-port ${own} --peer-port ${own + hosts}`.split(' '),
      ...(hosts > 1 ? ['--peers', peers.toSpliced(at, 1).join()] : []),
      ...(hasLeaderZone ? ['--zone', `h${at}`, '--leader-zone', 'h0'] : []),
      ...flags,
    ])
    return { commands, endpoints: { protocol, ports, library } }
  }
}
