// Single-decree Paxos (Lamport, Paxos Made Simple, 2001): chooses one value, once. The rest of the
// package applies the same two phases to a log, and does not depend on this file.
//
// 1. The proposer sends `prepare`. Each acceptor promises to refuse lower ballots, and reports the
//    last proposal that it accepted.
// 2. With promises from a majority, the proposer sends `accept` with the value of the highest
//    reported ballot, or with its own value if none was reported. The value is chosen once a
//    majority has accepted it.
//
// Example: the acceptors a and b accept x in ballot 1, so x is chosen. Another proposer wants y,
// and gets promises for ballot 2 from b and c. b reports x. The proposer cannot tell whether a
// accepted x too, so it must propose x.

/** A ballot of single-decree Paxos, ordered by attempt and then by proposer. */
export interface SynodBallot {
  /** The attempt number, which a proposer must never reuse. */
  readonly attempt: number
  /** The unique name of the proposer that owns the ballot. */
  readonly proposer: string
}

/** The state of an acceptor, which must be durable before a response is sent. */
export interface SynodAcceptor<T> {
  /** The highest promised ballot. The acceptor refuses lower ballots. */
  readonly promised: SynodBallot | undefined
  /** The last accepted proposal. A later promise does not change it. */
  readonly accepted: SynodProposal<T> | undefined
}

/** A value, proposed under a ballot. */
export interface SynodProposal<T> {
  /** The ballot in which the value was proposed. */
  readonly ballot: SynodBallot
  /** The value that is proposed. */
  readonly value: T
}

/** The messages of proposers and acceptors. Any of these may be lost, late or repeated. */
export type SynodMessage<T> =
  /** Phase 1a: requests a promise for this ballot, and the last accepted proposal. */
  | { readonly type: 'prepare'; readonly ballot: SynodBallot }
  /** Phase 1b: promises to refuse lower ballots, and reports the last accepted proposal. */
  | {
      readonly type: 'promise'
      readonly ballot: SynodBallot
      readonly accepted: SynodProposal<T> | undefined
    }
  /** Phase 2a: asks the acceptor to accept a value. */
  | { readonly type: 'accept'; readonly ballot: SynodBallot; readonly value: T }
  /** Phase 2b: confirms that the value was accepted. */
  | { readonly type: 'accepted'; readonly ballot: SynodBallot }
  /** The acceptor has promised a higher ballot. */
  | { readonly type: 'refuse'; readonly ballot: SynodBallot; readonly promised: SynodBallot }

/** The initial state of an acceptor, with nothing promised or accepted. */
export const newAcceptor: SynodAcceptor<never> = Object.freeze({
  promised: undefined,
  accepted: undefined,
})

/**
 * Compares two ballots by attempt, and then by proposer.
 *
 * @example
 * ```ts
 * import { compareBallots } from '@quorate/paxos'
 *
 * const first = { attempt: 1, proposer: 'b' }
 * const second = { attempt: 2, proposer: 'a' }
 * console.log(compareBallots(first, second) < 0) // true
 * ```
 *
 * @returns A negative number if `a` is lower, a positive number if `a` is higher, and otherwise 0.
 * `undefined` is lower than every ballot.
 */
export function compareBallots(a: SynodBallot | undefined, b: SynodBallot | undefined): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined)
  if (a.attempt !== b.attempt) return a.attempt - b.attempt
  return a.proposer < b.proposer ? -1 : a.proposer > b.proposer ? 1 : 0
}

/** The result of {@link answer}: an acceptor's next state and its response. */
export interface SynodAnswer<T> {
  /** The state to store before `reply` is sent. */
  readonly acceptor: SynodAcceptor<T>
  /** The response; `undefined` unless the message was `prepare` or `accept`. */
  readonly reply: SynodMessage<T> | undefined
}

/** A value that was chosen, which may itself be `undefined`. */
export interface SynodValue<T> {
  /** The value that was chosen. */
  readonly value: T
}

/**
 * Computes an acceptor's next state and its response to a message.
 *
 * Store the new state durably before sending the response. An acceptor that forgets a promise or an
 * acceptance can let two values be chosen.
 *
 * @example
 * ```ts
 * import { answer, newAcceptor } from '@quorate/paxos'
 *
 * const { acceptor, reply } = answer(newAcceptor, {
 *   type: 'prepare',
 *   ballot: { attempt: 1, proposer: 'a' },
 * })
 * console.log(acceptor.promised?.attempt, reply?.type) // 1 promise
 * ```
 *
 * @param acceptor The current state, which is not modified.
 * @param message A proposer's request. Other messages are ignored.
 * @returns The next state and the response.
 */
export function answer<T>(acceptor: SynodAcceptor<T>, message: SynodMessage<T>): SynodAnswer<T> {
  if (message.type !== 'prepare' && message.type !== 'accept') {
    return { acceptor, reply: undefined }
  }
  const { ballot } = message
  const { promised, accepted } = acceptor
  if (promised !== undefined && compareBallots(ballot, promised) < 0) {
    return { acceptor, reply: { type: 'refuse', ballot, promised } }
  }
  if (message.type === 'prepare') {
    return {
      acceptor: { promised: ballot, accepted },
      reply: { type: 'promise', ballot, accepted },
    }
  }
  const proposal = { ballot, value: message.value }
  return { acceptor: { promised: ballot, accepted: proposal }, reply: { type: 'accepted', ballot } }
}

/**
 * A proposer's attempt to have a value chosen in one ballot.
 *
 * @example
 * ```ts
 * import { SynodAttempt } from '@quorate/paxos'
 *
 * const ballot = { attempt: 1, proposer: 'p' }
 * const attempt = new SynodAttempt(ballot, ['a', 'b', 'c'], 'blue')
 * // Send `attempt.asks` to the acceptors, and pass in their responses.
 * for (const from of ['a', 'b']) {
 *   attempt.take(from, { type: 'promise', ballot, accepted: undefined })
 * }
 * // `attempt.asks` is now the request of phase 2.
 * for (const from of ['a', 'b']) {
 *   attempt.take(from, { type: 'accepted', ballot })
 * }
 * console.log(attempt.chosen) // { value: 'blue' }
 * ```
 */
export class SynodAttempt<T> {
  /** The ballot under which the attempt proposes. */
  readonly ballot: SynodBallot
  readonly #acceptors: readonly string[]
  readonly #wish: T
  readonly #promises = new Set<string>()
  readonly #acceptances = new Set<string>()
  #latest: SynodProposal<T> | undefined
  #value: SynodValue<T> | undefined
  #refusedBy: SynodBallot | undefined

  /**
   * Starts an attempt in phase 1.
   *
   * @param ballot The caller's own ballot, higher than any that it has used, even before a restart.
   * @param acceptors The names of all acceptors.
   * @param wish The value to propose if the promises report none.
   */
  constructor(ballot: SynodBallot, acceptors: readonly string[], wish: T) {
    this.ballot = ballot
    this.#acceptors = acceptors
    this.#wish = wish
  }

  /** The request of the current phase, which is safe to send to each acceptor repeatedly. */
  get asks(): SynodMessage<T> {
    const { ballot } = this
    return this.#value === undefined
      ? { type: 'prepare', ballot }
      : { type: 'accept', ballot, value: this.#value.value }
  }

  /** The value once it is chosen: the caller's, or that of an earlier proposer. */
  get chosen(): SynodValue<T> | undefined {
    return this.#isMajority(this.#acceptances) ? this.#value : undefined
  }

  /** The highest ballot reported in a refusal, which the next attempt should exceed. */
  get refusedBy(): SynodBallot | undefined {
    return this.#refusedBy
  }

  /**
   * Records an acceptor's response.
   *
   * Responses to other ballots, or from unknown acceptors, are ignored.
   *
   * @example
   * ```ts
   * import { SynodAttempt, answer, newAcceptor } from '@quorate/paxos'
   *
   * const attempt = new SynodAttempt({ attempt: 1, proposer: 'p' }, ['a'], 7)
   * const { reply } = answer(newAcceptor, attempt.asks)
   * if (reply !== undefined) attempt.take('a', reply)
   * console.log(attempt.asks.type) // accept
   * ```
   */
  take(from: string, reply: SynodMessage<T>): void {
    if (compareBallots(reply.ballot, this.ballot) !== 0 || !this.#acceptors.includes(from)) return
    if (reply.type === 'promise') this.#promised(from, reply.accepted)
    else if (reply.type === 'accepted' && this.#value !== undefined) this.#acceptances.add(from)
    else if (reply.type === 'refuse' && compareBallots(reply.promised, this.#refusedBy) > 0) {
      this.#refusedBy = reply.promised
    }
  }

  #promised(from: string, accepted: SynodProposal<T> | undefined): void {
    // A ballot has only one value, so a late promise must not change it.
    if (this.#value !== undefined) return
    this.#promises.add(from)
    if (compareBallots(accepted?.ballot, this.#latest?.ballot) > 0) this.#latest = accepted
    if (!this.#isMajority(this.#promises)) return
    // If a lower ballot has chosen a value, a member of this majority accepted it, and every ballot
    // since has proposed it again. So the highest reported ballot has that value.
    this.#value = { value: this.#latest === undefined ? this.#wish : this.#latest.value }
  }

  #isMajority(voices: ReadonlySet<string>): boolean {
    return voices.size * 2 > this.#acceptors.length
  }
}

/** Sends a request to one acceptor, and returns the response or `undefined` if there was none. */
export type AskAcceptor<T> = (
  acceptor: string,
  message: SynodMessage<T>,
) => SynodMessage<T> | undefined

/**
 * A replicated register that keeps the first value chosen.
 *
 * Later writers receive that value. The acceptors store the value; the register does not.
 *
 * @example
 * ```ts
 * import { WriteOnceRegister, answer, newAcceptor } from '@quorate/paxos'
 * import type { AskAcceptor, SynodAcceptor } from '@quorate/paxos'
 *
 * const disks = new Map<string, SynodAcceptor<string>>()
 * const ask: AskAcceptor<string> = (name, message) => {
 *   const { acceptor, reply } = answer(disks.get(name) ?? newAcceptor, message)
 *   disks.set(name, acceptor)
 *   return reply
 * }
 * const register = new WriteOnceRegister('p', ['a', 'b', 'c'], ask)
 * console.log(register.write('first')) // { value: 'first' }
 * console.log(register.write('second')) // { value: 'first' }
 * ```
 */
export class WriteOnceRegister<T> {
  readonly #proposer: string
  readonly #acceptors: readonly string[]
  readonly #ask: AskAcceptor<T>
  #attempt: number

  /**
   * Creates one proposer's handle to the register.
   *
   * @param proposer A name that no other proposer uses.
   * @param acceptors The names of all acceptors.
   * @param ask Delivers a request to an acceptor.
   * @param attempt The {@link WriteOnceRegister.lastAttempt} saved before a restart; 0, the
   * default, for a new proposer.
   */
  constructor(proposer: string, acceptors: readonly string[], ask: AskAcceptor<T>, attempt = 0) {
    this.#proposer = proposer
    this.#acceptors = acceptors
    this.#ask = ask
    this.#attempt = attempt
  }

  /**
   * The highest attempt number that this proposer has used or seen in a refusal.
   *
   * A restarted proposer must continue from at least this number, because a reused ballot can
   * choose two values. To survive a crash during {@link WriteOnceRegister.write}, save the number
   * in `ask`, before the message is sent.
   */
  get lastAttempt(): number {
    return this.#attempt
  }

  /**
   * Writes a value unless the register already has one.
   *
   * To read the register, write to it. A value that only a minority has accepted could otherwise
   * appear after a read that found none.
   *
   * @example
   * ```ts
   * import { WriteOnceRegister, answer, newAcceptor } from '@quorate/paxos'
   *
   * // Only acceptor a responds, and one of three is no majority.
   * const owner = new WriteOnceRegister<string>('p', ['a', 'b', 'c'], (id, ask) =>
   *   id === 'a' ? answer(newAcceptor, ask).reply : undefined,
   * )
   * console.log(owner.write('worker-1')?.value ?? 'retry') // → retry
   * ```
   *
   * @returns The register's value, or `undefined` if too many acceptors did not respond or had
   * promised a higher ballot. The write may still take effect then; a later call shows the outcome.
   */
  write(value: T): SynodValue<T> | undefined {
    this.#attempt += 1
    const { chosen, refusedBy } = this.#try(value)
    if (refusedBy !== undefined) this.#attempt = Math.max(this.#attempt, refusedBy.attempt)
    return chosen
  }

  #try(value: T): SynodAttempt<T> {
    const ballot = { attempt: this.#attempt, proposer: this.#proposer }
    const attempt = new SynodAttempt(ballot, this.#acceptors, value)
    for (let phase = 1; phase <= 2; phase++) {
      const { asks } = attempt
      for (const acceptor of this.#acceptors) {
        const reply = this.#ask(acceptor, asks)
        if (reply !== undefined) attempt.take(acceptor, reply)
      }
    }
    return attempt
  }
}
