// Client sessions with the responses that their clients may still ask for, so that a retried command runs once
// (Raft dissertation, section 6.3). The limits are constants, because every replica must evict the same sessions.

const SESSIONS_MAX = 4_096
/** The total length of the stored responses. */
const LENGTH_MAX = 67_108_864

interface Session {
  floor: number
  readonly responses: Map<number, string>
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
  #length = 0

  constructor({ opened, list }: SavedSessions = { opened: 0, list: [] }) {
    this.opened = opened
    for (const [id, floor, responses] of list) {
      this.#sessions.set(id, { floor, responses: new Map(responses) })
      for (const [, response] of responses) this.#length += response.length
    }
  }

  /** Returns a new id. The nonce keeps ids apart if a restore from a backup sets the counter back. */
  open(nonce: number | string): string {
    const id = `${++this.opened}-${nonce}`
    this.#sessions.set(id, { floor: 0, responses: new Map() })
    this.#evict()
    return id
  }

  /** Whether a call may still run, or has its response here. */
  accepts(id: string, seq: number): boolean {
    return seq >= (this.#sessions.get(id)?.floor ?? Infinity)
  }

  /** The response to a call that has run. */
  responseTo(id: string, seq: number): string | undefined {
    return this.#sessions.get(id)?.responses.get(seq)
  }

  /** The response to a call, which runs unless it has run before; `undefined` if the session or the call has ended. */
  once(id: string, seq: number, floor: number, run: () => string): string | undefined {
    const session = this.#sessions.get(id)
    if (session === undefined || seq < session.floor) return undefined
    this.#sessions.delete(id)
    this.#sessions.set(id, session)
    session.floor = Math.max(session.floor, floor)
    this.#forget(session, session.floor)
    let response = session.responses.get(seq)
    if (response === undefined) {
      response = run()
      session.responses.set(seq, response)
      this.#length += response.length
      this.#evict()
    }
    return response
  }

  save(): SavedSessions {
    const list: SavedSessions['list'] = [...this.#sessions].map(([id, { floor, responses }]) => [
      id,
      floor,
      [...responses],
    ])
    return { opened: this.opened, list }
  }

  /** Responses are nearly in order; one that is out of order goes with those before it. */
  #forget({ responses }: Session, below: number): void {
    for (const [seq, response] of responses) {
      if (seq >= below) return
      responses.delete(seq)
      this.#length -= response.length
    }
  }

  #evict(): void {
    while (this.#sessions.size > SESSIONS_MAX || this.#length > LENGTH_MAX) {
      const [id, session] = this.#sessions.entries().next().value as [string, Session]
      this.#forget(session, Infinity)
      this.#sessions.delete(id)
    }
  }
}
