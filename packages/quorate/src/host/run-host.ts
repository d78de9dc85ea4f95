// One process of a cluster, composed: storage, transport, host, store, clients and dashboard,
// opened in this order and closed in the other.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { Closeable, Logger } from '@quorate/core'
import { closeAll, QuorateError } from '@quorate/core'
import type { Kv, ManagedOptions } from '@quorate/kv'
import { createKv, serveKv } from '@quorate/kv'
import { createHost } from '@quorate/runtime'
import { serveRedis } from '@quorate/resp'
import { webSocketListener, webSockets } from '@quorate/transport-ws'
import { choose, consensusChoices, placement, storageChoices } from './choices.ts'
import type { ClusterPlan, HostEntry } from '../membership/host-table.ts'
import { hostFilePath, presentHosts } from '../membership/host-table.ts'
import type { ClientAuth } from '../server/auth/access.ts'
import { accessRule, clientTls, warnOfOpenHosts } from '../server/auth/access.ts'
import { isLoopback, isWildcard, urlHost } from '../net/address.ts'
import { gracefulClose } from '../net/close-http.ts'
import { createClusterView } from '../server/http/cluster-view.ts'
import type { CredentialFiles, Credentials } from '../tls/credentials.ts'
import { followCredentials, readCredentials } from '../tls/credentials.ts'
import { certificateProblems, checkReplacement } from '../tls/host-certificate.ts'
import { hostDirectory, placedHosts } from '../membership/host-directory.ts'
import { createHttp } from '../server/http/http.ts'
import { hostMetrics, obstaclesOf } from '../server/monitor/monitor.ts'
import type { RedisSettings } from '../server/redis/redis.ts'
import { redisOptions, redisTls } from '../server/redis/redis.ts'
import type { TopicsSettings } from '../server/topics/serve-topics.ts'
import { serveTopics, topicHostsOf } from '../server/topics/serve-topics.ts'
import { connectionUsers } from '../server/auth/connections.ts'
import { SignIn, recoveryFileOf } from '../server/auth/sign-in.ts'

const UNLOCKED =
  'the data is not locked, as "lock" is false: if a second process uses it, such as another container, acknowledged writes are lost'

/** What one host of a cluster is made of. */
export interface HostSettings {
  readonly id: string
  readonly plan: ClusterPlan
  /** What it was when this host ran before. */
  readonly before?: ClusterPlan | undefined
  /** The known hosts, including this one. */
  readonly hosts: readonly HostEntry[]
  /** The port for other hosts. */
  readonly peerPort: number
  /** The port for clients and the dashboard. */
  readonly clientPort: number
  /** The address that both ports are bound to. */
  readonly bind: string
  /** The name or address under which others reach this host. */
  readonly advertise: string
  /** The proxy of `quorate chaos`: other hosts are dialed at `PROXY/THIS/OTHER`. Default: directly. */
  readonly peerProxy?: string | undefined
  /** The data directory; the host has its own below it. */
  readonly data: string
  readonly storage: string
  /** How entries are handled that the disk has lost; `undefined` if the option is not set. */
  readonly onDamage?: 'halt' | 'repair' | undefined
  /** Whether its data directory is locked, so that no second process uses it. Default `true`. */
  readonly lock?: boolean | undefined
  /** Milliseconds without requests after which a shard hibernates; 0: never. */
  readonly hibernateAfterMs: number
  /** How the store places its shards. */
  readonly managed: ManagedOptions
  /** Most bytes of changes that each replica keeps for watches. Default: as for `createKv`. */
  readonly watchHistory?: number | undefined
  /** Whether the host was here before and its data is gone. */
  readonly rejoin?: boolean | undefined
  /** Where its certificates and secrets are. Default: none, and whatever reaches its ports is accepted. */
  readonly credentials?: CredentialFiles | undefined
  /** What clients have to show if the host has certificates. Default: one of the same authority. */
  readonly clientAuth?: ClientAuth | undefined
  /** The port for Redis clients. Default: none. */
  readonly redis?: RedisSettings | undefined
  /** Whether topics are kept, and on which hosts. Default: they are not. */
  readonly topics?: TopicsSettings | undefined
  /** How long the sign-in of a user lasts. Default 12 hours. */
  readonly signInTtlMs?: number | undefined
  /** Names under which HTTP is served without TLS, besides that of `advertise`. */
  readonly httpNames?: readonly string[] | undefined
  /** Most clients at a time from one address. Default 1,000. */
  readonly connectionsPerAddressMax?: number | undefined
}

/** A host that runs. */
export interface RunningHost extends Pick<Closeable, 'close'> {
  readonly kv: Kv
  /** Where clients connect. */
  readonly clientAddress: string
  readonly dashboard: string
  /** Where Redis clients connect. */
  readonly redis: string | undefined
  /** Reads certificates and secrets again now; they are followed in any case. */
  reload(): Promise<void>
  /** Resolves with why once its disk has failed: nothing is stored from then on. */
  readonly diskFailed: Promise<QuorateError>
}

/**
 * Starts a host; what had been opened is closed again where something fails.
 *
 * @throws QuorateError `PORT_IN_USE`, `INVALID_OPTIONS`, `STORAGE_LOCKED`, `CLUSTER_MISMATCH`,
 * `STORAGE_ALGORITHM_MISMATCH`, `STORAGE_CORRUPT`
 */
export async function runHost(settings: HostSettings, logger: Logger): Promise<RunningHost> {
  const { id, plan, bind, advertise, storage, hibernateAfterMs, lock } = settings
  // A wrong name is reported before any file is opened or created.
  const storageOf = choose(storageChoices, storage, '--storage')
  const consensus = choose(consensusChoices, plan.consensus, '--consensus')({ hibernateAfterMs })
  const topicHosts = topicHostsOf(settings)
  const { credentials = {}, clientAuth = 'certificate', signInTtlMs } = settings
  const first = await readCredentials(credentials)
  const { tls } = first
  warnIfOpen(settings, first, logger)
  const named = { cluster: plan.cluster, id }
  const problems = tls === undefined ? [] : certificateProblems(tls, named)
  if (problems.length > 0) logger.warn({ problems }, 'other hosts will refuse this certificate')
  const directory = join(settings.data, id)
  if (lock === false) logger.warn({ directory }, UNLOCKED)
  const forRedis =
    settings.redis && (await redisOptions(settings.redis, settings, tls, clientAuth, logger))
  const open: Pick<Closeable, 'close'>[] = []
  try {
    const transport = webSockets({
      listen: { port: settings.peerPort, host: bind },
      peers: peersOf(settings, tls !== undefined),
      ...first,
    })
    const measured = hostMetrics()
    const host = await createHost({
      id,
      cluster: plan.cluster,
      logger,
      metrics: measured.metrics,
      rejoin: settings.rejoin,
      storage: storageOf({ directory, lock, onDamage: onDamage(settings) }),
      transport,
    })
    open.push(host)
    const diskFailed = new Promise<QuorateError>((resolve) => {
      host.on('replicaFailed', ({ error }) => {
        if (error.code === 'STORAGE_FAILED') resolve(error)
      })
    })
    // Not before the storage is open: if another process has the data open, that error must be
    // reported.
    checkUnchanged(settings)
    const partitioner = placement(plan.members, plan.shards, plan.replicas, plan.redisSlots)
    const { managed, rejoin, watchHistory: bytesMax } = settings
    const history = bytesMax === undefined ? undefined : { bytesMax }
    const kv = await createKv({ host, consensus, partitioner, managed, rejoin, history })
    open.push(kv)
    if (tls === undefined && first.secret === undefined) warnOfOpenHosts(kv.access, logger)
    kv.on('leadership', ({ shard, leader, term }) => {
      const message = leader === undefined ? 'a shard has lost its leader' : 'a shard has a leader'
      logger.info({ shard, leader, term }, message)
    })
    const peerPort = transport.port ?? settings.peerPort
    const hosts = await hostDirectory({
      host,
      file: { plan, peerPort, clientPort: settings.clientPort, hosts: settings.hosts },
      path: hostFilePath(settings.data, id),
      route: (entry) => routeTo(entry, settings),
      placed: () => placedHosts(kv.admin),
    })
    open.push(hosts)
    const access = accessRule(tls, clientAuth)
    const view = createClusterView(host, kv, { consensus: plan.consensus, storage })
    const names = [...(settings.httpNames ?? []), advertise].map((name) => name.toLowerCase())
    const monitor = { obstacles: () => obstaclesOf(host), metrics: () => measured.text(host) }
    const recoveryFile = recoveryFileOf(settings.data, id)
    const signIn = new SignIn({
      access: kv.access,
      cluster: plan.cluster,
      recoveryFile,
      ttlMs: signInTtlMs,
    })
    const http = createHttp(
      { kv, directory: hosts, access, signIn, names, monitor, view },
      tls && clientTls(tls, clientAuth),
    )
    open.push(gracefulClose(http))
    const port = await listen(http, settings.clientPort, bind)
    const users = connectionUsers(signIn, (request) => access.callerOf(request) !== undefined)
    const { authenticate, callerOf } = users
    const { connectionsPerAddressMax } = settings
    const accepted = { authenticate, connectionsPerAddressMax }
    const listener = webSocketListener({ server: http, path: '/client', ...accepted })
    const secure = tls === undefined ? '' : 's'
    const clientAddress = `ws${secure}://${urlHost(advertise)}:${port}/client`
    // An address of this machine alone would lead clients of others astray.
    const told = isWildcard(advertise) ? undefined : clientAddress
    open.push(await serveKv({ kv, listener, callerOf, advertise: told, signInTtlMs }))
    if (topicHosts !== undefined) {
      const parts = { host, kv, consensus, members: topicHosts, data: settings.data, rejoin }
      const clients = { server: http, ...accepted }
      await serveTopics({ ...parts, clients, callerOf, signInTtlMs: signIn.ttlMs }, open)
    }
    const redis =
      forRedis &&
      (await serveRedis(kv, {
        ...forRedis,
        signInTtlMs,
        signIn: (...given) => signIn.byPassword(...given),
      }))
    if (redis !== undefined) open.push(redis)
    const followed = followCredentials(
      credentials,
      first,
      (next, current) => {
        if (current.tls && next.tls) checkReplacement(current.tls, next.tls, named)
        transport.reload(next)
        if (next.tls !== undefined && 'setSecureContext' in http)
          http.setSecureContext(clientTls(next.tls, clientAuth))
        if (next.tls !== undefined) redis?.reload({ tls: redisTls(next.tls, clientAuth) })
      },
      logger,
    )
    open.push(followed)
    logger.info({ cluster: plan.cluster, clientAddress, peerPort }, 'this host accepts clients')
    return {
      kv,
      clientAddress,
      dashboard: `http${secure}://${urlHost(tls === undefined ? bind : advertise)}:${port}`,
      redis: redis && `redis${secure}://${urlHost(advertise)}:${redis.port}`,
      reload: () => followed.reload(),
      diskFailed,
      close: (options) => closeAll(open, options),
    }
  } catch (error) {
    await closeAll(open).catch((closing: unknown) =>
      logger.warn({ error: closing }, 'closing failed'),
    )
    throw error
  }
}

/** A port that others reach and that asks for nothing is worth a line in the log. */
function warnIfOpen(
  { bind, clientAuth }: HostSettings,
  { tls }: Credentials,
  logger: Logger,
): void {
  if (isLoopback(bind) || (tls !== undefined && clientAuth !== 'none')) return
  const remedy = 'set tls-cert, tls-key and tls-ca, or bind to 127.0.0.1'
  logger.warn(
    { bind },
    `any program that reaches this host can read and change its store: ${remedy}`,
  )
}

/** What a store was founded with cannot be changed by other options: hosts come by joining. */
function checkUnchanged({ id, plan, before }: HostSettings): void {
  if (before === undefined) return
  const founded = (of: ClusterPlan): string =>
    `--shards ${of.shards} --replicas ${of.replicas}${of.redisSlots ? ' --redis-slots' : ''} and the hosts ${of.members.join(', ')}`
  if (founded(plan) === founded(before)) return
  throw new QuorateError(
    'INVALID_OPTIONS',
    `host ${id} belongs to a cluster that was created with ${founded(before)}: start it with these; add further hosts with --join`,
  )
}

/**
 * An entry that only this host had cannot be fetched: the host must not wait for it without an
 * error.
 */
function onDamage({ onDamage: chosen, plan }: HostSettings): 'halt' | 'repair' {
  const copies = Math.min(plan.replicas, plan.members.length)
  return chosen ?? (copies > 1 ? 'repair' : 'halt')
}

/** The addresses of the others. They are as old as the cluster, which may have got certificates since. */
function peersOf(settings: HostSettings, secure: boolean): Readonly<Record<string, string>> {
  const others = presentHosts(settings.hosts).filter((entry) => entry.id !== settings.id)
  const scheme = secure ? 'wss:' : 'ws:'
  return Object.fromEntries(
    others.map((entry) => [entry.id, routeTo(entry, settings).replace(/^wss?:/, scheme)]),
  )
}

function routeTo(other: HostEntry, { id, peerProxy }: HostSettings): string {
  return peerProxy === undefined ? other.peer : `${peerProxy}/${id}/${other.id}`
}

async function listen(
  server: ReturnType<typeof createHttp>,
  port: number,
  bind: string,
): Promise<number> {
  try {
    await once(server.listen(port, bind), 'listening')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    throw new QuorateError(
      'PORT_IN_USE',
      `port ${port} is in use: stop the program that uses it, or choose another one with --client-port`,
      { cause: error },
    )
  }
  return (server.address() as AddressInfo).port
}
