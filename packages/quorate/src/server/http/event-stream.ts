// Server-sent events: their format, heartbeats and failures, their share of the server, and waiting for a slow client.
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { PoolShare } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { HEADERS, describe, statusOf } from './answer.ts'
import type { Call } from './call.ts'

/** The interval of comments, for proxies that end silent connections. */
const COMMENT_MS = 15_000
/** The interval of `heartbeat` events. A page that reconnects after missing two is back within 15 seconds. */
const HEARTBEAT_MS = 5_000
/** The URLs of event streams. */
export const STREAM_URL: RegExp = /^\/v1\/(?:watch(?:\?|$)|stores\/.*[?&]watch\b)/
/** The small pages that a watch of 16 shards can buffer, charged once it has been blocked for a moment. */
const BUFFERED_BYTES = 524_288
const BLOCKED_MS = 250
/** In characters: the part of a large event that each client buffers. */
const CHUNK_LENGTH = 16_384

export const EVENT_HEADERS: Readonly<Record<string, string>> = {
  ...HEADERS,
  'content-type': 'text/event-stream',
  'x-accel-buffering': 'no',
}

/** JSON has no line ends of its own, which would end an event. */
export function event(type: string, id: string | undefined, data: object): string {
  return `${id === undefined ? '' : `id: ${id}\n`}event: ${type}\ndata: ${JSON.stringify(data)}\n\n`
}

/** Writes to a stream at intervals. A page cannot see comments, so it may ask for events to detect a dead connection. */
export function keepAlive(response: ServerResponse, withEvents: boolean): NodeJS.Timeout {
  const text = withEvents ? event('heartbeat', undefined, {}) : ':\n\n'
  const write = (): void => {
    if (response.headersSent && !response.writableNeedDrain) response.write(text)
  }
  return setInterval(write, withEvents ? HEARTBEAT_MS : COMMENT_MS)
}

/**
 * Reports a temporary error to an `EventSource` as a stream of one `failure` event, and returns whether it has. A browser
 * reconnects after a stream has ended, but never after an error status.
 */
export function failAsEvent(response: ServerResponse, error: unknown): boolean {
  const { method, headers, url = '' } = response.req
  const isEventSource =
    method === 'GET' && headers.accept === 'text/event-stream' && STREAM_URL.test(url)
  if (!isEventSource || response.headersSent || ![503, 504].includes(statusOf(error))) return false
  const { code, message } = describe(error)
  response.writeHead(200, EVENT_HEADERS).end(event('failure', undefined, { code, message }))
  return true
}

export function takeSlot({ watches, caller, memory }: Call): PoolShare {
  const slot = watches.open(caller?.user, () => memory.drop())
  if (slot.request(1)) return slot
  const message = `this host has ${watches.capacity} watches over HTTP already`
  throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
}

/**
 * Sends an event whose data is the concatenation of `parts`, and copies only one chunk at a time. If `signal` interrupts
 * the event, the client is disconnected, since no other event could follow.
 */
export async function sendInChunks(
  call: Call,
  type: string,
  parts: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  for (const chunk of chunksOf([`event: ${type}\ndata: `, ...parts, '\n\n'])) {
    if (signal.aborted) return call.memory.drop()
    if (!call.response.write(Buffer.from(chunk))) await drained(call, signal, 0)
  }
}

function* chunksOf(parts: readonly string[]): Generator<string> {
  let chunk = ''
  for (let rest of parts) {
    while (chunk.length + rest.length > CHUNK_LENGTH) {
      const free = CHUNK_LENGTH - chunk.length
      const splitsPair = (rest.codePointAt(free - 1) ?? 0) > 0xffff
      const end = splitsPair ? free - 1 : free
      yield chunk + rest.slice(0, end)
      chunk = ''
      rest = rest.slice(end)
    }
    chunk += rest
  }
  yield chunk
}

export async function drained(
  { memory, response }: Call,
  signal: AbortSignal,
  bufferedBytes: number = BUFFERED_BYTES,
): Promise<void> {
  memory.countUnread()
  const blocked = setTimeout(() => memory.countUnread(bufferedBytes), BLOCKED_MS)
  await once(response, 'drain', { signal }).catch(() => undefined)
  clearTimeout(blocked)
  memory.touch()
  memory.countUnread()
}
