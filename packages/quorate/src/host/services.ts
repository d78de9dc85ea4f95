// Everything that runs on top of a host's stores, for `openStore` and `quorate serve` alike: ports, metrics and the
// renewal of certificates. A further listener or background service belongs in `start`.
import type { Metrics } from '@quorate/core'
import { warnOfOpenHosts } from '../server/auth/access.ts'
import { SignIn, recoveryFileOf } from '../server/auth/sign-in.ts'
import { certificateGauges, watchCertificates } from '../server/monitor/expiry.ts'
import { fanOutMetrics, hostMetrics } from '../server/monitor/metrics.ts'
import { certificateProblems } from '../tls/host-certificate.ts'
import { checkKeyPair } from '../tls/key-pair.ts'
import type { ClientPort } from './client-port.ts'
import { openClientPort } from './client-port.ts'
import type { EndUserPort } from './end-user-port.ts'
import { planEndUsers } from './end-user-port.ts'
import { planFirstAdmin } from './first-admin.ts'
import type { RedisPort } from './redis-port.ts'
import { planRedis } from './redis-port.ts'
import type { HostParts } from './host-parts.ts'
import type { StartOptions } from './start-options.ts'

/** The running services. They close with the host. */
export interface Services {
  readonly clients: ClientPort | undefined
  readonly redis: RedisPort | undefined
  readonly endUsers: EndUserPort | undefined
}

interface ServicePlan {
  /** What the host must report to. */
  readonly metrics: Metrics | undefined
  start(parts: HostParts): Promise<Services>
}

/**
 * Checks the services before anything is opened.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function planServices(options: StartOptions): ServicePlan {
  const { data, signInTtlMs: ttlMs } = options
  const openRedis = planRedis(options)
  const openEndUsers = planEndUsers(options)
  const addFirstAdmin = planFirstAdmin(options)
  const measured = options.http ? hostMetrics() : undefined
  const own = options.host?.metrics
  return {
    metrics: measured && own ? fanOutMetrics(measured.metrics, own) : (measured?.metrics ?? own),
    async start(parts) {
      const { host, kv, credentials, open } = parts
      const { id, cluster, logger } = host
      // The peer transport checks this too, but a host may have none.
      checkKeyPair(credentials.current.tls)
      credentials.onChange(({ tls }) => checkKeyPair(tls))
      warnOfRisks(parts, options)
      kv.on('leadership', ({ shard, leader, term }) => {
        const news = leader === undefined ? 'a shard has lost its leader' : 'a shard has a leader'
        logger.info({ shard, leader, term }, news)
      })
      const measureCertificates = certificateGauges(host.metrics)
      measureCertificates(credentials.current.tls)
      const expiry = credentials.current.tls && watchCertificates(host, kv, credentials.current.tls)
      if (expiry !== undefined) open.push(expiry)

      const recoveryFile = data === undefined ? undefined : recoveryFileOf(data, id)
      const signIn = new SignIn({ access: kv.access, cluster, recoveryFile, ttlMs })
      addFirstAdmin?.(parts)
      const clients = await openClientPort(parts, options, signIn, measured)
      const redis = await openRedis?.(parts, signIn)
      const endUsers = await openEndUsers?.(parts)
      // After the ports, so that a renewal that a port refuses is not reported.
      credentials.onChange(({ tls }) => {
        measureCertificates(tls)
        if (tls !== undefined) expiry?.replace(tls)
      })
      // Last, so that no port misses a renewal while it opens.
      open.push(credentials.follow(host))
      const fields = { cluster, clientAddress: clients?.address, peerPort: options.ports?.peerPort }
      if (clients !== undefined) logger.info(fields, 'this host accepts clients')
      return { clients, redis, endUsers }
    },
  }
}

function warnOfRisks({ host, kv, credentials }: HostParts, options: StartOptions): void {
  const { logger } = host
  const { peers, transport } = options
  const { tls, secret = options.secret } = credentials.current
  if (peers === undefined || transport !== undefined) return
  const problems = tls === undefined ? [] : certificateProblems(tls, host)
  if (problems.length > 0)
    logger.warn(
      { alarm: 'tls', problems, tlsCa: options.tls?.caFile },
      `other hosts will refuse the certificate ${options.tls?.certFile ?? 'in tls.cert'}`,
    )
  if (tls === undefined && secret === undefined) warnOfOpenHosts(kv.access, logger)
}
