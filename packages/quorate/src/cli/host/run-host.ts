// Runs a host from flags: chooses its parts by name, starts it, and follows its certificates and secrets.
import { join } from 'node:path'
import type { AbortOptions, Logger } from '@quorate/core'
import { webSockets } from '@quorate/transport-ws'
import type { NodeOptions } from '../../config/host-options.ts'
import { invalid } from '../../host/checks.ts'
import { choose, consensusChoices, storageChoices } from '../../host/choices.ts'
import { PEER_BACKOFF } from '../../host/plan.ts'
import type { HostParts, StartedHost } from '../../host/start-host.ts'
import { startHost } from '../../host/start-host.ts'
import type { PartFactories } from '../../host/start-options.ts'
import { isLoopback } from '../../net/address.ts'
import { warnOfOpenHosts } from '../../server/auth/access.ts'
import { hostMetrics } from '../../server/monitor/metrics.ts'
import { redisOptions } from '../../server/redis/redis.ts'
import type { Credentials } from '../../tls/credentials.ts'
import { followCredentials, readCredentials } from '../../tls/credentials.ts'
import { certificateProblems, checkReplacement } from '../../tls/host-certificate.ts'
import type { ClientAddresses } from './client-ports.ts'
import { openClientPorts } from './client-ports.ts'
import { translateFlags } from './translate-flags.ts'

interface Served extends ClientAddresses {
  /** Reads certificates and secrets again now; they are followed in any case. */
  reload(): Promise<void>
  /** Makes `/readyz` fail, while requests are still served. */
  announceShutdown(): void
}

/** A host of the command. */
export type RunningHost = StartedHost & Served

interface RunOptions extends AbortOptions {
  /** Whether the user has set a flag. Default: all of them. */
  readonly isGiven?: (name: string) => boolean
}

/**
 * Starts a host.
 *
 * @throws QuorateError `PORT_IN_USE`, `INVALID_OPTIONS`, `STORAGE_LOCKED`, `CLUSTER_MISMATCH`,
 * `STORAGE_ALGORITHM_MISMATCH`, `STORAGE_CORRUPT`
 */
export async function runHost(
  flags: NodeOptions,
  logger: Logger,
  { isGiven = () => true, signal }: RunOptions = {},
): Promise<RunningHost> {
  const { bind, advertise = bind, clientAuth = 'certificate' } = flags
  const options = await translateFlags(flags, isGiven)
  const { peerPort, clientPort } = options.ports
  const { secretFile, tlsCert, tlsKey, tlsCa } = flags
  const files = { secretFile, tlsCert, tlsKey, tlsCa }
  const credentials = await readCredentials(files)
  const { tls } = credentials
  const parts = chosenParts(flags, peerPort, credentials)
  const { redis: port, redisPasswordFile: passwordFile } = flags
  const redis =
    port === undefined
      ? undefined
      : await redisOptions({ port, passwordFile }, { bind, advertise }, tls, clientAuth, logger)
  const measured = hostMetrics()
  measured.setCertificates(tls)
  const serve = async (started: HostParts): Promise<Served> => {
    const { host, kv, open } = started
    warnOfRisks(started, flags, credentials)
    if ((flags.stores ?? []).length > 0) open.push(logStrayRejections(host.logger))
    kv.on('leadership', ({ shard, leader, term }) => {
      const message = leader === undefined ? 'a shard has lost its leader' : 'a shard has a leader'
      logger.info({ shard, leader, term }, message)
    })
    const ports = await openClientPorts(started, flags, { clientPort, tls, redis, measured })
    const replace = (next: Credentials, current: Credentials): void => {
      if (current.tls && next.tls) checkReplacement(current.tls, next.tls, host)
      parts.reload(next)
      if (next.tls !== undefined) ports.reload(next.tls)
      measured.setCertificates(next.tls)
    }
    const followed = followCredentials(files, credentials, replace, logger)
    open.push(followed)
    const { clientAddress } = ports
    logger.info({ cluster: host.cluster, clientAddress, peerPort }, 'this host accepts clients')
    return { ...ports, reload: () => followed.reload() }
  }
  const host = {
    ...options.host,
    logger,
    metrics: measured.metrics,
    diskTimeoutMs: flags.diskTimeout,
  }
  return startHost({ ...options, parts, host }, serve, { signal })
}

/** A wrong name is reported here, before a file is created or the cluster is asked. */
function chosenParts(
  flags: NodeOptions,
  port: number,
  credentials: Credentials,
): PartFactories & { reload(next: Credentials): void } {
  const storageOf = choose(storageChoices, flags.storage, '--storage')
  choose(consensusChoices, flags.consensus, '--consensus')
  if (flags.storage === 'sqlite' && (flags.lock === false || flags.onDamage === 'repair'))
    throw invalid(
      '--storage sqlite always locks its data and halts on damage: omit --no-lock and --on-damage repair',
    )
  let transport: ReturnType<typeof webSockets> | undefined
  return {
    consensus: (name) =>
      choose(consensusChoices, name, '--consensus')({ hibernateAfterMs: flags.hibernateAfter }),
    storage: (choice) =>
      storageOf({ ...choice, lock: flags.lock, onDamage: flags.onDamage ?? choice.onDamage }),
    transport(recorded) {
      // Recorded addresses may be older than the certificates.
      const scheme = credentials.tls === undefined ? 'ws:' : 'wss:'
      const peers = Object.fromEntries(
        Object.entries(recorded).map(([id, address]) => [id, address.replace(/^wss?:/, scheme)]),
      )
      const listen = { port, host: flags.bind }
      return (transport = webSockets({ listen, peers, backoff: PEER_BACKOFF, ...credentials }))
    },
    reload: (next) => transport?.reload(next),
  }
}

/**
 * A remote call can make a store's function or schema reject a promise that nothing awaits. Node would end the process, and
 * the client's retry would end the next leader. The host's own failures do not depend on that: they reach its status.
 */
function logStrayRejections(logger: Logger): { close(): Promise<void> } {
  const log = (error: unknown): void =>
    logger.error(
      { error },
      'unhandled rejection: check that the functions and schemas of --stores are synchronous',
    )
  process.on('unhandledRejection', log)
  return { close: async () => void process.off('unhandledRejection', log) }
}

function warnOfRisks(
  { host, kv }: HostParts,
  { bind, clientAuth, data, lock, tlsCert, tlsCa }: NodeOptions,
  { tls, secret }: Credentials,
): void {
  const { logger } = host
  if (!isLoopback(bind) && (tls === undefined || clientAuth === 'none'))
    logger.warn(
      { bind },
      'any program that reaches this host can read and change its store: set tls-cert, tls-key and tls-ca, or bind to 127.0.0.1',
    )
  const problems = tls === undefined ? [] : certificateProblems(tls, host)
  if (problems.length > 0)
    logger.warn({ problems, tlsCa }, `other hosts will refuse the certificate ${tlsCert}`)
  if (lock === false)
    logger.warn(
      { directory: join(data, host.id) },
      'the data is not locked, as "lock" is false: if a second process uses it, such as another container, acknowledged writes are lost',
    )
  if (tls === undefined && secret === undefined) warnOfOpenHosts(kv.access, logger)
}
