// Starts a host of each assembly as its guide does: with defaults, on disk and over WebSockets.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
// A program may open its store some time after its host has connected.
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { createCluster, hostStore, operate } from '@quorate/cluster'
import type { Cluster, HostClientOf } from '@quorate/cluster'
import { closeAll } from '@quorate/core/internal'
import type { CallOptions, Logger, NodeId } from '@quorate/core'
import { createKv } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost, prometheusMetrics, replicate } from '@quorate/runtime'
import type { Host, PrometheusMetrics } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSockets } from '@quorate/transport-ws'
import { openStore } from 'quorate'
import type { ServingStore } from 'quorate'
import { runHost } from '../../../../packages/quorate/src/cli/host/run-host.ts'
import { servedHost, withServe } from '../../../../packages/quorate/src/cli/host/serve.ts'
import { resolveSettings } from '../../../../packages/quorate/src/config/resolve.ts'
import { marks } from './marks.ts'

/** The ways to build a host. */
export const ASSEMBLIES = ['serve', 'openStore', 'createKv', 'createCluster', 'replicate'] as const
export type Assembly = (typeof ASSEMBLIES)[number]

/** What a scenario may set. Everything else is a default. */
export interface Settings {
  /** How long a composed host takes between `createHost` and its store or group. */
  readonly openAfterMs?: number
  readonly suspectAfterMs?: number
  readonly replaceAfterMs?: number
  /** The option of a composed host's `fsStorage`. */
  readonly onDamage?: 'repair'
  readonly quotaBytes?: number
  /** Serves the probes on the client port: with `http`, or with `operate`. `serve` always does. */
  readonly hasProbes?: boolean
  readonly shutdownDelayMs?: number
  /** `serve` has no such flag. */
  readonly drainTimeoutMs?: number
  /** `serve` has no such flag. */
  readonly closeTimeoutMs?: number | undefined
  /** With `hasProbes`. `serve` always does. */
  readonly logUnhandledRejections?: boolean
  /** Ends the waiting of `close`. */
  readonly closeSignal?: AbortSignal
}

/** Everything that a host is started with. */
export interface HostPlan {
  readonly id: NodeId
  /** The host's storage is the folder `id` in this directory. */
  readonly data: string
  readonly peerPort: number
  readonly clientPort: number
  /** The initial members. */
  readonly members: readonly NodeId[]
  readonly bootstrap: boolean
  /** The peer addresses in its options, including its own. */
  readonly peers: Readonly<Record<NodeId, string>>
  /** For a later host of `serve` or `openStore`, the client address of a member. */
  readonly join: string | undefined
  readonly logger: Logger
  readonly settings: Settings
}

/** A running host of any assembly. */
export interface StartedHost {
  readonly host: Host
  /** `undefined` under `replicate`. */
  readonly cluster?: Cluster | undefined
  /** `undefined` under `createCluster` and `replicate`. */
  readonly kv?: HostedKv
  /** Only under `serve` and `openStore`. */
  readonly store?: ServingStore
  set(key: string, options: CallOptions): Promise<unknown>
  has(key: string, options: CallOptions): Promise<boolean>
  /** Adds a running host to this host's store or group. */
  add(id: NodeId, address: string, options: CallOptions): Promise<void>
  close(): Promise<void>
}

type Command = Parameters<typeof withServe>[0]

const { Command } = createRequire(
  new URL('../../../../packages/quorate/package.json', import.meta.url),
)('commander') as { Command: new (name: string) => Command }

/** Starts a host, by assembly. */
export const startHost: Readonly<Record<Assembly, (plan: HostPlan) => Promise<StartedHost>>> = {
  async serve({
    id,
    data,
    peerPort,
    clientPort,
    peers,
    join: member,
    logger,
    settings,
    bootstrap,
  }) {
    const list = Object.entries(peers).map((entry) => entry.join('='))
    const flags = {
      id,
      data,
      'peer-port': peerPort,
      'client-port': clientPort,
      stores: fileURLToPath(new URL('marks.ts', import.meta.url)),
      replicas: 3,
      join: member,
      'quota-bytes': settings.quotaBytes,
      'shutdown-delay': settings.shutdownDelayMs,
      peers: member === undefined ? list.join() : undefined,
      'suspect-after': settings.suspectAfterMs,
      'replace-after': settings.replaceAfterMs,
    }
    const command = withServe(new Command('serve')).exitOverride()
    command.parse(
      Object.entries(flags)
        .flatMap(([name, value]) => (value ? [`--${name}`, `${value}`] : []))
        .concat(bootstrap ? [] : '--no-bootstrap'),
      { from: 'user' },
    )
    await resolveSettings(command, undefined, {})
    const running = await runHost(servedHost(command.opts()), logger)
    return ofStore(running as unknown as ServingStore, settings)
  },

  async openStore({ id, data, clientPort, peers, join: member, logger, settings, bootstrap }) {
    const { suspectAfterMs, replaceAfterMs, drainTimeoutMs, closeTimeoutMs } = settings
    const store = await openStore({
      id,
      data,
      peers: member === undefined ? peers : { [id]: peers[id] as string },
      join: member,
      clients: clientPort,
      replicas: 3,
      stores: [marks],
      quotaBytes: settings.quotaBytes,
      http: settings.hasProbes,
      shutdownDelayMs: settings.shutdownDelayMs,
      logUnhandledRejections: settings.logUnhandledRejections,
      host: { logger, metrics: prometheusMetrics(), drainTimeoutMs, closeTimeoutMs },
      kv: { bootstrap, managed: { suspectAfterMs, replaceAfterMs } },
    })
    return ofStore(store, settings)
  },

  createKv: (plan) =>
    onHost(plan, async (host) => {
      const { suspectAfterMs, replaceAfterMs } = plan.settings
      const kv = await createKv({
        host,
        consensus: raft(),
        partitioner: hashRing({ members: [...plan.members], shards: 2, replicas: 3 }),
        managed: { suspectAfterMs, replaceAfterMs },
        quotaBytes: plan.settings.quotaBytes,
      })
      return { ...(await withMarks(plan, kv.cluster as Cluster, () => kv.close())), kv }
    }),

  createCluster: (plan) =>
    onHost(plan, async (host) => {
      const { members, settings } = plan
      const { suspectAfterMs, replaceAfterMs } = settings
      const options = { suspectAfterMs, replaceAfterMs, quotaBytes: settings.quotaBytes }
      const cluster = await createCluster({ host, consensus: raft(), members, ...options })
      return withMarks(plan, cluster, () => cluster.close())
    }),

  replicate: (plan) =>
    onHost(plan, async (host) => {
      const group = await replicate(host, {
        group: 'marks',
        consensus: raft(),
        voters: plan.members.includes(host.id) ? plan.members : undefined,
        initial: {} as Record<string, boolean>,
        commands: { set: (state, key: string) => (state[key] = true) },
      })
      return {
        host,
        set: (key, options) => group.with(options).set(key),
        has: (key, options) => group.read((state) => state[key] === true, options),
        add: (id, address, options) => group.addMember(id, address, options),
        close: () => Promise.resolve(),
      }
    }),
}

function ofStore(store: ServingStore, { closeSignal: signal }: Settings): StartedHost {
  const { kv } = store
  const calls = ofCluster(kv.cluster as Cluster, store.use(marks))
  return { ...calls, kv, store, close: () => store.close({ signal }) }
}

/** Hosts the custom store on a composed cluster, with `operate` if the scenario needs probes. */
async function withMarks(
  { clientPort, settings }: HostPlan,
  cluster: Cluster,
  close: () => Promise<void>,
): Promise<StartedHost> {
  const store = hostStore(cluster, marks)
  const calls = ofCluster(cluster, store)
  if (settings.hasProbes !== true) return { ...calls, close }
  const { shutdownDelayMs, drainTimeoutMs, logUnhandledRejections, closeSignal: signal } = settings
  const metrics = cluster.host.metrics as PrometheusMetrics
  const options = { metrics, shutdownDelayMs, drainTimeoutMs, logUnhandledRejections }
  const ops = operate({ cluster, stores: [store], ...options })
  const server = createServer((req, res) => {
    if (ops.handle(req, res)) return
    text(req)
      .then((key) => calls.set(key, {}))
      .then(
        () => res.end(),
        () => res.writeHead(503).end(),
      )
  })
  await once(ops.add(server).listen(clientPort, '127.0.0.1'), 'listening')
  return { ...calls, close: () => ops.close({ signal }) }
}

function ofCluster(
  cluster: Cluster,
  client: Pick<HostClientOf<typeof marks>, 'key'>,
): Omit<StartedHost, 'close'> {
  return {
    host: cluster.host,
    cluster,
    set: (key, options) => client.key(key, options).set(),
    has: (key, options) => client.key(key, options).has(),
    add: (id, address, options) => cluster.admin.join(id, { address, ...options }),
  }
}

/** Composes a host from single packages, and closes it after what `open` has started on it. */
async function onHost(
  { id, data, peerPort, peers, logger, settings, bootstrap }: HostPlan,
  open: (host: Host) => Promise<StartedHost>,
): Promise<StartedHost> {
  const transport = webSockets({ listen: peerPort, peers })
  const storage = fsStorage(join(data, id), { onDamage: settings.onDamage })
  const host = await createHost({
    id,
    logger,
    transport,
    storage,
    bootstrap,
    closeTimeoutMs: settings.closeTimeoutMs,
    metrics: prometheusMetrics(),
  })
  try {
    await sleep(settings.openAfterMs ?? 0)
    const started = await open(host)
    return { ...started, close: () => closeAll([host, started]) }
  } catch (error) {
    await host.close()
    throw error
  }
}
