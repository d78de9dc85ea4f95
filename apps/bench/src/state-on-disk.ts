// The store with its keys in LevelDB: puts and gets beside the store in memory, and then more data than a host has
// memory, through a restart and the loss of each host's data.
//
//   bench state-on-disk [--megabytes 1000] [--value-bytes 32000] [--seconds 4] [--rounds 3] [--dir DIRECTORY]
import { createCipheriv } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { closedLoop } from './durable-puts/load.ts'
import { median, record, round } from './record.ts'
import { patient, withCluster } from './state-on-disk/cluster.ts'
import type { Cluster } from './state-on-disk/cluster.ts'
import { isLimited, members, runHost } from './state-on-disk/hosts.ts'
import type { HostSetup } from './state-on-disk/hosts.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: { type: 'string', default: '1000' },
    'value-bytes': { type: 'string', default: '32000' },
    seconds: { type: 'string', default: '4' },
    rounds: { type: 'string', default: '3' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const VALUE_BYTES = Number(values['value-bytes'])
const KEYS = Math.ceil((Number(values.megabytes) * 1e6) / VALUE_BYTES)
const CLIENTS = 64

interface Speed {
  readonly state: string
  readonly call: string
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
}

async function speeds(state: HostSetup['state']): Promise<Speed[]> {
  return withCluster({ state, directory: values.dir }, async ({ kv }) => {
    const load = { clients: CLIENTS, seconds: Number(values.seconds), valueBytes: 256, label: 'a' }
    const keys = new Set<string>()
    const puts = await closedLoop(
      (key, value) => kv.put(key, value).then(() => keys.add(key)),
      load,
    )
    const written = [...keys]
    let turn = 0
    const gets = await closedLoop(() => kv.get(written[turn++ % written.length] as string), load)
    return [
      { state, call: 'put', ...puts },
      { state, call: 'get', ...gets },
    ]
  })
}

async function compareSpeeds(): Promise<readonly Speed[]> {
  const all: Speed[] = []
  for (let done = 0; done < Number(values.rounds); done++) {
    all.push(...(await speeds('memory')), ...(await speeds('disk')))
  }
  return all.slice(0, 4).map(({ state, call }) => {
    const rounds = all.filter((one) => one.state === state && one.call === call)
    const of = (name: 'perSecond' | 'p50Ms' | 'p99Ms'): number =>
      round(median(rounds.map((one) => one[name])))
    return { state, call, perSecond: of('perSecond'), p50Ms: of('p50Ms'), p99Ms: of('p99Ms') }
  })
}

/** In an order that is not sorted. */
function keyOf(number: number): string {
  return `key/${(Math.imul(number, 0x9e3779b1) >>> 0).toString().padStart(10, '0')}`
}

/** Bytes that cannot be compressed, and differ for each key. */
function valueOf(number: number): Buffer {
  const counter = Buffer.alloc(16)
  counter.writeUInt32BE(number)
  return createCipheriv('aes-128-ctr', Buffer.alloc(16), counter).update(Buffer.alloc(VALUE_BYTES))
}

async function forEachKey(job: (number: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const client = async (): Promise<void> => {
    while (next < KEYS) await job(next++)
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
}

async function largeState({ kv, hosts, start, directoryOf }: Cluster): Promise<readonly object[]> {
  const rows: object[] = []
  const step = async (what: string, job: () => Promise<unknown>): Promise<void> => {
    const started = performance.now()
    await job()
    const peaks = await Promise.all([...hosts.values()].map((host) => host.caughtUp()))
    const seconds = round((performance.now() - started) / 1_000)
    rows.push({ what, seconds, peakMB: Math.max(...peaks) })
    console.log(rows.at(-1))
  }
  await step('write', () => forEachKey((number) => kv.put(keyOf(number), valueOf(number), patient)))
  await Promise.all([...hosts.values()].map((host) => host.kill()))
  await step('restart all', () => Promise.all(members.map((id) => start(id))))
  for (const id of members) {
    await hosts.get(id)?.kill()
    await rm(directoryOf(id), { recursive: true })
    await step(`rebuild ${id}`, () => start(id, true))
  }
  await step('read and compare', () =>
    forEachKey(async (number) => {
      const entry = await kv.get(keyOf(number), patient)
      if (entry === undefined || !valueOf(number).equals(entry.value)) {
        throw new Error(`${keyOf(number)} does not have its value`)
      }
    }),
  )
  return rows
}

if (positionals[0] === 'host') await runHost(JSON.parse(positionals[1] as string) as HostSetup)
else {
  const speed = await compareSpeeds()
  console.table(speed)
  const steps = await withCluster({ state: 'disk', directory: values.dir }, largeState)
  console.table(steps)
  record('state-on-disk', { speed, keys: KEYS, valueBytes: VALUE_BYTES, isLimited, steps })
}
