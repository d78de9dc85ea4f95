// A lock taken and released by one program after the other, through three processes on loopback: ours and etcd's in
// turn in one run. Each is measured right after its start, and again after a load, once Node has compiled hot code.
//
//   bench locks [--seconds 4] [--warm-up 8] [--rounds 3] [--consensus raft] [--port 17600] [--dir DIRECTORY]
import { mkdtemp, rm } from 'node:fs/promises'
import { connect as connectHttp } from 'node:http2'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { etcdVersion, hasEtcd, startEtcd } from './durable-puts/etcd.ts'
import { closedLoop } from './durable-puts/load.ts'
import type { LoopResult } from './durable-puts/load.ts'
import { quorateAddresses, startQuorate } from './durable-puts/quorate.ts'
import { etcdLocks } from './locks/etcd.ts'
import { median, record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '4' },
    'warm-up': { type: 'string', default: '8' },
    rounds: { type: 'string', default: '3' },
    consensus: { type: 'string', default: 'raft' },
    port: { type: 'string', default: '17600' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const PORT = Number(values.port)
const WARM_UP_CLIENTS = 16

/** Takes and releases a free lock of its own. */
type LockOnce = (name: string) => Promise<void>

/** What one client has seen of a store. */
interface Measured {
  /** In the first seconds of the processes. */
  readonly cold: LoopResult
  /** After the warm-up. */
  readonly warm: LoopResult
}

async function loop(once: LockOnce): Promise<Measured> {
  const run = (clients: number, seconds: string): Promise<LoopResult> =>
    closedLoop(once, { clients, seconds: Number(seconds), valueBytes: 0, label: 'lock' })
  const cold = await run(1, values.seconds)
  await run(WARM_UP_CLIENTS, values['warm-up'])
  return { cold, warm: await run(1, values.seconds) }
}

async function ours(directory: string): Promise<Measured> {
  const store = await startQuorate(directory, PORT, { consensus: values.consensus, shards: 16 })
  try {
    const dialer = webSocketDialer()
    const client = await connect({ addresses: quorateAddresses(PORT), dialer })
    const result = await loop(async (name) => {
      const lock = await client.lock(name, { ttlMs: 10_000 })
      await lock?.release()
    })
    await client.close()
    return result
  } finally {
    await store.stop()
  }
}

async function theirs(directory: string): Promise<Measured> {
  const store = await startEtcd(directory, PORT + 50)
  const session = connectHttp(store.leader)
  try {
    return await loop(await etcdLocks(session))
  } finally {
    session.destroy()
    await store.stop()
  }
}

async function measure(run: (directory: string) => Promise<Measured>): Promise<Measured> {
  const directory = await mkdtemp(join(values.dir, 'quorate-bench-'))
  try {
    return await run(directory)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

const withEtcd = hasEtcd()
if (!withEtcd) {
  console.error(
    'etcd is not installed (Debian packages etcd-server and etcd-client): measured without it',
  )
}
const quorate: Measured[] = []
const etcd: Measured[] = []
for (let turn = 0; turn < Number(values.rounds); turn++) {
  quorate.push(await measure(ours))
  if (withEtcd) etcd.push(await measure(theirs))
}
const sides = new Map([['quorate', quorate]])
if (withEtcd) sides.set(`etcd ${etcdVersion()} (Node client)`, etcd)
const rows = [...sides].flatMap(([store, runs]) =>
  (['warm', 'cold'] as const).map((state) => ({
    store,
    state,
    p50Ms: round(median(runs.map((run) => run[state].p50Ms))),
    p99Ms: round(median(runs.map((run) => run[state].p99Ms))),
  })),
)
console.table(rows)
record('locks', { consensus: values.consensus, rounds: quorate.length, rows })
