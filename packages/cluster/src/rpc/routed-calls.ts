// The calls in flight of one client: starts them within a limit, and ends them when the client closes.
import { QuorateError } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import { checkSignal, checkTimeout } from '@quorate/core/internal'
import type { Prepare, RequestSpec } from './call-spec.ts'
import { deadlines } from './deadlines.ts'
import { RetryQueues } from './retry-queues.ts'
import { RoutedCall } from './routed-call.ts'
import type { RoutingContext } from './routed-call.ts'
import { Silence } from './silence.ts'

interface RoutedCallsOptions<Request> extends Omit<
  RoutingContext<Request>,
  'deadlines' | 'silence' | 'retries' | 'isClosed' | 'failure' | 'relearn'
> {
  readonly relearn?: RoutingContext<Request>['relearn'] | undefined
  /** The host of this process, if any. */
  readonly own?: NodeId | undefined
  /** Most concurrent calls. Default 65,536. */
  readonly callsMax?: number | undefined
}

/** What a call holds from its first attempt to its end, such as a sequence number of a session. */
interface Slot {
  tryAcquire(): boolean
  readonly acquire: Prepare
  release(): void
}

/** Runs calls with retries. */
export class RoutedCalls<Request> {
  /** The number of calls in flight. */
  size = 0
  readonly #context: RoutingContext<Request>
  readonly #callsMax: number
  #closeReason: QuorateError | undefined

  constructor(options: RoutedCallsOptions<Request>) {
    this.#callsMax = options.callsMax ?? 65_536
    // Not a spread, after which V8 is slow to add fields: `retryOperation` constructs this class for every call.
    this.#context = Object.assign({}, options, {
      relearn: options.relearn ?? ((_: NodeId, done: () => void) => done()),
      // A read on the caller's own host can take less time than setting and cancelling a timer.
      deadlines: deadlines(options.clock, options.own !== undefined),
      silence: new Silence(options.own),
      retries: new RetryQueues(options.clock),
      isClosed: () => this.#closeReason !== undefined,
      failure: () => (this.#closeReason?.code === 'CLOSED' ? undefined : this.#closeReason),
    })
  }

  run<T>(spec: RequestSpec<T, Request>, options: CallOptions, slot?: Slot): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      checkTimeout(options.timeoutMs)
      checkSignal(options.signal)
      if (this.#closeReason !== undefined) throw this.#closeReason
      if (this.size >= this.#callsMax) {
        const message = `more than ${this.#callsMax} calls are in flight`
        throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
      }
      this.size++
      new RoutedCall(this.#context, spec, options, (error, value) => {
        this.size--
        slot?.release()
        if (error === undefined) resolve(value as T)
        else reject(error)
      }).start(slot === undefined || slot.tryAcquire() ? undefined : slot.acquire.bind(slot))
    })
  }

  /** Starts a call that other calls wait for, which the limit must therefore not refuse. */
  runUncounted<T>(
    spec: RequestSpec<T, Request>,
    options: CallOptions,
    settle: (error?: Error, value?: T) => void,
  ): void {
    new RoutedCall(this.#context, spec, options, settle).start()
  }

  /** Ends all calls. Later calls fail with `reason`; default `CLOSED`. */
  close(reason?: QuorateError): void {
    this.#closeReason =
      reason ?? this.#closeReason ?? new QuorateError('CLOSED', 'the store is closed')
    this.#context.deadlines.expireAll()
  }
}
