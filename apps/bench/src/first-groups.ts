// The first start of many groups on three hosts with files and WebSockets, until every replica knows a leader. It
// compares the build of this checkout with that of another, so run `npm run build` in both.
//
//   bench first-groups --against CHECKOUT [--groups 1000] [--rounds 5] [--consensus raft] [--port 25100]
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import type { ConsensusFactory } from '@quorate/core'
import type * as Runtime from '@quorate/runtime'
import type * as Storage from '@quorate/storage-fs'
import type * as Transport from '@quorate/transport-ws'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'

const { values } = parseArgs({
  options: {
    against: { type: 'string' },
    groups: { type: 'string', default: '1000' },
    rounds: { type: 'string', default: '5' },
    consensus: { type: 'string', default: 'raft' },
    port: { type: 'string', default: '25100' },
  },
})
if (values.against === undefined) throw new Error('--against must name a built checkout')
const groups = Number(values.groups)
const voters = ['a', 'b', 'c']
const portOf = (id: string): number => Number(values.port) + voters.indexOf(id)
const peers = Object.fromEntries(voters.map((id) => [id, `ws://127.0.0.1:${portOf(id)}`]))

async function firstStart(checkout: string): Promise<{ ms: number }> {
  const load = (part: string): Promise<unknown> =>
    import(pathToFileURL(resolve(checkout, `packages/quorate/dist/parts/${part}.js`)).href)
  const { createHost, replicate } = (await load('runtime')) as typeof Runtime
  const { fsStorage } = (await load('storage-fs')) as typeof Storage
  const { webSockets } = (await load('transport-ws')) as typeof Transport
  const algorithms = (await load(values.consensus)) as Record<string, () => ConsensusFactory>
  const options = { consensus: algorithms[values.consensus]!(), voters, initial: {}, commands: {} }
  const root = await mkdtemp(join(tmpdir(), 'quorate-bench-'))
  globalThis.gc?.()
  const began = performance.now()
  const hosts = await Promise.all(
    voters.map(async (id) => {
      const transport = webSockets({ listen: { host: '127.0.0.1', port: portOf(id) }, peers })
      const host = await createHost({
        id,
        transport,
        storage: fsStorage(join(root, id)),
        drainTimeoutMs: 0,
      })
      for (let group = 0; group < groups; group++)
        await replicate(host, { ...options, group: `g${group}` })
      return host
    }),
  )
  // Polling the health of all groups would itself slow the start.
  for (const replica of hosts.flatMap((host) => host.replicas()))
    while (replica.consensus().leader === undefined) await sleep(25)
  while (hosts.some((host) => host.health().status !== 'ok')) await sleep(25)
  const ms = performance.now() - began
  await Promise.all(hosts.map((host) => host.close()))
  await rm(root, { recursive: true })
  return { ms }
}

const checkouts = [fileURLToPath(new URL('../../..', import.meta.url)), values.against]
const [own = [], other = []] = await alternate(checkouts, Number(values.rounds), firstStart)
const [ms, otherMs] = [own, other].map((slices) => round(median(slices.map((slice) => slice.ms))))
const result = { groups, rounds: own.length, ms, otherMs, timeRatio: ratio(own, other, 'ms') }
console.log(result)
record(`first-groups-${values.consensus}`, result)
