// A notice is a short message with which a host tells its peers that a slow function is blocking
// its main thread. The blocked thread cannot use the host's connections, so a second thread sends
// the notice. It makes a new WebSocket upgrade request to each peer, and puts the notice in a
// header.
//
// The request is authenticated by the host's TLS certificate, and by one HMAC tag for each secret
// that the host shares with its peers. Releases that do not support notices ignore the header.
import { createHmac } from 'node:crypto'
import type { Beacon, NodeId } from '@quorate/core'
import type { PeerTlsOptions } from './options.ts'
import { sameProof, type SharedKey } from './secret.ts'

export const NOTICE_HEADER = 'quorate-notice'
const TAG_LABEL = 'quorate notice\0'

/** A notice, as encoded in the `quorate-notice` header. */
export interface Notice {
  readonly cluster: string
  readonly from: NodeId
  /** A random ID of the sender's process. The ID changes when the sender restarts. */
  readonly run: unknown
  /**
   * Increases with each notice from one process, so the receiver can ignore late or replayed
   * notices.
   */
  readonly sequence: number
  readonly text: string
}

// Source code of the function that sends notices from the second thread.
//
// The function checks that the receiver's certificate comes from a trusted CA. It does not check
// which host the certificate belongs to. That would need the `identify` callback of the TLS
// options, and a callback cannot be passed to another thread. The weaker check is acceptable
// because a notice contains no function arguments or stored values, and because the response is
// ignored.
const SOURCE = `({ sender, urls, secrets, tls, header, label }) => (text) => {
  const load = (name) => process.getBuiltinModule(name)
  const { createHmac, randomBytes } = load('crypto'), { Buffer } = load('buffer')
  const body = Buffer.from(JSON.stringify({ ...sender, sequence: performance.now(), text })).toString('base64url')
  const tags = secrets.map((secret) => createHmac('sha256', secret).update(label + body).digest('base64url'))
  const headers = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': randomBytes(16).toString('base64'),
    [header]: [body, ...tags].join('.'),
  }
  const secure = tls && { ...tls, minVersion: 'TLSv1.3', rejectUnauthorized: true, checkServerIdentity() {} }
  for (const url of urls) {
    const request = load(url.startsWith('https') ? 'https' : 'http').get(url, { ...secure, headers, agent: false })
    request.on('upgrade', (_, socket) => socket.destroy()).on('error', () => {})
    setTimeout(() => request.destroy(), 3000)
  }
}`

/**
 * Returns the source code and the data that a second thread needs to send this host's notices.
 *
 * @param addresses - the peers' URLs. A peer with an empty URL cannot be dialed, so it gets no
 *   notices.
 */
export function beaconOf(
  sender: Pick<Notice, 'cluster' | 'from' | 'run'>,
  addresses: readonly string[],
  keys: readonly SharedKey[],
  options: PeerTlsOptions | undefined,
): Beacon {
  const urls = addresses.flatMap((url) => (url ? new URL(url).href.replace(/^ws/, 'http') : []))
  const tls =
    options &&
    Object.fromEntries(Object.entries(options).filter(([, value]) => typeof value !== 'function'))
  const secrets = keys.map(({ bytes }) => bytes)
  const data = { sender, urls, secrets, tls, header: NOTICE_HEADER, label: TAG_LABEL }
  return { source: SOURCE, data }
}

/**
 * Parses and authenticates a notice header. Throws if the header is malformed. If this host has
 * shared secrets, it also throws unless the header has a valid tag for at least one of them.
 */
export function readNotice(header: string, keys: readonly SharedKey[]): Notice {
  const [body = '', ...tags] = header.split('.', 32)
  const isSigned = ({ bytes }: SharedKey): boolean => {
    const expected = createHmac('sha256', bytes).update(TAG_LABEL).update(body).digest()
    return tags.some((tag) => sameProof(Buffer.from(tag, 'base64url'), expected))
  }
  if (keys.length > 0 && !keys.some(isSigned)) throw new Error('the peer does not hold the secret')
  const notice = JSON.parse(Buffer.from(body, 'base64url').toString()) as Notice
  if (typeof notice.text !== 'string' || typeof notice.sequence !== 'number')
    throw new Error('the notice is malformed')
  return notice
}
