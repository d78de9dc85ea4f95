// Client sessions, which store responses so that a retried command takes effect only once (Raft
// dissertation, section 6.3).
//
// Each call carries a sequence number and a floor, which is the lowest sequence number that its
// client still waits for. Responses below the floor are dropped. For example, a session with floor
// 5 and a stored response to call 6 handles calls as follows:
//
//   call 4   refused: a delayed duplicate, which may have run although no response is stored
//   call 5   runs: calls to different keys are concurrent, and may arrive in any order
//   call 6   gets the stored response
//
// A call in an unknown session is refused too, and does not create the session. The call may
// already have run in a session that was evicted later, so running it now could apply it a second
// time.
//
// Sessions are replicated state, so every replica must evict the same sessions. For that reason the
// limits are constants, eviction uses no clock, and read-only lookups do not affect the eviction
// order.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'

const SESSIONS_MAX = 4_096
/** The limit on the total length of the stored responses. */
const LENGTH_MAX = 67_108_864
/**
 * The maximum number of stored responses. It is not enforced while a replica replays commands from
 * its log. They were logged without such a limit, and a replay must evict the same sessions.
 */
const RESPONSES_MAX = 262_144
/**
 * Responses longer than this are stored as bytes outside the JavaScript heap. As strings, the
 * responses of a few shards with full session tables would exhaust the heap.
 */
const HEAP_LENGTH_MAX = 1_024
/**
 * The fixed weight of one stored response. A user's weight is the total length of the user's stored
 * responses, plus this amount for each response. `USER_WEIGHT_MAX` therefore limits both the length
 * and the number of those responses.
 */
const RESPONSE_WEIGHT = LENGTH_MAX / RESPONSES_MAX
const USER_WEIGHT_MAX = LENGTH_MAX / 8

/**
 * A floor above every sequence number. Raising a session's floor to this value ends the session,
 * because all its calls are then refused.
 */
export const ENDED_FLOOR: number = 2 ** 53

/** A stored response: a string, or for a long response its UTF-8 bytes and its string length. */
type Stored = string | { readonly length: number; readonly bytes: Uint8Array }

interface Session {
  floor: number
  readonly responses: Map<number, Stored>
}

/** One session in a snapshot or a database row. */
export type SavedSession = readonly [id: string, floor: number, responses: [number, string][]]

/** The sessions in a snapshot. */
export interface SavedSessions {
  readonly opened: number
  readonly list: readonly SavedSession[]
}

export class Sessions {
  /** How many sessions were ever opened. */
  opened: number
  /** Called when a session is opened, used or ended. */
  onChange: ((id: string) => void) | undefined
  /** The sessions by id, least recently used first. */
  readonly #sessions = new Map<string, Session>()
  /**
   * The most recently used session, if known. Most calls use the same session as the previous call.
   * That session is already at the end of `#sessions`, and need not be moved there.
   */
  #newest: Session | undefined
  #length = 0
  #count = 0

  constructor({ opened, list }: SavedSessions = { opened: 0, list: [] }) {
    this.opened = opened
    for (const session of list) this.adopt(session)
  }

  /** Adds a saved session, as the most recently used. */
  adopt([id, floor, responses]: SavedSession): void {
    const stored = new Map(responses.map(([seq, response]) => [seq, toStored(response)]))
    this.#sessions.set(id, { floor, responses: stored })
    for (const [, response] of responses) this.#length += response.length
    this.#count += responses.length
  }

  /** Makes an existing session the most recently used. */
  moveToEnd(id: string): void {
    const session = this.#sessions.get(id) as Session
    this.#sessions.delete(id)
    this.#sessions.set(id, session)
    this.#newest = session
  }

  /** The ids of the sessions, least recently used first. */
  ids(): Iterable<string> {
    return this.#sessions.keys()
  }

  /**
   * Opens a session, and returns its id. The id consists of a counter and a nonce that the client
   * has chosen. The nonce is needed because a restore from a backup rewinds the counter. Without
   * the nonce, a new client could get the session id of a running client, and receive that client's
   * responses.
   */
  open(nonce: number | string): string {
    const id = `${++this.opened}-${nonce}`
    this.#sessions.set(id, { floor: 0, responses: new Map() })
    this.#newest = undefined
    this.onChange?.(id)
    this.#evict()
    return id
  }

  /** Whether the session exists and `seq` is not below its floor. */
  accepts(id: string, seq: number): boolean {
    return seq >= (this.#sessions.get(id)?.floor ?? Infinity)
  }

  /** Whether a call has not run yet, and is still allowed to run. */
  awaits(id: string, seq: number): boolean {
    return this.accepts(id, seq) && this.#sessions.get(id)?.responses.has(seq) === false
  }

  /** The response to a call that has run. */
  responseTo(id: string, seq: number): string | undefined {
    return textOf(this.#sessions.get(id)?.responses.get(seq))
  }

  /**
   * Returns the stored response to a call, or else stores and returns the result of `run`. Returns
   * `undefined` if the session is unknown or the call is below its floor.
   */
  once(id: string, seq: number, floor: number, run: () => string): string | undefined {
    const session = this.#sessions.get(id)
    if (session === undefined || seq < session.floor) return undefined
    if (session !== this.#newest) this.moveToEnd(id)
    this.onChange?.(id)
    session.floor = Math.max(session.floor, floor)
    this.#dropResponses(session, session.floor)
    let response = textOf(session.responses.get(seq))
    if (response === undefined) {
      response = run()
      session.responses.set(seq, toStored(response))
      this.#length += response.length
      this.#count++
      this.#evict()
    }
    return response
  }

  /**
   * Stores the response to a call. A replica does this when it applies the log entry that holds the
   * call's changes. If an earlier part of that entry has evicted the session, the changes still
   * apply, but the response is not stored. That is safe, because retries in an evicted session are
   * refused.
   */
  record(id: string, seq: number, floor: number, response: string): void {
    this.once(id, seq, floor, () => response)
    // Evict this session if it holds more than half of the allowed responses. A client that never
    // raises its floor then loses its own session before other clients lose theirs.
    if ((this.#sessions.get(id)?.responses.size ?? 0) > RESPONSES_MAX / 2) this.#end(id)
    while (this.#count > RESPONSES_MAX) this.#end()
  }

  /**
   * Returns the ids of the sessions that must end to bring a user's weight within
   * `USER_WEIGHT_MAX`. It chooses the user's least recently used sessions.
   */
  excessOf(user: string): string[] {
    if (this.#length + this.#count * RESPONSE_WEIGHT <= USER_WEIGHT_MAX) return []
    const own = [...this.#sessions].filter(
      ([id, { floor }]) => floor < ENDED_FLOOR && id.slice(id.indexOf('@')) === `@${user}`,
    )
    let weight = 0
    const last = own.findLastIndex(([, { responses }]) => {
      for (const { length } of responses.values()) weight += length + RESPONSE_WEIGHT
      return weight > USER_WEIGHT_MAX
    })
    return own.slice(0, last + 1).map(([id]) => id)
  }

  /**
   * Returns the sessions for a snapshot, least recently used first. A replica that is restored from
   * the snapshot then evicts the same sessions as the other replicas.
   */
  save(): SavedSessions {
    const list = Array.from(this.ids(), (id) => this.saveOne(id) as SavedSession)
    return { opened: this.opened, list }
  }

  /** Returns `undefined` if the session has ended. */
  saveOne(id: string): SavedSession | undefined {
    const session = this.#sessions.get(id)
    return session && [id, session.floor, Array.from(session.responses, toSaved)]
  }

  /**
   * Drops the responses whose sequence number is less than `below`. The map is almost sorted by
   * sequence number, so the scan stops at the first response that is still needed. Any obsolete
   * responses further on in the map are dropped by a later scan.
   */
  #dropResponses({ responses }: Session, below: number): void {
    for (const [seq, response] of responses) {
      if (seq >= below) return
      responses.delete(seq)
      this.#length -= response.length
      this.#count--
    }
  }

  #evict(): void {
    while (this.#sessions.size > SESSIONS_MAX || this.#length > LENGTH_MAX) this.#end()
  }

  #end(id: string = this.#sessions.keys().next().value as string): void {
    this.#dropResponses(this.#sessions.get(id) as Session, Infinity)
    this.#sessions.delete(id)
    this.onChange?.(id)
  }
}

function toStored(response: string): Stored {
  const { length } = response
  return length > HEAP_LENGTH_MAX ? { length, bytes: encodeUtf8(response) } : response
}

function textOf(stored: Stored | undefined): string | undefined {
  return typeof stored === 'object' ? decodeUtf8(stored.bytes) : stored
}

/**
 * Converts a response for a snapshot. A long response is returned through a getter, so that it is
 * decoded only when it is written to the snapshot.
 */
function toSaved([seq, stored]: [number, Stored]): [number, string] {
  if (typeof stored === 'string') return [seq, stored]
  return Object.defineProperty<[number, string]>([seq, ''], 1, { get: () => textOf(stored) })
}
