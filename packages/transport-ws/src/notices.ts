// Notices of a host whose thread is blocked. Its connections are blocked too, so another thread sends each notice in a
// header of an upgrade request, with the host's certificate and a tag for each secret. Older releases ignore the header.
import { createHmac } from 'node:crypto'
import type { Beacon, NodeId } from '@quorate/core'
import type { PeerTlsOptions } from './options.ts'
import { sameProof, type SharedKey } from './secret.ts'

export const NOTICE_HEADER = 'quorate-notice'
const TAG_LABEL = 'quorate notice\0'

/** The authenticated content of the header. */
export interface Notice {
  readonly cluster: string
  readonly from: NodeId
  /** Identifies the sender's run, and changes when the sender restarts. */
  readonly run: unknown
  /** Increases with each notice of a run, so that a late or replayed notice is ignored. */
  readonly sequence: number
  readonly text: string
}

// The receiver's certificate must come from a trusted CA. Its name is not checked, since `identify` cannot be passed to a
// thread. A notice has no arguments or state, and its response is ignored.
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

/** @param addresses - the peers' URLs. A peer that only dials has an empty URL and gets no notices. */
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

/** Parses a notice header. Throws if it is malformed, or if secrets are configured and no tag matches any of them. */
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
