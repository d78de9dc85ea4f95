// Where a host listens for clients and what it tells them, with the defaults filled in.
import { endpointOf, isWildcard } from '../net/address.ts'
import type { ClientAuth } from '../server/auth/access.ts'
import { idOf } from './checks.ts'
import type { StoreOptions } from './options.ts'

const HTTP_PORT = 7_401

interface ClientEndpoint {
  /** `undefined` without a client port, or with a listener of the caller. */
  readonly port: number | undefined
  readonly bind: string
  /** The name or address that clients connect to. */
  readonly name: string
  /** The host names that requests may use without TLS. */
  readonly names: readonly string[]
  /** Whether other hosts pass the address to their clients, who could not dial a wildcard. */
  readonly isAdvertised: boolean
  readonly clientAuth: ClientAuth
}

/** The endpoint that the options describe. */
export function clientEndpoint(options: StoreOptions): ClientEndpoint {
  const { clients = options.http ? HTTP_PORT : undefined, peers, tls } = options
  const http = typeof options.http === 'object' ? options.http : {}
  const own = endpointOf(peers?.[idOf(options)] ?? '')?.host
  const bind = http.bind ?? options.bind ?? own ?? '127.0.0.1'
  const known = options.advertise ?? own
  const name = known ?? bind
  return {
    port: typeof clients === 'number' ? clients : undefined,
    bind,
    name,
    names: [...(http.names ?? []), name],
    isAdvertised: known !== undefined && !isWildcard(known),
    clientAuth: tls?.clientAuth ?? 'certificate',
  }
}
