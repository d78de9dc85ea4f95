// The caller's side of a session with one shard: it numbers commands, keeps within the window that
// the shard allows, and reports which answers have arrived.
import type { CallOptions, QuorateError, ShardId } from '@quorate/core'
import { CallTable } from '@quorate/core/internal'
import type { NumberedCall } from '@quorate/core/internal'
import { kvLimits } from '../limits.ts'
import type { WithPass } from './call-types.ts'

/** Options of a write in a session. */
export interface SessionCallOptions extends CallOptions, WithPass {
  /** Sessions of the caller, whose floors other calls cannot hold back; the router adds missing ones. */
  readonly sessions?: Map<ShardId, ShardSession> | undefined
}

/** A session that has been opened. */
export interface OpenSession {
  /** 0 once the cluster was replaced: no shard knows that session. */
  id: number
  /** The commands without an answer, by sequence number. */
  readonly outstanding: CallTable<NumberedCall>
  /** No outstanding command has a lower number. */
  floor: number
  /** The last sequence number used. */
  last: number
}

/** A command's place in a session. */
export interface SessionPlace {
  readonly session: OpenSession
  /** The command's number. */
  readonly seq: number
}

/** The session of one store with one shard, through all its renewals. */
export interface ShardSession {
  /** A place, if one is free and no earlier call waits for it. */
  tryAcquire(): SessionPlace | undefined
  /**
   * Calls back with a place as soon as there is one, or with an error. The returned function
   * cancels the request.
   *
   * @param timeoutMs - the time limit of the call
   */
  acquire(
    onPlace: (place: SessionPlace) => void,
    onRefused: (error: QuorateError) => void,
    timeoutMs: number,
  ): () => void
  /** The caller needs no answer for this place any more. */
  release(place: SessionPlace): void
  /** The shard has removed this session; the next place is in a new one. */
  expired(session: OpenSession): void
  /** A new cluster may have given the session's id to another client, so retries must not use it. */
  invalidate(): void
  /**
   * Resolves once the commands that have a place now have ended. When the shard has applied a command sent after that,
   * it refuses all of them, and those that have ended before.
   */
  settled(): Promise<void>
}

/** A call that waits for a place. */
interface Wish {
  readonly onRefused: (error: QuorateError) => void
  readonly timeoutMs: number
}

/** The lowest number of a session that is without an answer. */
export function floorOf(session: OpenSession): number {
  while (session.floor <= session.last && session.outstanding.get(session.floor) === undefined)
    session.floor++
  return session.floor
}

/**
 * Makes the session of one shard.
 *
 * @param open - opens a session with the shard and returns its id, or an error; it is given the time limit of
 * the call that has waited longest
 */
export function shardSession(
  open: (opened: (result: number | QuorateError) => void, timeoutMs: number) => void,
): ShardSession {
  let current: OpenSession | undefined
  let opening = false
  let draining = false
  const wishes = new Map<(place: SessionPlace) => void, Wish>()
  /** Who waits until the floor of a session has passed a place. */
  const settling = new Map<() => void, SessionPlace>()

  const hasRoom = (session: OpenSession): boolean =>
    session.last + 1 < floorOf(session) + kvLimits.sessionWindowMax
  const place = (session: OpenSession): SessionPlace => {
    const seq = ++session.last
    session.outstanding.add({ id: seq })
    return { session, seq }
  }
  const drain = (): void => {
    // A call can end as soon as it has a place, and release it: thousands of them would overflow the stack.
    if (draining) return
    draining = true
    try {
      for (const wish of wishes.keys()) {
        if (current === undefined || !hasRoom(current)) break
        wishes.delete(wish)
        wish(place(current))
      }
    } finally {
      draining = false
    }
    if (current === undefined) ensureOpen()
  }
  const refuse = (error: QuorateError): void => {
    const refused = [...wishes.values()]
    wishes.clear()
    for (const { onRefused } of refused) onRefused(error)
  }
  const ensureOpen = (): void => {
    const [oldest] = wishes.values()
    if (opening || oldest === undefined) return
    opening = true
    open((result) => {
      opening = false
      if (typeof result === 'number')
        current = { id: result, outstanding: new CallTable(), floor: 1, last: 0 }
      else if (isFinal(result)) return refuse(result)
      // Without a session the waiting calls retry; each of them has its deadline.
      drain()
    }, oldest.timeoutMs)
  }
  const tryAcquire = (): SessionPlace | undefined =>
    current !== undefined && wishes.size === 0 && hasRoom(current) ? place(current) : undefined

  return {
    tryAcquire,
    acquire(onPlace, onRefused, timeoutMs) {
      const free = tryAcquire()
      if (free !== undefined) {
        onPlace(free)
        return () => {}
      }
      wishes.set(onPlace, { onRefused, timeoutMs })
      if (current === undefined) ensureOpen()
      return () => void wishes.delete(onPlace)
    },
    release({ session, seq }) {
      const call = session.outstanding.get(seq)
      if (call !== undefined) session.outstanding.remove(call)
      for (const [resolve, last] of settling) {
        if (floorOf(last.session) <= last.seq) continue
        settling.delete(resolve)
        resolve()
      }
      if (wishes.size > 0) drain()
    },
    settled() {
      const session = current
      if (session === undefined || session.outstanding.size === 0) return Promise.resolve()
      return new Promise((resolve) => settling.set(resolve, { session, seq: session.last }))
    },
    invalidate() {
      if (current !== undefined) current.id = 0
      current = undefined
    },
    expired(session) {
      if (current === session) current = undefined
    },
  }
}

/**
 * Whether an immediate retry cannot help: for a full disk, for example, but not for a missing
 * leader.
 */
function isFinal(error: QuorateError): boolean {
  const waits = error.code === 'TIMEOUT' || error.code === 'OUTCOME_UNKNOWN'
  return !waits && !error.retryable
}
