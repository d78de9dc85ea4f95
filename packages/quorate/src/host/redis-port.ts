// The Redis port. Like the client port, it asks for certificates if the host has any. Otherwise it needs a password,
// unless only programs on this machine can connect.
import type { TlsOptions } from 'node:tls'
import type { Closeable } from '@quorate/core'
import { isLoopback } from '@quorate/core/internal'
import { isWildcard, urlHost } from '../net/address.ts'
import { onDemand } from '../process/on-demand.ts'
import { clientTls } from '../server/auth/access.ts'
import type { SignIn } from '../server/auth/sign-in.ts'
import type { Certificates } from '../tls/credentials.ts'
import { invalid } from './checks.ts'
import { clientEndpoint } from './endpoint.ts'
import type { HostParts } from './host-parts.ts'
import type { StartOptions } from './start-options.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** An open Redis port. It closes with the host at the latest. */
export interface RedisPort extends Pick<Closeable, 'close'> {
  readonly address: string
}

type OpenRedis = (parts: HostParts, signIn: SignIn) => Promise<RedisPort>

/**
 * Checks the option before anything is opened; `undefined` for a host without Redis.
 *
 * @throws QuorateError `INVALID_OPTIONS` if nothing protects the port
 */
export function planRedis(options: StartOptions): OpenRedis | undefined {
  const { redis, signInTtlMs, wording = PROGRAM_WORDING } = options
  if (redis === undefined) return undefined
  const { port, password } = redis
  // `http.bind` applies only to the client port.
  const { bind, name, clientAuth } = clientEndpoint({ ...options, http: false })
  const needsCertificate = options.tls !== undefined && clientAuth === 'certificate'
  if (password === undefined && !needsCertificate && !isLoopback(bind))
    throw invalid(
      `any program that reaches ${bind} could use the port for Redis clients: set ${wording.redisPassword}, or certificates`,
    )
  // This port has no probes, so the TLS handshake itself can refuse a client.
  const redisTls = (tls: Certificates): TlsOptions => ({
    ...clientTls(tls, clientAuth),
    rejectUnauthorized: needsCertificate,
  })
  return async ({ host, kv, credentials, failure, open }, signIn) => {
    // Loaded on demand, so that a host without this port does not pay for it.
    const { serveRedis } = await onDemand(import('@quorate/resp'))
    const { tls } = credentials.current
    const server = await serveRedis(kv, {
      port,
      host: bind,
      password,
      tls: tls && redisTls(tls),
      // Cluster clients could not dial a wildcard.
      advertise: isWildcard(name) ? undefined : { host: name.replace(/^\[(.*)\]$/, '$1') },
      logger: host.logger,
      signInTtlMs,
      signIn: (...given) => signIn.byPassword(...given),
    })
    const closeable = failure.closeEarly(server)
    open.push(closeable)
    credentials.onChange((next) => next.tls && server.reload({ tls: redisTls(next.tls) }))
    return {
      ...closeable,
      address: `${tls ? 'rediss' : 'redis'}://${urlHost(name)}:${server.port}`,
    }
  }
}
