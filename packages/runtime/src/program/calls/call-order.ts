// Sends a client's commands to each key in call order, without waiting for responses (ADR 105).
//
// The executor enforces the order: a command names its predecessor, and does not run before it. This file keeps such
// refusals rare. As in a go-back-N protocol, a failed attempt holds back the later commands of its key, and they follow
// as soon as it is sent again.

/** A pending command, in a linked list with the other pending commands of its key. */
export interface OrderedCall {
  readonly key: string | undefined
  readonly seq: number
  /** The number of the key's previous command, unless that is known to be over. */
  readonly after: number | undefined
  previous: OrderedCall | undefined
  next: OrderedCall | undefined
  /** Whether an attempt is in flight behind attempts of all earlier commands. */
  isSent: boolean
  /** Starts an attempt that is held back. It must not throw. */
  resume: (() => void) | undefined
}

export class CallOrder {
  /** The last pending command of each key. */
  readonly #last = new Map<string | undefined, OrderedCall>()
  /** The last command of each key that has ended without a response. It may still run until the floor passes it. */
  readonly #abandoned = new Map<string | undefined, number>()

  add(key: string | undefined, seq: number): OrderedCall {
    const previous = this.#last.get(key)
    const after = Math.max(previous?.seq ?? 0, this.#abandoned.get(key) ?? 0) || undefined
    const call = { key, seq, after, previous, next: undefined, isSent: false, resume: undefined }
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
  remove({ key, seq, previous, next }: OrderedCall, hasResponse: boolean): void {
    if (previous !== undefined) previous.next = next
    if (next !== undefined) next.previous = previous
    else if (previous !== undefined) this.#last.set(key, previous)
    else this.#last.delete(key)
    if (!hasResponse && seq > (this.#abandoned.get(key) ?? 0)) {
      this.#abandoned.delete(key)
      this.#abandoned.set(key, seq)
    }
    if (previous?.isSent !== false) resumeFrom(next)
  }

  /** Forgets abandoned commands, which a request with this floor keeps from running. */
  forgetBelow(floor: number): void {
    for (const [key, seq] of this.#abandoned) {
      if (seq >= floor) return
      this.#abandoned.delete(key)
    }
  }
}

/** The attempts start in one step, so that they share a message. */
function resumeFrom(first: OrderedCall | undefined): void {
  for (let call = first; call?.resume !== undefined; call = call.next) {
    call.isSent = true
    call.resume()
  }
}
