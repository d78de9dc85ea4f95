// The one rule about who may reach a host at all; what users may do there is the store's. Every interface of the port for clients asks it: the protocol of
// clients, HTTP, the dashboard, and hosts that join.
import { constants } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { TlsOptions, TLSSocket } from 'node:tls'
import type { Logger } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { isLoopback } from '@quorate/core/internal'
import { rangeNeed } from '@quorate/kv/internal'
import type { KvAccess, KvCaller } from '@quorate/kv'
import type { Certificates } from '../../tls/credentials.ts'
import { isCrossOrigin, presentedAuthorization } from './page-credentials.ts'

/** What clients have to show. */
export type ClientAuth = 'certificate' | 'none'

/** The rule of one host. */
export interface Access {
  /** Who makes a request: the name in its certificate, or `''` where none is needed; `undefined`: refused. */
  callerOf(request: IncomingMessage): string | undefined
  /** The error for a request from the network that neither users nor certificates would authenticate. */
  networkRefusal?(request: IncomingMessage): QuorateError | undefined
}

/** The rule for a host with these certificates. Without any, see {@link loopbackUntilUsers}. */
export function accessRule(tls: Certificates | undefined, clients: ClientAuth): Access {
  if (tls === undefined || clients === 'none') return { callerOf: () => '' }
  return {
    callerOf(request) {
      // The browser's certificate admits only pages of listed origins, which the WebSocket listener has checked.
      if (isCrossOrigin(request) && request.headers.upgrade === undefined) return undefined
      const secure = request.socket as Partial<TLSSocket>
      if (secure.authorized !== true) return undefined
      const { CN = '' } = secure.getPeerCertificate?.().subject ?? {}
      return String(CN)
    },
  }
}

/** The rule for a host without client certificates: while it knows no users, it refuses the network with `message`. */
export function loopbackUntilUsers(users: Pick<KvAccess, 'isOn'>, message: string): Access {
  return {
    callerOf: () => '',
    networkRefusal(request) {
      if (users.isOn || isLoopback(request.socket.localAddress ?? '')) return undefined
      // A host on an empty disk may yet learn of users, so a client with credentials should retry.
      const code = presentedAuthorization(request) === undefined ? 'UNAUTHORIZED' : 'UNAVAILABLE'
      return new QuorateError(code, message, { details: { reason: 'no-credentials' } })
    },
  }
}

/** Throws unless a user may manage the cluster, or there are no users. */
export function checkAdmin(
  access: KvAccess,
  caller: KvCaller | undefined,
  operation: string,
): void {
  const all = new Uint8Array(0)
  const refusal = access.refusal(caller, operation, [rangeNeed('admin', all, all)])
  if (refusal !== undefined) throw refusal
}

/**
 * Writes a warning once a store has users, on a host without certificates and secret: a program that reaches the port
 * for hosts can act as one, and hosts may do everything.
 */
export function warnOfOpenHosts(access: Pick<KvAccess, 'isOn' | 'onChange'>, logger: Logger): void {
  const look = (): void => {
    if (!access.isOn) return
    stop()
    const remedy = 'give all hosts certificates or a shared secret'
    logger.warn({}, `any program that reaches the peer port bypasses authentication: ${remedy}`)
  }
  const stop = access.onChange(look)
  look()
}

/** The error for a request that the rule refuses. */
export function refused(): QuorateError {
  return new QuorateError(
    'UNAUTHORIZED',
    'this host accepts only clients with a certificate from its CA',
  )
}

/** The options of the port for clients. */
export function clientTls({ cert, key, ca }: Certificates, clients: ClientAuth): TlsOptions {
  return {
    cert,
    key,
    ca,
    requestCert: clients === 'certificate',
    // The rule above decides: probes need no certificate.
    rejectUnauthorized: false,
    // A resumed session would keep a certificate that a new check refuses.
    secureOptions: constants.SSL_OP_NO_TICKET,
  }
}
