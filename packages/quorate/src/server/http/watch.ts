// Changes as server-sent events: each has its position as id, from which a client that lost the connection
// goes on by itself.
import { QuorateError } from '@quorate/core'
import { chargeResponse } from '@quorate/core/internal'
import type { KvEvent } from '@quorate/kv'
import { bytesAsJson } from '../../json/bytes-json.ts'
import { describe } from './answer.ts'
import type { Call } from './call.ts'
import { EVENT_HEADERS, drained, event, keepAlive, takeSlot } from './event-stream.ts'

/** Combines the progress of all shards into one event. */
const PROGRESS_MS = 250
/** At least what an event takes in its page besides its key and value. */
const EVENT_BYTES = 64

/** `GET /v1/watch`: the changes of keys, until the client goes or its sign-in ends. */
export async function watchKeys(call: Call): Promise<void> {
  const { kv, memory, query, request, response, signInTtlMs } = call
  query.allow('prefix', 'after', 'initial', 'heartbeat')
  const resumed = request.headers['last-event-id']
  const after = (typeof resumed === 'string' ? resumed : undefined) ?? query.text('after')
  if (after !== undefined && !/^(?:[0-9a-f]{2})+$/.test(after)) {
    throw new QuorateError('INVALID_ARGUMENT', 'after takes the id of an event')
  }
  const wantsHeartbeats = query.flag('heartbeat')
  if (response.destroyed) return
  const slot = takeSlot(call)
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  const heartbeats = keepAlive(response, wantsHeartbeats)
  let hasStarted = false
  let expiry: NodeJS.Timeout | undefined
  let progress: { token: string; readonly timer: NodeJS.Timeout } | undefined
  const sendProgress = (): void => {
    if (!response.writableEnded && !response.writableNeedDrain)
      response.write(event('progress', progress?.token, {}))
    progress = undefined
  }
  const begin = (): void => {
    if (response.headersSent) return
    response.writeHead(200, EVENT_HEADERS)
    // The client continues with a new request, which has its credentials and the last id.
    if (signInTtlMs !== undefined) expiry = setTimeout(() => gone.abort(), signInTtlMs)
  }
  try {
    const changes = kv.watch({
      prefix: query.bytes('prefix'),
      after,
      signal: gone.signal,
      initial: query.flag('initial') && request.method !== 'HEAD',
      onProgress(token) {
        progress = { token, timer: progress?.timer ?? setTimeout(sendProgress, PROGRESS_MS) }
      },
      onStart(token) {
        // The scan for initial values has ended.
        memory.reads.set(0)
        hasStarted = true
        begin()
        // Node sends the headers of an answer without a body only at its end.
        if (request.method === 'HEAD') response.end()
        else response.write(event('start', token, {}))
      },
    })
    for await (const change of changes) {
      // An older id must not follow this event.
      clearTimeout(progress?.timer)
      progress = undefined
      begin()
      if (response.writableEnded || gone.signal.aborted) break
      const bytes = EVENT_BYTES + change.key.length + (change.value?.length ?? 0)
      if (hasStarted) chargeResponse(memory.reads, -bytes)
      if (!response.write(event(change.type, change.token, changeAsJson(change)))) {
        await drained(call, gone.signal)
      }
    }
    response.end()
  } catch (error) {
    if (gone.signal.aborted) return void response.end()
    if (!response.headersSent) throw error
    const { code, message } = describe(error)
    response.end(event('failure', undefined, { code, message }))
  } finally {
    clearInterval(heartbeats)
    clearTimeout(expiry)
    clearTimeout(progress?.timer)
    slot.close()
  }
}

function changeAsJson({ key, value, version }: KvEvent): object {
  return {
    key: bytesAsJson(key),
    ...(value === undefined ? {} : { value: bytesAsJson(value) }),
    version,
  }
}
