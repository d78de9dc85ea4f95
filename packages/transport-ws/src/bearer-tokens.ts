// Authenticates the clients of a listener against a fixed set of bearer tokens.
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { QuorateError } from '@quorate/core'
import { AUTHORIZATION_PROTOCOL } from '@quorate/core/internal'

const TOKEN = /^[!-~]{16,}$/

/**
 * Creates an `authenticate` function for {@link webSocketListener} that accepts the header
 * `Authorization: Bearer TOKEN`.
 *
 * The command-line tool sends this header if it is given `QUORATE_TOKEN` or `--token-file`.
 * `connectStore` sends it if it is given the `token` option. Browsers and edge runtimes cannot set
 * headers, so they send the token as a WebSocket subprotocol. The returned function accepts that
 * form too.
 *
 * A client without a valid token gets status 401. Without TLS, anyone who can read the traffic
 * learns the token.
 *
 * @param tokens Maps each identity to its token. A token must have at least 16 printable ASCII
 *   characters, such as the output of `openssl rand -hex 32`. Surrounding whitespace is ignored.
 *   Access policies can read the identity as `connection.identity`.
 * @throws `INVALID_OPTIONS` if a token is missing or too short, or if two identities have the same
 *   token.
 *
 * @example
 * ```ts
 * import { randomBytes } from 'node:crypto'
 * import { bearerTokens, webSocketListener } from '@quorate/transport-ws'
 *
 * const token = process.env['QUORATE_TOKEN'] ?? randomBytes(32).toString('hex')
 * const authenticate = bearerTokens({ operator: token })
 * const listener = webSocketListener({ port: 7401, path: '/stores', authenticate })
 * ```
 */
export function bearerTokens(
  tokens: Readonly<Record<string, string | undefined>>,
): (request: IncomingMessage) => string | undefined {
  const entries = typeof tokens === 'object' && tokens !== null ? Object.entries(tokens) : []
  if (entries.length === 0)
    throw invalid('pass the token of each identity, as in { operator: token }')
  const known = entries.map(([identity, token]) => {
    if (typeof token === 'string' && TOKEN.test(token.trim()))
      return { identity, digest: digestOf(token.trim()) }
    const unset = token === undefined ? ', got undefined' : ''
    const rule = `must have at least 16 printable ASCII characters and no spaces${unset}`
    throw invalid(`the token of "${identity}" ${rule}; create one with "openssl rand -hex 32"`)
  })
  if (new Set(known.map(({ digest }) => digest.toString('hex'))).size < known.length)
    throw invalid('each identity must have its own token')
  return ({ headers }) => {
    const hex = headers['sec-websocket-protocol']?.split(AUTHORIZATION_PROTOCOL)[1]
    // Use the header if it holds a bearer token, and otherwise the subprotocol. A web page cannot
    // set the header, but the browser itself may fill it with something unrelated, such as a
    // proxy's password.
    const offered = [headers.authorization, hex && Buffer.from(hex, 'hex').toString('latin1')]
    const [token = ''] = offered.flatMap((each) => /^Bearer +(\S+)$/i.exec(each ?? '')?.[1] ?? [])
    const given = digestOf(token)
    return known.find(({ digest }) => timingSafeEqual(digest, given))?.identity
  }
}

/**
 * Hashes a token for comparison. All digests have the same length, so they can be compared in
 * constant time. The duration of a comparison then reveals neither a token's content nor its
 * length.
 */
function digestOf(token: string): Buffer {
  return createHash('sha256').update(token).digest()
}

function invalid(rule: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `bearerTokens: ${rule}`)
}
