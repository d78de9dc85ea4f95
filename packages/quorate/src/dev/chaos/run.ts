// One chaos run: starts a cluster, runs clients and faults for a time, heals everything, and reads it all back.
import { setMaxListeners } from 'node:events'
import { QuorateError, createRandom } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import type { ListTransaction } from '@quorate/linearizability'
import { webSocketDialer } from '@quorate/transport-ws'
import { CALLERS, TransactionLoad } from '../transactions/transaction-load.ts'
import type { Finding } from './checks.ts'
import { finding, unreported } from './checks.ts'
import type { ChaosHistory, RecordedWatch } from './history.ts'
import type { HostsOptions } from './hosts.ts'
import { ChaosHosts } from './hosts.ts'
import type { InjectedFault, NemesisContext } from './nemesis.ts'
import { runTrack } from './nemesis.ts'
import { startProxy } from './proxy.ts'
import type { FaultKind } from './schedule.ts'
import { tracks } from './schedule.ts'
import { finishTransactions, splitAndMerge, startTransactions } from './transactions.ts'
import { retry, wait } from './wait.ts'
import { recordWatches } from './watcher.ts'
import type { ChaosClient } from './workload.ts'
import { Workload } from './workload.ts'

/** The deadlines of clients, in turn: shorter than an election, about as long, and longer than any fault. */
const DEADLINES_MS = [200, 1_000, 15_000]
const START_MS = 60_000
/** Calls of the transaction workloads, in addition to the rate and as a share of it. */
const TRANSACTION_SHARE = 0.25
const INTERRUPT_EVERY_MS = 1_500

export interface RunOptions extends HostsOptions {
  readonly seed: number
  readonly seconds: number
  /** Seconds that the cluster has to recover after the last fault. */
  readonly recovery: number
  readonly clients: number
  /** Most calls per second of all clients together. */
  readonly rate: number
  readonly faults: readonly FaultKind[]
  /** Ends the faults early. */
  readonly signal: AbortSignal
  onFault(fault: InjectedFault): void
}

/** What happened in a run. */
export interface ChaosRun extends ChaosHistory {
  readonly faults: readonly InjectedFault[]
  /** The checks that need the running cluster. */
  readonly findings: readonly Finding[]
  readonly durationMs: number
  /** The history of the list-append workload. */
  readonly lists: readonly ListTransaction[]
  /** The outcomes and interruptions of transactions, by kind. */
  readonly transactions: Readonly<Record<string, number>>
}

/** Runs a cluster of its own; no process is left afterwards. */
export async function runChaos(options: RunOptions): Promise<ChaosRun> {
  await using proxy = await startProxy((id): number | undefined => hosts.peerPort(id))
  await using hosts: ChaosHosts = new ChaosHosts(options, proxy.address)
  // Other hosts end with their parent, but a paused one cannot notice that.
  const resumeAll = (): void => hosts.members.forEach((id) => hosts.signal(id, 'SIGCONT'))
  process.once('exit', resumeAll)
  const stores: KvClient[] = []
  try {
    await Promise.all([...hosts.members].map((id) => hosts.start(id)))
    for (let at = 0; at <= options.clients; at++) stores.push(await dial(hosts, at))
    const [observer, ...clients] = stores as [KvClient, ...KvClient[]]
    // Every shard has a leader after this.
    await observer.count({ timeoutMs: START_MS })
    return await exercise({ hosts, proxy }, observer, clients, options)
  } finally {
    process.off('exit', resumeAll)
    await closeAll(stores)
  }
}

/** Each client begins at another host, so that followers answer reads too. */
function dial(hosts: ChaosHosts, index: number): Promise<KvClient> {
  const first = index % hosts.members.size
  const addresses = [...hosts.addresses.slice(first), ...hosts.addresses.slice(0, first)]
  return connect({ addresses, dialer: webSocketDialer() })
}

async function exercise(
  cluster: Pick<NemesisContext, 'hosts' | 'proxy'>,
  observer: KvClient,
  stores: readonly KvClient[],
  options: RunOptions,
): Promise<ChaosRun> {
  const started = performance.now()
  const now = (): number => Math.round((performance.now() - started) * 1_000) / 1_000
  const random = createRandom(options.seed)
  const workload = new Workload(random.fork('workload'), now)
  const [stopping, ending] = [new AbortController(), new AbortController()]
  const [stop, giveUp] = [stopping.signal, ending.signal]
  setMaxListeners(0, stop, giveUp)
  const watches: RecordedWatch[] = []
  const faults: InjectedFault[] = []
  const failures: string[] = []
  const failed = (error: unknown): undefined => void failures.push((error as Error).message)
  const onFault = (fault: InjectedFault): void => {
    faults.push(fault)
    options.onFault(fault)
  }
  const context = {
    ...cluster,
    admin: observer.admin,
    observer,
    dial: (index: number) => dial(cluster.hosts, index),
    faults: options.faults,
    shards: options.shards === 'auto' ? 0 : options.shards,
    random,
    stop,
    giveUp,
    now,
    onFault,
  }
  const load = async (store: KvClient, at: number): Promise<void> => {
    const timeoutMs = DEADLINES_MS[at % DEADLINES_MS.length] as number
    const client: ChaosClient = { name: `client-${at + 1}`, store, timeoutMs }
    for (let due = now(); !stop.aborted; await wait(due - now(), stop)) {
      await workload.perform(client, workload.next())
      due = Math.max(now(), due + (1_000 * stores.length) / options.rate)
    }
  }

  const transactions = new TransactionLoad({
    random: random.fork('transactions'),
    intervalMs: (1_000 * CALLERS) / (TRANSACTION_SHARE * options.rate),
    interruptEveryMs: INTERRUPT_EVERY_MS,
    stop,
    now,
  })
  const watching = recordWatches(observer, watches, transactions.lists, now, giveUp).catch(failed)
  const jobs = [
    ...stores.map(load),
    ...startTransactions(transactions, context),
    ...(options.shards === 'auto' ? [splitAndMerge(transactions, context)] : []),
    ...tracks.map((track) => runTrack(track, context)),
  ]
  const working = Promise.all(jobs.map((job) => job.catch(failed)))
  await wait(options.seconds * 1_000, options.signal)
  stopping.abort()
  const deadline = wait(options.recovery * 1_000, giveUp).then(() => ending.abort())
  await Promise.race([working, deadline])
  await readBack(observer, workload, watches, giveUp).catch(failed)
  await finishTransactions(transactions, context).catch(failed)
  const replicas = await retry(() => compareReplicas(observer), giveUp).catch(failed)
  if (giveUp.aborted) failures.push(`recovery took more than ${options.recovery} s`)
  ending.abort()
  await watching
  const { members, crashes } = cluster.hosts
  const findings = [
    ...transactions.evidence().map((one) => finding(one.guarantee, one.checked, one.violations)),
    finding('replicas are equal', replicas?.count ?? 0, replicas?.different ?? []),
    finding('hosts keep running and recover', members.size, [...crashes, ...failures]),
  ]
  return {
    operations: [...workload.operations],
    watches,
    faults,
    findings,
    durationMs: now(),
    lists: transactions.lists.history,
    transactions: transactions.counts,
  }
}

/** Reads every key, which shows a lost write, and lets the watch catch up. */
async function readBack(
  store: KvClient,
  workload: Workload,
  watches: readonly RecordedWatch[],
  giveUp: AbortSignal,
): Promise<void> {
  for (const read of workload.finalReads()) {
    await retry(async () => {
      const { code } = await workload.perform({ name: 'final', store, timeoutMs: 5_000 }, read)
      if (code !== undefined)
        throw new QuorateError('UNAVAILABLE', `${read.input.key} cannot be read: ${code}`)
    }, giveUp)
  }
  const isBehind = (watch: RecordedWatch): boolean =>
    watch.complete && unreported(workload.operations, watch).length > 0
  while (!giveUp.aborted && watches.some(isBehind)) await wait(250, giveUp)
}

async function compareReplicas({
  admin,
}: KvClient): Promise<{ count: number; different: string[] }> {
  const shards = await admin.compareReplicas({ restore: false, timeoutMs: 10_000 })
  const all = shards.flatMap(({ shard, replicas }) =>
    replicas.map(({ host, result, error }) => ({
      name: `shard ${shard} on ${host}`,
      result,
      error,
    })),
  )
  const unknown = all.find(({ result }) => result === 'unknown')
  if (unknown !== undefined)
    throw new QuorateError('UNAVAILABLE', `${unknown.name} cannot be compared: ${unknown.error}`)
  const different = all
    .filter(({ result }) => result !== 'equal')
    .map(({ name }) => `${name} differs`)
  return { count: all.length, different }
}
