// Tells a listen address that does not exist yet from a wrong option, in the same way for every port.
import { QuorateError } from './errors.ts'

/**
 * Returns a retryable `UNAVAILABLE` if a server could not listen because the network is not up yet,
 * and otherwise `undefined`.
 *
 * At boot, a process can start before its IP address is assigned or DNS responds.
 *
 * @param cause The error of `server.listen`.
 * @param host The listen address.
 * @param port The port.
 */
export function temporaryListenError(
  cause: { readonly code?: string | undefined },
  host: string,
  port: number,
): QuorateError | undefined {
  if (cause.code !== 'EADDRNOTAVAIL' && cause.code !== 'EAI_AGAIN') return undefined
  return new QuorateError(
    'UNAVAILABLE',
    `cannot listen on ${host}:${port}: the address is not available on this machine (${cause.code}); try again once the network is up, or correct the address`,
    { cause, details: { host, port } },
  )
}
