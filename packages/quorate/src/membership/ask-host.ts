// A request to the HTTP side of another host, with the certificates that it may want to see.
import { request as plainRequest, type ClientRequest } from 'node:http'
import { request as secureRequest } from 'node:https'
import { httpOrigin, httpPrefix } from '../net/address.ts'
import type { Certificates } from '../tls/credentials.ts'

const TIMEOUT_MS = 5_000
/** A host may wait for a transfer of the shard map that is under way, and then for its own: 12 seconds each. */
const MAP_TIMEOUT_MS = 30_000
/** Node gives up each address of a name but the last after 250 ms by default: less than a round trip to a distant host. */
const PATIENT = { autoSelectFamilyAttemptTimeout: 1_250 }
const ANSWER_BYTES_MAX = 16_777_216

/** What a host may want to see. */
export interface HostCredentials extends Partial<Certificates> {
  /** The header that signs in, where the cluster has users. */
  readonly authorization?: string | undefined
}

/** What a host answered. */
export interface HostAnswer {
  readonly status: number
  /** The JSON document; `undefined` for anything else. */
  readonly body: unknown
  /** The answer as it came. */
  readonly text: string
}

/**
 * Sends a request to the host with this address for clients; rejects where none answers. If Node gave up an address
 * of its name and no other one connected, it tries once more, with a new `timeoutMs` and more time for each address.
 */
export async function askHost(
  address: string,
  method: 'GET' | 'POST' | 'DELETE',
  path: string,
  body: object | undefined,
  credentials: HostCredentials,
  timeoutMs: number = TIMEOUT_MS,
): Promise<HostAnswer> {
  const ask = (prefix: string): Promise<HostAnswer> =>
    askUrl(new URL(httpOrigin(address) + prefix + path), method, body, credentials, timeoutMs)
  const prefix = httpPrefix(address)
  const answer = await ask(prefix)
  // A proxy may use the path only for WebSockets, and serve HTTP at its root.
  const isUnknownRoute = answer.body === undefined || answer.text.includes('there is nothing here')
  return prefix !== '' && answer.status === 404 && isUnknownRoute ? ask('') : answer
}

function askUrl(
  url: URL,
  method: string,
  body: object | undefined,
  { authorization, ...tls }: HostCredentials,
  timeoutMs: number,
): Promise<HostAnswer> {
  const text = body === undefined ? '' : JSON.stringify(body)
  const options = {
    method,
    // Without its length, Node sends the body of a DELETE as if it were another request.
    headers: {
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      'content-length': Buffer.byteLength(text),
      ...(authorization === undefined ? {} : { authorization }),
    },
    agent: false,
  } as const
  let wasHurried = false
  const attempt = async (limit?: typeof PATIENT): Promise<HostAnswer> => {
    const all = { ...options, ...limit, signal: AbortSignal.timeout(timeoutMs) }
    const sent =
      url.protocol === 'https:' ? secureRequest(url, { ...all, ...tls }) : plainRequest(url, all)
    sent.once('socket', (socket) => {
      socket.once('connectionAttemptTimeout', () => (wasHurried = true))
      socket.once('connect', () => (wasHurried = false))
    })
    return answerTo(sent, text)
  }
  return attempt().catch((error: unknown) => {
    if (!wasHurried) throw error
    return attempt(PATIENT)
  })
}

function answerTo(sent: ClientRequest, content: string): Promise<HostAnswer> {
  return new Promise((resolve, reject) => {
    sent.on('error', reject)
    sent.once('response', (response) => {
      const chunks: Buffer[] = []
      let bytes = 0
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length
        if (bytes > ANSWER_BYTES_MAX) response.destroy(new Error('its answer is too long'))
        else chunks.push(chunk)
      })
      response.once('error', reject)
      response.once('end', () => {
        const answer = Buffer.concat(chunks).toString('utf8')
        resolve({ status: response.statusCode ?? 0, body: jsonOf(answer), text: answer })
      })
    })
    sent.end(content)
  })
}

/**
 * Asks one host after the other, and yields each answer or error.
 *
 * @param readsMap - whether a host may read the shard map before it answers. Hosts that were too slow are then asked
 * again with time for that, after all others: a frozen host looks the same. The request must be safe to repeat.
 */
export async function* askInTurn(
  addresses: readonly string[],
  readsMap: boolean,
  ask: (address: string, timeoutMs: number) => Promise<HostAnswer>,
): AsyncGenerator<{ readonly address: string; readonly answer: HostAnswer | Error }> {
  const attempt = (address: string, timeoutMs: number): Promise<HostAnswer | Error> =>
    ask(address, timeoutMs).catch((error: unknown) => error as Error)
  const slow: string[] = []
  for (const address of addresses) {
    const answer = await attempt(address, TIMEOUT_MS)
    if (readsMap && answer instanceof Error && answer.name === 'AbortError') slow.push(address)
    yield { address, answer }
  }
  for (const address of slow) yield { address, answer: await attempt(address, MAP_TIMEOUT_MS) }
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
