// Server-sent events: their format, their share of the server, and waiting for a slow client.
import { once } from 'node:events'
import type { PoolShare } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { HEADERS } from './answer.ts'
import type { Call } from './call.ts'

/** Between two signs of life, for proxies that end silent connections. */
export const SIGN_MS = 15_000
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
