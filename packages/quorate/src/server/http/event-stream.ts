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

export async function drained({ memory, response }: Call, signal: AbortSignal): Promise<void> {
  memory.countUnread()
  const blocked = setTimeout(() => memory.countUnread(BUFFERED_BYTES), BLOCKED_MS)
  await once(response, 'drain', { signal }).catch(() => undefined)
  clearTimeout(blocked)
  memory.touch()
  memory.countUnread()
}
