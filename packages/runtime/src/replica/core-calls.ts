// Calls to a core other than proposals and reads, which take longer than a step: membership
// changes, leadership transfers and state transfers.
import type {
  CallId,
  CallOptions,
  Clock,
  Input,
  Membership,
  MembershipTarget,
  NodeId,
  QuorateError,
} from '@quorate/core'
import { abortError, QuorateError as Failure } from '@quorate/core'
import type { Waiter } from '../time/waiting.ts'
import { answered } from '../time/waiting.ts'

/** The calls of one replica that its core has not answered yet. */
export class CoreCalls {
  readonly #clock: Clock
  readonly #nextId: () => CallId
  readonly #drive: (input: Input) => void
  readonly #pending = new Map<CallId, Waiter<Membership>>()

  constructor(clock: Clock, nextId: () => CallId, drive: (input: Input) => void) {
    this.#clock = clock
    this.#nextId = nextId
    this.#drive = drive
  }

  /** Resolves with the membership once it is `target`. */
  changeMembership(
    target: MembershipTarget,
    options: CallOptions & { readonly expectedVersion?: number | undefined },
  ): Promise<Membership> {
    const { expectedVersion } = options
    return this.#add(
      'the change of membership',
      (id) => ({ type: 'changeMembership', id, target, expectedVersion }),
      options,
      'OUTCOME_UNKNOWN',
    )
  }

  /** Resolves once another voter leads: `to`, or the one that has most of the log. */
  async transferLeadership(to: NodeId | undefined, options: CallOptions): Promise<void> {
    const input = (id: CallId): Input => ({ type: 'transferLeadership', id, to })
    await this.#add('the transfer of leadership', input, options, 'TIMEOUT')
  }

  /** Resolves once the replica's state has been replaced by another member's snapshot. */
  async refill(options: CallOptions): Promise<void> {
    await this.#add('the refill', (id) => ({ type: 'requestSnapshot', id }), options, 'TIMEOUT')
  }

  /**
   * The core has completed a call.
   *
   * @param membership - as of that step: by the time the caller runs, another change may have begun
   */
  complete(id: CallId, membership: Membership): void {
    this.#pending.get(id)?.resolve(membership)
  }

  /** The core refused a call, or gave it up. */
  reject(id: CallId, error: QuorateError): void {
    this.#pending.get(id)?.reject(error)
  }

  /** Ends all calls. */
  rejectAll(error: QuorateError): void {
    for (const call of this.#pending.values()) call.reject(error)
  }

  /** Hands an input to the core and waits; after the deadline or an abort it rejects with `late`. */
  async #add(
    what: string,
    input: (id: CallId) => Input,
    options: CallOptions,
    late: 'OUTCOME_UNKNOWN' | 'TIMEOUT',
  ): Promise<Membership> {
    if (options.signal?.aborted) throw abortError(options.signal, what)
    const id = this.#nextId()
    return answered<Membership>(
      this.#clock,
      options,
      {
        late: (timeoutMs) => new Failure(late, `${what} did not end in ${timeoutMs} ms`),
        aborted: (cause) =>
          new Failure(late === 'TIMEOUT' ? 'ABORTED' : late, `${what} was aborted`, { cause }),
        settled: () => void this.#pending.delete(id),
      },
      (waiter) => {
        this.#pending.set(id, waiter)
        this.#drive(input(id))
      },
    )
  }
}
