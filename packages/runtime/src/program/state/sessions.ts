// Client sessions, which store responses so that a retried command takes effect only once (Raft
// dissertation, section 6.3).
//
// Each call carries a sequence number and a floor: the lowest number that its client still waits
// for. Responses below the floor are dropped. For a session with floor 5 and a response to call 6:
//
//   call 4   refused: a delayed duplicate, which may have run although no response is stored
//   call 5   runs: calls to different keys are concurrent, and may arrive in any order
//   call 6   gets the stored response
//
// A call of an unknown session is refused too, and never opens it. The session may have been
// evicted with the response to that very call, which would then take effect twice.
//
// Sessions are replicated state, and every replica must evict the same ones. So the limits are
// constants, eviction uses no clock, and the executor's lookups do not count as use.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'

const SESSIONS_MAX = 4_096
/** The limit on the total length of the stored responses. */
const LENGTH_MAX = 67_108_864
/** The most stored responses. Release 0.2.0 had no such limit, so it does not apply to replayed commands. */
const RESPONSES_MAX = 262_144
/** Longer responses are kept outside the heap. Otherwise a few shards with full session tables would exhaust the heap. */
const HEAP_LENGTH_MAX = 1_024
/** What a response counts towards a user's share besides its length, so that one number covers both limits. */
const RESPONSE_WEIGHT = LENGTH_MAX / RESPONSES_MAX
const USER_WEIGHT_MAX = LENGTH_MAX / 8

/** A floor above every sequence number. A session with this floor accepts no call, even on replicas of release 0.3.0. */
export const ENDED_FLOOR: number = 2 ** 53

/** A response, or its UTF-8 with its length in characters. */
type Stored = string | { readonly length: number; readonly bytes: Uint8Array }

interface Session {
  floor: number
  readonly responses: Map<number, Stored>
}

/** The sessions in a snapshot. */
export interface SavedSessions {
  readonly opened: number
  readonly list: readonly (readonly [id: string, floor: number, responses: [number, string][]])[]
}

export class Sessions {
  /** How many sessions were ever opened. */
  opened: number
  /** Least recently used first. */
  readonly #sessions = new Map<string, Session>()
  /**
   * The most recently used session, if known. Most calls use the same session as the previous call, which then need not be
   * moved.
   */
  #newest: Session | undefined
  #length = 0
  #count = 0

  constructor({ opened, list }: SavedSessions = { opened: 0, list: [] }) {
    this.opened = opened
    for (const [id, floor, responses] of list) {
      const stored = new Map(responses.map(([seq, response]) => [seq, toStored(response)]))
      this.#sessions.set(id, { floor, responses: stored })
      for (const [, response] of responses) this.#length += response.length
      this.#count += responses.length
    }
  }

  /**
   * Opens a session, and returns its id. A restore from a backup rewinds the counter. Without the
   * nonce, a new client could then get the id of a client that is still running, and receive the
   * responses to that client's calls.
   */
  open(nonce: number | string): string {
    const id = `${++this.opened}-${nonce}`
    this.#sessions.set(id, { floor: 0, responses: new Map() })
    this.#newest = undefined
    this.#evict()
    return id
  }

  /** Whether a call may still run, or has its response here. */
  accepts(id: string, seq: number): boolean {
    return seq >= (this.#sessions.get(id)?.floor ?? Infinity)
  }

  /** Whether a call has not run, and still could. */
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
    if (session !== this.#newest) {
      this.#sessions.delete(id)
      this.#sessions.set(id, session)
      this.#newest = session
    }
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
   * Stores the response to a call, when the batch with that call's changes is applied. If an earlier
   * step of that batch has evicted the session, the changes still apply and nothing is stored. That
   * is safe, because a retry is refused.
   */
  record(id: string, seq: number, floor: number, response: string): void {
    this.once(id, seq, floor, () => response)
    // A client that never acknowledges responses loses its own session first.
    if ((this.#sessions.get(id)?.responses.size ?? 0) > RESPONSES_MAX / 2) this.#end(id)
    while (this.#count > RESPONSES_MAX) this.#end()
  }

  /** The sessions that must end, oldest first, to bring a user's stored responses down to an eighth of the limits. */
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
   * Keeps the order of use, so that a replica that starts from the snapshot evicts as the others
   * do.
   */
  save(): SavedSessions {
    const list: SavedSessions['list'] = [...this.#sessions].map(([id, { floor, responses }]) => [
      id,
      floor,
      Array.from(responses, toSaved),
    ])
    return { opened: this.opened, list }
  }

  /**
   * Drops the responses to calls before `below`. Responses are stored nearly in the order of their
   * numbers, so the scan stops at the first that is still needed. Any that it misses are dropped
   * once the floor has passed that response too.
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
  }
}

function toStored(response: string): Stored {
  const { length } = response
  return length > HEAP_LENGTH_MAX ? { length, bytes: encodeUtf8(response) } : response
}

function textOf(stored: Stored | undefined): string | undefined {
  return typeof stored === 'object' ? decodeUtf8(stored.bytes) : stored
}

/** Converts a response for a snapshot. A getter decodes a long response only when the snapshot writes it. */
function toSaved([seq, stored]: [number, Stored]): [number, string] {
  if (typeof stored === 'string') return [seq, stored]
  return Object.defineProperty<[number, string]>([seq, ''], 1, { get: () => textOf(stored) })
}
