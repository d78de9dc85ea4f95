// Composed hosts with `operate` on a manual clock. Host a is observed.
import { createRandom, defined, silentLogger } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost, prometheusMetrics } from '@quorate/runtime'
import type { Host, PrometheusMetrics } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import type { SettlingClock } from '@quorate/test-support/time/settling-clock'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { memoryNetwork } from '@quorate/test-support/cluster/memory-network'
import { createCluster, defineStore, hostStore, operate } from '../../src/index.ts'
import type { HostClientOf, OperateOptions, Operations } from '../../src/index.ts'
import type { Readiness } from '../../src/internal.ts'
import { SlowLinks } from '@quorate/test-support/cluster/slow-links'

interface Settings {
  readonly consensus?: ConsensusFactory
  /** For the `operate` of host a. */
  readonly options?: Partial<OperateOptions>
}

export const notesOf = (shards: number) =>
  defineStore({
    name: 'notes',
    shards,
    perKey: { text: '' },
    commands: { set: (note, text: string) => void (note.text = text) },
  })

interface OperatedHost {
  readonly host: Host
  readonly metrics: PrometheusMetrics
  readonly notes: HostClientOf<ReturnType<typeof notesOf>>
  readonly ops: Operations
}

interface OperatedHosts {
  readonly clock: SettlingClock
  readonly network: ReturnType<typeof memoryNetwork>
  readonly links: SlowLinks
  /** The hosts whose disks fail. */
  readonly broken: Set<string>
  /** The outages that host a has logged. */
  readonly lines: string[]
  readonly messages: readonly string[]
  readonly run: <T>(task: Promise<T>) => Promise<T>
  /** Starts a host with an empty disk. */
  readonly start: (id: string, rejoin?: boolean, shards?: number) => Promise<void>
  readonly on: (id: string) => OperatedHost
  readonly readiness: (id?: string) => Readiness
  readonly metrics: () => string
}

/** Starts the hosts, and creates the shards. They have no real timers, so they need not be closed. */
export async function operatedHosts(
  members: string[],
  shards: number,
  settings: Settings = {},
): Promise<OperatedHosts> {
  const { consensus = raft(), options } = settings
  const clock = settlingClock()
  const network = memoryNetwork({ clock })
  const links = new SlowLinks(clock)
  const hosts = new Map<string, OperatedHost>()
  const broken = new Set<string>()
  const lines: string[] = []
  const messages: string[] = []
  const log = ({ peer = '' }: { peer?: string }, message: string): void => {
    messages.push(message)
    if (/^(peer is|quorum|no leader|leader elected)/.test(message))
      lines.push(`${message.split(':')[0]} ${peer}`.trim())
  }
  const run = async <T>(task: Promise<T>): Promise<T> => {
    const ended = task.then(() => true)
    while (!(await Promise.race([ended, clock.settle()]))) await clock.advance(50)
    return task
  }
  let starts = 0
  async function open(id: string, rejoin: boolean, count: number) {
    const metrics = prometheusMetrics()
    const host = await createHost({
      id,
      clock,
      metrics,
      random: createRandom(++starts),
      logger: id === 'a' ? { ...silentLogger, warn: log, error: log } : silentLogger,
      storage: memoryStorage({ fault: () => (broken.has(id) ? 'STORAGE_FAILED' : undefined) }),
      transport: links.wrap(network.transport()),
    })
    const cluster = await createCluster({ host, consensus, members, rejoin })
    const notes = hostStore(cluster, notesOf(count))
    const ops = operate({ cluster, ...(id === 'a' && options) })
    return { host, metrics, notes, ops }
  }
  const start = async (id: string, rejoin = false, count = shards): Promise<void> => {
    const previous = hosts.get(id)
    if (previous !== undefined) await run(previous.ops.close({ signal: AbortSignal.abort() }))
    hosts.set(id, await run(open(id, rejoin, count)))
  }
  const on = (id: string) => defined(hosts.get(id), `host ${id}`)
  for (const id of members) await start(id)
  await run(on('a').notes.key('first', { timeoutMs: 60_000 }).set(''))
  await clock.advance(6_000)
  const body = (path: string, id: string): string => defined(on(id).ops.respond(path), path).body
  return {
    clock,
    network,
    links,
    broken,
    lines,
    messages,
    run,
    start,
    on,
    readiness: (id = 'a') => JSON.parse(body('/readyz', id)) as Readiness,
    metrics: () => body('/metrics', 'a'),
  }
}
