// What a store supplies so that the shared server can speak its protocol: a session per connection, and its limits.
import type { QuorateError } from '@quorate/core'

/** What the server needs to know about a request in flight. A store adds its own fields. */
export interface ServedCall {
  /** The encoded size of the request. */
  readonly bytes: number
  /** How many requests it counts as, such as the number of commands in a batch. */
  readonly weight: number
  /** Whether it waits for changes. A draining connection abandons polls, which continue on the next connection. */
  readonly isPoll: boolean
  /** When its client stops waiting, on the monotonic clock. */
  readonly untilMs: number
}

/** The host's side of a protocol, for one connection. */
export interface Session<Call> {
  /** The user whose share of the host's pools the connection takes. */
  readonly user: string | undefined
  /** Handles a frame. Throwing ends the connection as malformed. */
  onFrame(frame: Uint8Array): void
  /** Runs a postponed read again, including its permission check. The read is still admitted. */
  rerun(call: Call, timeoutMs: number): void
  /** Responds to a postponed read with an error, and releases it. */
  fail(call: Call, error: QuorateError): void
  /** Sends the responses that the session has gathered for one frame, because the connection is about to end. */
  flush?(): void
  /** Encodes a `PROGRESS_RECORD`, if the protocol has other frames than those of `frames.ts`. */
  progressFrame?(): Uint8Array
  /** Releases the session's subscriptions and timers. Called once, whatever has ended the connection. */
  onClose?(): void
}

/** The limits of a server. An omitted limit does not apply. */
export interface ServerLimits {
  /** Most connections, which users share fairly. */
  readonly connectionsMax?: number
  /** Most requests in flight per connection, by weight. */
  readonly inFlightMax?: number
  /** Most bytes of requests in flight per connection. */
  readonly inFlightBytesMax?: number
  /** A pool for the requests of all connections, which users share fairly. */
  readonly requestPool?: {
    readonly bytesMax: number
    /** A connection that already holds this much is refused, so a single larger request can still run. */
    readonly connectionBytes: number
    /** What a request counts besides its bytes. */
    readonly overheadBytes: number
  }
}
