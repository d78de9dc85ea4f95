// Keeps a client's commands to each key in call order, without waiting for responses (ADR 105).
//
// The host enforces the order. Each command names its predecessor, which is the client's previous
// command to the same key. The host refuses a command that arrives before its predecessor. This
// file keeps such refusals rare: when an attempt to send a command fails, the later commands to the
// same key are held back until the failed command has been sent again.
//
// A command that the client abandons without a response is called a gap. A gap might still reach
// the host, but must not run after a later command to its key. The next command to that key
// therefore lists the gaps. The host then closes each gap: it ensures that the abandoned command
// can no longer run.
//
// The client numbers its commands in sequence, across all keys. Each request carries the floor,
// which is the lowest sequence number of any pending command. The host also closes all gaps below
// the floor. Relying on the floor alone would be slow, because the floor rises above a gap only
// after all earlier commands have ended, including those to other keys.

/**
 * The maximum number of gaps that one command can list. A command with more gaps waits until the
 * floor has risen above enough of them.
 */
export const SKIPS_MAX = 64

/** A pending command, in a linked list with the other pending commands of its key. */
export interface OrderedCall {
  readonly key: string | undefined
  readonly seq: number
  /**
   * The sequence number of the key's previous command, unless that command is known to have
   * finished.
   */
  readonly after: number | undefined
  /**
   * The sequence numbers of the abandoned commands between `previous` and this command, in
   * ascending order. Only the last `SKIPS_MAX + 1` are kept, which is enough to tell whether there
   * are too many to list.
   */
  gaps: readonly number[]
  previous: OrderedCall | undefined
  next: OrderedCall | undefined
  /** Whether this command is in flight, and was sent after all earlier commands of its key. */
  isSent: boolean
  /**
   * A function that sends the command, and must not throw. It is set only while the command is held
   * back.
   */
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

  /** Records that a command was sent, and sends the later commands that were waiting for it. */
  sent(call: OrderedCall): void {
    call.isSent = true
    resumeFrom(call.next)
  }

  /**
   * Records that an attempt has failed. The later commands of the key are marked as unsent too,
   * because the host will probably refuse them.
   */
  failed(call: OrderedCall): void {
    for (let later: OrderedCall | undefined = call; later?.isSent; later = later.next)
      later.isSent = false
  }

  /** Removes a command that has ended. If the command has no response, it becomes a gap. */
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

  /**
   * Forgets the gaps below `floor`. They need not be listed, because a request that carries this
   * floor already prevents them from running.
   */
  forgetBelow(floor: number): void {
    for (const [key, gaps] of this.#abandoned) {
      if ((gaps.at(-1) as number) >= floor) return
      this.#abandoned.delete(key)
    }
  }
}

/**
 * Returns the JSON properties of a request that tell the host which commands precede this command.
 * `after` is the predecessor, `skips` lists the gaps, and `follows` is the pending command before
 * the gaps. Properties that are not needed are omitted.
 */
export function orderOf({ after = 0, gaps, previous }: OrderedCall, floor: number): string {
  if (after < floor) return ''
  const skips = gaps.length === 0 ? gaps : gaps.filter((seq) => seq >= floor)
  if (skips.length === 0 || skips.length > SKIPS_MAX) return `,"after":${after}`
  const follows = previous === undefined ? '' : `,"follows":${previous.seq}`
  return `,"after":${after},"skips":[${skips.join()}]${follows}`
}

/**
 * Sends the held-back commands, starting at `first` and stopping at a command that is not held
 * back. The commands are sent synchronously, so that they share one message.
 */
function resumeFrom(first: OrderedCall | undefined): void {
  for (let call = first; call?.resume !== undefined; call = call.next) {
    call.isSent = true
    call.resume()
  }
}
