// The protocol of topic clients, for the shared connection. A frame holds one request, and the first asks who the host is.
import type { Codec, HostWelcome, TimedRequest } from '@quorate/cluster/internal'
import { MESSAGE_RECORD, okReply, PING_TIMEOUT_MS, WELCOME_RECORD } from '@quorate/cluster/internal'
import { EMPTY, numbered, pack, unnumbered, unpackReply } from '../wire/message.ts'
import type { Endpoint } from '../wire/requests.ts'
import { HELLO_CALL, HINT_CALL } from '../wire/requests.ts'

export interface LogRequest extends TimedRequest {
  readonly bytes: Uint8Array
  /** How long a working host may hold the request of a call. */
  readonly heldMs?: number
}

/** `host` is the instance of the endpoint. */
export type LogWelcome = HostWelcome & Pick<Endpoint, 'diskId'>

export const logCodec: Codec<LogRequest, LogWelcome> = {
  hello: () => numbered(HELLO_CALL, pack({ op: 'endpoint' })),
  readWelcome(body) {
    const { instance, diskId } = unpackReply<Endpoint>(body).head
    return { host: instance, diskId, commandBytesMax: 0 }
  },
  writer() {
    let frame = EMPTY
    return {
      get length() {
        return frame.length
      },
      request: (id, _target, { bytes }) => void (frame = numbered(id, bytes)),
      take() {
        const taken = frame
        frame = EMPTY
        return taken
      },
    }
  },
  read(frame, visit) {
    const record = unnumbered(frame)
    if (record === undefined) return
    const { head, body } = record
    visit(
      head === HELLO_CALL ? WELCOME_RECORD : head === HINT_CALL ? MESSAGE_RECORD : head,
      okReply(0, body),
    )
  },
  sizeOf: ({ bytes }) => bytes.length,
  // A host responds to every request, so a retry waits for the response to the pending attempt.
  isSame: (pending, retry) => pending.bytes === retry.bytes,
  ping: { bytes: pack({ op: 'endpoint' }), timeoutMs: PING_TIMEOUT_MS },
  movableAfterMs: ({ heldMs }) => heldMs,
  redialsOnTimeout: () => true,
}
