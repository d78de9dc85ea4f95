// How long calls and `watchLeader` wait after a leader's host is killed or frozen, in election timeouts.
// Four clusters of three processes take turns, so that the idle ones rest while the others are measured.
// Prints the table of the performance page.
//
//   bench shard-failover [--kills 5] [--consensus raft,paxos] [--port 17600] [--dir DIRECTORY]
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { median, record, round } from './record.ts'
import { frozenHost, runStoreHost, storeProcesses } from './shard-failover/frozen-host.ts'
import {
  SHARDS,
  busyPuts,
  idlePuts,
  readingWrites,
  serveProcesses,
} from './shard-failover/killed-host.ts'
import type { HostSettings, Setup, Times } from './shard-failover/processes.ts'
import { WatchedGroup, runElectionHost } from './shard-failover/watched-group.ts'

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '5' },
    consensus: { type: 'string', default: 'raft,paxos' },
    port: { type: 'string', default: '17600' },
    dir: { type: 'string', default: tmpdir() },
    host: { type: 'string' },
  },
})
/** The default of both algorithms. */
const electionTimeoutMs = 1_000

/** The rows of the table, with the measurements that each shows. */
const TABLE: Readonly<Record<string, readonly string[]>> = {
  'killed: puts on 16 busy / idle shards': ['busy', 'idle'],
  'killed: transaction / Redis `SET NX` / `DEL`': ['transaction', 'setNx', 'del'],
  'killed: `watchLeader`, idle group': ['watchLeader'],
  'killed: with `provisional` and a token': ['provisional'],
  'frozen: pending put / election': ['put', 'putElection'],
  'frozen: pending custom command / election': ['command', 'commandElection'],
}

interface Row {
  readonly consensus: string
  readonly load: string
  readonly medianTimeouts: number
  readonly timeouts: readonly number[]
}

async function measure(consensus: string, root: string): Promise<Row[]> {
  const [busy, idle, frozen, election] = [0, 1, 2, 3].map((at) => ({
    consensus,
    directory: join(root, `${consensus}-${at}`),
    port: Number(values.port) + 30 * at,
  })) as [Setup, Setup, Setup, Setup]
  const group = new WatchedGroup(election)
  await using electionHosts = group.hosts
  await using idleHosts = serveProcesses(idle)
  await using busyHosts = serveProcesses(busy)
  await using frozenHosts = storeProcesses(frozen)
  for (const hosts of [electionHosts, frozenHosts, idleHosts, busyHosts]) await hosts.start()
  const samples = new Map<string, number[]>()
  const add = (times: Times): void => {
    for (const [load, ms] of Object.entries(times))
      samples.set(load, [...(samples.get(load) ?? []), round(ms / electionTimeoutMs)])
  }
  const whileIdle = async (): Promise<void> => {
    add(await busyPuts(busyHosts, busy))
    add(await frozenHost(frozenHosts, frozen))
    add(await readingWrites(busyHosts, busy))
    add(await group.failOver())
  }
  for (let kill = 0; kill < Number(values.kills); kill++)
    add(await idlePuts(idleHosts, idle, whileIdle))
  return [...samples].map(([load, timeouts]) => ({
    consensus,
    load,
    medianTimeouts: round(median(timeouts)),
    timeouts,
  }))
}

function printTable(algorithms: readonly string[], rows: readonly Row[]): void {
  const figure = (consensus: string, load: string): string | undefined =>
    rows.find((row) => row.consensus === consensus && row.load === load)?.medianTimeouts.toFixed(2)
  const lines = [
    ["leader's host", ...algorithms.map((name) => name[0]!.toUpperCase() + name.slice(1))],
    ['---', ...algorithms.map(() => '--:')],
    ...Object.entries(TABLE).map(([title, loads]) => [
      title,
      ...algorithms.map((name) => loads.map((load) => figure(name, load)).join(' / ')),
    ]),
  ]
  for (const cells of lines) console.log(`| ${cells.join(' | ')} |`)
}

if (values.host === undefined) {
  const algorithms = values.consensus.split(',')
  const root = await mkdtemp(join(values.dir, 'quorate-shard-failover-'))
  const rows: Row[] = []
  try {
    for (const consensus of algorithms) rows.push(...(await measure(consensus, root)))
  } finally {
    await rm(root, { recursive: true, force: true })
  }
  console.table(rows.map((row) => ({ ...row, timeouts: String(row.timeouts) })))
  printTable(algorithms, rows)
  record('shard-failover', { electionTimeoutMs, shards: SHARDS, rows })
  process.exit(0)
}

const settings = JSON.parse(values.host) as HostSettings
process.on('disconnect', () => process.exit())
await (settings.kind === 'store' ? runStoreHost(settings) : runElectionHost(settings))
