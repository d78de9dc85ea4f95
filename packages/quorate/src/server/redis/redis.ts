// The port for Redis clients of a host. It asks for what the other ports ask for: certificates where the
// host has any, and otherwise a password, unless only programs of this machine can connect.
import type { Logger } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { RedisOptions } from '@quorate/resp'
import type { ClientAuth } from '../auth/access.ts'
import { clientTls } from '../auth/access.ts'
import { isLoopback, isWildcard } from '../../net/address.ts'
import type { Certificates } from '../../tls/credentials.ts'
import { readCredential } from '../../tls/credentials.ts'

/** What the port for Redis clients is made of. */
export interface RedisSettings {
  /** The port; 0: a free one. */
  readonly port: number
  /** The file with the password. Default: none is needed. */
  readonly passwordFile?: string | undefined
}

/** The certificates of the port for Redis clients. Clients without one of theirs are refused at once. */
export function redisTls(tls: Certificates, clients: ClientAuth): NonNullable<RedisOptions['tls']> {
  return { ...clientTls(tls, clients), rejectUnauthorized: clients === 'certificate' }
}

/**
 * The options of `serveRedis`.
 *
 * @throws QuorateError `INVALID_OPTIONS` where the file cannot be read, or nothing protects the port
 */
export async function redisOptions(
  { port, passwordFile }: RedisSettings,
  { bind, advertise }: { readonly bind: string; readonly advertise: string },
  tls: Certificates | undefined,
  clients: ClientAuth,
  logger: Logger,
): Promise<RedisOptions> {
  const text = await readCredential('redis-password-file', passwordFile)
  const password = text?.replace(/\r?\n$/, '')
  const isProtected = password !== undefined || (tls !== undefined && clients === 'certificate')
  if (!isProtected && !isLoopback(bind)) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `any program that reaches ${bind} could use the port for Redis clients: set redis-password-file, or certificates`,
    )
  }
  return {
    port,
    host: bind,
    password,
    tls: tls && redisTls(tls, clients),
    // An address of this machine alone would lead clients of clusters astray.
    advertise: isWildcard(advertise) ? undefined : { host: advertise.replace(/^\[(.*)\]$/, '$1') },
    logger,
  }
}
