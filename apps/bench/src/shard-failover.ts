// How long until every shard of `quorate serve` takes writes again, after the host that leads most shards is killed.
// A busy cluster takes puts on every shard until the kill. An idle cluster has hibernated.
//
//   bench shard-failover [--kills 5] [--consensus raft,paxos] [--port 17600] [--dir DIRECTORY]
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { stopChildren } from './durable-puts/etcd.ts'
import { forkQuorate, quorateAddresses, quorateHosts } from './durable-puts/quorate.ts'
import { median, record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '5' },
    consensus: { type: 'string', default: 'raft,paxos' },
    port: { type: 'string', default: '17600' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const port = Number(values.port)
const SHARDS = 16
/** The default of both algorithms. */
const electionTimeoutMs = 1_000
/** The time before each kill. Groups hibernate after 10 s, which moves of leaders to a restarted host may delay. */
const REST_MS = { busy: 4_000, idle: 20_000 }
const CALL = { timeoutMs: 30_000 }

type Load = keyof typeof REST_MS

function keyPerShard(client: KvClient): readonly string[] {
  const keys = new Map<number, string>()
  for (let n = 0; keys.size < SHARDS; n++) keys.set(client.shardOf(`key/${n}`), `key/${n}`)
  return [...keys.values()]
}

async function busiestHost(client: KvClient): Promise<number> {
  const { shards } = await client.status(CALL)
  const led = quorateHosts.map((id) => shards.filter(({ leader }) => leader === id).length)
  return led.indexOf(Math.max(...led))
}

/** Kills a host, and returns the time until a later put has succeeded on every shard. */
async function failOver(load: Load, kill: (host: number) => void): Promise<number> {
  await using client = await connect({
    addresses: quorateAddresses(port),
    dialer: webSocketDialer(),
  })
  const keys = keyPerShard(client)
  const putAll = (): Promise<unknown> => Promise.all(keys.map((key) => client.put(key, '', CALL)))
  await putAll()
  const killAt = performance.now() + REST_MS[load]
  const writers = keys.map(async (key) => {
    if (load === 'busy') while (performance.now() < killAt + 500) await client.put(key, '', CALL)
  })
  await sleep(REST_MS[load])
  kill(await busiestHost(client))
  const killed = performance.now()
  await putAll()
  const tookMs = performance.now() - killed
  await Promise.all(writers)
  return tookMs
}

async function measure(consensus: string): Promise<Record<string, unknown>[]> {
  const directory = await mkdtemp(join(values.dir, 'quorate-shard-failover-'))
  const start = (at: number): ChildProcess =>
    forkQuorate(directory, port, at, { consensus, shards: SHARDS, command: 'serve' })
  const children = quorateHosts.map((_, at) => start(at))
  try {
    await Promise.all(children.map((child) => once(child, 'message')))
    const rows: Record<string, unknown>[] = []
    for (const load of ['busy', 'idle'] as const) {
      const times: number[] = []
      while (times.length < Number(values.kills)) {
        let dead = 0
        const tookMs = await failOver(load, (at) => void children[(dead = at)]?.kill('SIGKILL'))
        times.push(round(tookMs / electionTimeoutMs))
        await once((children[dead] = start(dead)), 'message')
      }
      rows.push({ consensus, load, medianTimeouts: round(median(times)), timeouts: times })
    }
    return rows
  } finally {
    await stopChildren(children)
    await rm(directory, { recursive: true, force: true })
  }
}

const rows: Record<string, unknown>[] = []
for (const consensus of values.consensus.split(',')) rows.push(...(await measure(consensus)))
console.table(rows.map((row) => ({ ...row, timeouts: String(row['timeouts']) })))
record('shard-failover', { electionTimeoutMs, shards: SHARDS, rows })
process.exit(0)
