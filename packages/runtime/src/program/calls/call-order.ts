// Sends a client's commands to each key in call order, without waiting for responses (ADR 105).
//
// The executor enforces the order: a command names its predecessor, and does not run before it. This file keeps such
// refusals rare. As in a go-back-N protocol, a failed attempt holds back the later commands of its key, and they follow
// as soon as it is sent again.
//
// A command that ends without a response leaves a gap, because it may still be on its way. The next command of its key
// names the gap, and the executor closes it. Waiting for the floor instead would close one gap per round trip.

/** The most gaps that one command closes. With more gaps, the command waits until the session's floor has passed them. */
export const SKIPS_MAX = 64

/** A pending command, in a linked list with the other pending commands of its key. */
export interface OrderedCall {
  readonly key: string | undefined
  readonly seq: number
  /** The sequence number of the key's previous command, unless that command is known to have finished. */
  readonly after: number | undefined
  /** The abandoned commands between `previous` and this one, ascending. Only the last `SKIPS_MAX + 1` are kept. */
  gaps: readonly number[]
  previous: OrderedCall | undefined
  next: OrderedCall | undefined
  /** Whether an attempt is in flight that was sent after the attempts of all earlier commands. */
  isSent: boolean
  /** Starts an attempt that is held back. It must not throw. */
  resume: (() => void) | undefined
}

const NO_GAPS: readonly number[] = []

export class CallOrder {
  /** The last pending command of each key. */
  readonly #last = new Map<string | undefined, OrderedCall>()
  /** The gaps after the last pending command of each key. */
  readonly #abandoned = new Map<string | undefined, readonly number[]>()

  add(key: string | undefined, seq: number): OrderedCall {
    const previous = this.#last.get(key)
    const gaps = this.#abandoned.get(key) ?? NO_GAPS
    if (gaps !== NO_GAPS) this.#abandoned.delete(key)
    const after = gaps.at(-1) ?? previous?.seq
    const call = {
      key,
      seq,
      after,
      gaps,
      previous,
      next: undefined,
      isSent: false,
      resume: undefined,
    }
    if (previous !== undefined) previous.next = call
    this.#last.set(key, call)
    return call
  }

  /** Notes that an attempt has started, and starts those that were waiting for it. */
  sent(call: OrderedCall): void {
    call.isSent = true
    resumeFrom(call.next)
  }

  /** Notes that an attempt has failed. The attempts behind it will probably be refused. */
  failed(call: OrderedCall): void {
    for (let later: OrderedCall | undefined = call; later?.isSent; later = later.next)
      later.isSent = false
  }

  /** Removes a command that has ended. */
  remove({ key, seq, gaps, previous, next }: OrderedCall, hasResponse: boolean): void {
    if (previous !== undefined) previous.next = next
    if (next !== undefined) next.previous = previous
    else if (previous !== undefined) this.#last.set(key, previous)
    else this.#last.delete(key)
    if (!hasResponse) {
      const later = next?.gaps ?? this.#abandoned.get(key) ?? NO_GAPS
      const joined = [...gaps, seq, ...later].slice(-SKIPS_MAX - 1)
      if (next !== undefined) next.gaps = joined
      else {
        this.#abandoned.delete(key)
        this.#abandoned.set(key, joined)
      }
    }
    if (previous?.isSent !== false) resumeFrom(next)
  }

  /** Forgets the abandoned commands below `floor`. A request with this floor already prevents them from running. */
  forgetBelow(floor: number): void {
    for (const [key, gaps] of this.#abandoned) {
      if ((gaps.at(-1) as number) >= floor) return
      this.#abandoned.delete(key)
    }
  }
}

/** The JSON members of a request that place its command in the order of its key. */
export function orderOf({ after = 0, gaps, previous }: OrderedCall, floor: number): string {
  if (after < floor) return ''
  const skips = gaps.length === 0 ? gaps : gaps.filter((seq) => seq >= floor)
  if (skips.length === 0 || skips.length > SKIPS_MAX) return `,"after":${after}`
  const follows = previous === undefined ? '' : `,"follows":${previous.seq}`
  return `,"after":${after},"skips":[${skips.join()}]${follows}`
}

/** Starts the held-back attempts from `first` on. They start synchronously, so that they share a message. */
function resumeFrom(first: OrderedCall | undefined): void {
  for (let call = first; call?.resume !== undefined; call = call.next) {
    call.isSent = true
    call.resume()
  }
}
