// How a client with a token signs in to a listener. Dialers, listeners and clients of different packages agree on this.
import { sharedState } from './shared.ts'
import type { ClientDialer } from './transport.ts'

/**
 * Marks the connection attempt in which a client only learns where the port expects its token. It is the name of a header,
 * or of a page's query parameter. A listener must not treat such an attempt as a sign-in, unless its server asks for tokens.
 */
export const TOKEN_PROBE = 'quorate-token-probe'

/** A page cannot set headers, so it offers a WebSocket subprotocol of this prefix and its `Authorization` in hexadecimal. */
export const AUTHORIZATION_PROTOCOL = 'quorate.authorization.'

/** The subprotocols that carry an `Authorization`. The host echoes the first. */
export function authorizationProtocols(authorization: string): readonly string[] {
  const hex = authorization.replace(/./g, (character) => character.charCodeAt(0).toString(16))
  return ['quorate', AUTHORIZATION_PROTOCOL + hex]
}

/** The variants of a dialer for one token. */
export interface TokenDialers {
  /** Holds the token back. */
  readonly bare: ClientDialer
  readonly withHeader: ClientDialer
  /** Whether `bare` cannot mark its attempt in a header, so that the mark must be in the URL. */
  readonly isPage: boolean
  /** Whether to send the header only after the port has refused `bare`. A port that is merely down may be for end users. */
  readonly needsRefusal?: boolean
}

/** The dialers that can send an `Authorization`, and have no credentials of their own. */
export function tokenDialers(): WeakMap<ClientDialer, (authorization: string) => TokenDialers> {
  return sharedState('core/token-dialers', () => new WeakMap())
}
