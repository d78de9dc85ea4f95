// Calls between hosts: a request, one answer, a deadline. The error of a call always shows whether
// it may have run, because a caller needs this for a retry.
import type {
  Clock,
  GroupId,
  Lane,
  Limits,
  Logger,
  NodeId,
  Random,
  Unsubscribe,
} from '@quorate/core'
import { abortError, checkId, isQuorateError, QuorateError } from '@quorate/core'
import { isBytes } from '@quorate/core/internal'
import { Arrivals } from './arrivals.ts'
import type { FrameRecord } from './frame.ts'
import { failureOf, writeCall, writeFailure, writeResult } from './frame.ts'
import type { CallHandler } from '../api/host.ts'
import type { Meters } from '../metrics/metrics.ts'
import type { Outbox } from './outbox.ts'
import { LEADER_SERVICE, PROBE_SERVICE, SilentLeaders } from './silent-leaders.ts'
import type { LeaderCallOptions, LedGroup } from './silent-leaders.ts'
import type { Waiter } from '../time/waiting.ts'
import { answered } from '../time/waiting.ts'

/**
 * What services of the bulk lane may add to `pendingCallsMax`. The other calls may all wait for a commit, and that for
 * a replica that fetches a snapshot.
 */
const BULK_RESERVE = 1_024

interface PendingCall extends Waiter<Uint8Array> {
  readonly to: NodeId
  readonly leaderOf: LedGroup | undefined
  readonly alternatives: readonly NodeId[] | undefined
}

/** What calls share with the rest of their host. */
export interface CallsContext {
  readonly id: NodeId
  /** Deadlines. */
  readonly clock: Clock
  /** The limits on concurrent calls. */
  readonly limits: Limits
  /** Where log lines go. */
  readonly logger: Logger
  /** Where calls are counted. */
  readonly meters: Pick<Meters, 'calls'>
  /** The leader that this host's running replica of a group knows. */
  readonly leaderOf?: (group: GroupId) => NodeId | undefined
  /** See `Host.reachable`. */
  readonly reachable?: (peer: NodeId) => boolean
}

/** The calls of one host, in both directions. */
export class Calls {
  readonly #host: CallsContext
  readonly #outbox: Outbox
  readonly #services = new Map<string, { readonly handler: CallHandler; readonly lane: Lane }>()
  readonly #pending = new Map<number, PendingCall>()
  readonly #arrivals = new Map<NodeId, Arrivals>()
  readonly #closing = new AbortController()
  readonly #leaders: SilentLeaders
  #lastId: number
  #serving = 0
  /** The number of current calls of each host. */
  readonly #shares = new Map<NodeId, number>()

  /** @param random - different at each start of the host */
  constructor(host: CallsContext, outbox: Outbox, random: Random) {
    // A peer may still answer calls of an earlier start, so each start uses other numbers.
    this.#lastId = random.uint32() * 2 ** 16
    this.#host = host
    this.#outbox = outbox
    this.#leaders = new SilentLeaders({
      id: host.id,
      clock: host.clock,
      pending: () => this.#pending.values(),
      leaderOf: (group) => host.leaderOf?.(group),
      reachable: (peer) => host.reachable?.(peer) === true,
      call: (...given) => this.call(...given),
    })
    this.serve(LEADER_SERVICE, (request) => this.#leaders.answer(request))
    this.serve(PROBE_SERVICE, (request) => this.#leaders.probe(request))
  }

  /** See `Host.serve`; the service chooses the lane on which its results travel. */
  serve(service: string, handler: CallHandler, lane: Lane = 'fast'): Unsubscribe {
    checkId(service, 'a service')
    if (this.#services.has(service))
      throw new QuorateError('CONFLICT', `service "${service}" is served already`)
    const served = { handler, lane }
    this.#services.set(service, served)
    return () => {
      if (this.#services.get(service) === served) this.#services.delete(service)
    }
  }

  /** See `Host.call`. */
  async call(
    to: NodeId,
    service: string,
    request: Uint8Array,
    options: LeaderCallOptions = {},
  ): Promise<Uint8Array> {
    const { id: host, clock, meters } = this.#host
    const pending = this.#pending
    const leaders = this.#leaders
    const { signal } = options
    const leaderOf = to === host ? undefined : options.leaderOf
    const alternatives = to === host ? undefined : options.alternatives
    const isWatched = leaderOf !== undefined || alternatives !== undefined
    if (!isBytes(request)) throw new TypeError('a request must be a Uint8Array')
    if (this.#closing.signal.aborted) throw new QuorateError('CLOSED', 'the host is closed')
    if (signal?.aborted) throw abortError(signal, `the call of "${service}"`)
    if (pending.size >= this.#callsMax(service)) throw tooMany()
    const own = to === host ? this.#services.get(service) : undefined
    if (to === host && own === undefined) throw this.#noService(service)
    const id = ++this.#lastId
    const unknown = (why: string, cause?: unknown): QuorateError =>
      new QuorateError('OUTCOME_UNKNOWN', `the call of "${service}" on ${to} ${why}`, { cause })
    return answered<Uint8Array>(
      clock,
      options,
      {
        late: (timeoutMs) => unknown(`had no answer in ${Math.round(timeoutMs)} ms`),
        aborted: (cause) => unknown('was aborted', cause),
        settled(error) {
          if (pending.delete(id) && isWatched) leaders.end()
          meters.calls.add(error?.code.toLowerCase() ?? 'ok')
        },
      },
      ({ resolve, reject }) => {
        pending.set(id, { to, leaderOf, alternatives, resolve, reject })
        if (isWatched) leaders.begin()
        if (own !== undefined) {
          const how = { from: host, signal: this.#closing.signal }
          // As from another host, the handler may keep what it gets.
          const body = new Uint8Array(request)
          runHandler(own.handler, body, how).then(resolve, (error) => reject(failureOf(error)))
        } else if (
          this.#outbox.append(to, 'fast', (w) => writeCall(w, id, service, request)) === 'dropped'
        ) {
          reject(new QuorateError('LIMIT_EXCEEDED', 'the request exceeds a frame'))
        }
      },
    )
  }

  /** Calls a service whose result is empty, and does not wait for it. Neither limits nor metrics count the call. */
  notify(to: NodeId, service: string, request: Uint8Array): void {
    this.#outbox.append(to, 'fast', (w) => writeCall(w, ++this.#lastId, service, request))
  }

  /** Handles a record of a frame. */
  receive(from: NodeId, record: Exclude<FrameRecord, { type: 'message' }>): void {
    if (record.type === 'call') return this.#answer(from, record.id, record.service, record.body)
    const call = this.#pending.get(record.id)
    // The answer to `notify`.
    if (call === undefined && record.type === 'result' && record.body.length === 0) return
    // A late answer, or one from another host.
    if (call === undefined || call.to !== from) {
      return this.#host.logger.debug({ from, id: record.id }, 'an answer without a pending call')
    }
    if (record.type === 'result') call.resolve(record.body)
    else call.reject(record.error)
  }

  /** A frame has arrived. */
  heard(from: NodeId): void {
    this.#leaders.heard(from)
  }

  /** Ends the calls to a peer whose connection was lost. */
  peerLost(peer: NodeId): void {
    // No frame of that connection comes any more, and the next may be of another run of the peer.
    this.#arrivals.delete(peer)
    for (const call of this.#pending.values()) {
      if (call.to === peer) {
        call.reject(new QuorateError('OUTCOME_UNKNOWN', `the connection to ${peer} was lost`))
      }
    }
  }

  /** Ends all calls. */
  close(): void {
    this.#closing.abort(new QuorateError('CLOSED', 'the host is closed'))
    for (const call of this.#pending.values()) {
      call.reject(new QuorateError('OUTCOME_UNKNOWN', 'the host was closed'))
    }
    this.#services.clear()
  }

  #answer(from: NodeId, id: number, service: string, body: Uint8Array): void {
    // Of several copies of a call the first is answered.
    if (!this.#isNew(from, id)) return
    const served = this.#services.get(service)
    const connection = this.#arrivals.get(from)
    // The caller gives up its calls when the connection ends, so a later connection carries no response.
    const isAwaited = (): boolean => this.#arrivals.get(from) === connection
    const fail = (error: unknown): void => {
      if (isAwaited()) this.#outbox.append(from, 'fast', (w) => writeFailure(w, id, error))
    }
    if (served === undefined) return fail(this.#noService(service))
    const pendingCallsMax = this.#callsMax(service)
    const share = this.#shares.get(from) ?? 0
    // One peer leaves room for the others.
    if (this.#serving >= pendingCallsMax || share >= Math.ceil(pendingCallsMax / 2)) {
      return fail(tooMany())
    }
    const reply = (result: Uint8Array): void => {
      if (this.#outbox.append(from, served.lane, (w) => writeResult(w, id, result)) === 'dropped') {
        // The handler has run, and may have had an effect.
        fail(new QuorateError('OUTCOME_UNKNOWN', 'the result exceeds a frame'))
      }
    }
    this.#serving++
    this.#shares.set(from, share + 1)
    runHandler(served.handler, body, { from, signal: this.#closing.signal }).then(
      (result) => {
        this.#release(from)
        if (isAwaited()) reply(result)
      },
      (error: unknown) => {
        this.#release(from)
        fail(error)
      },
    )
  }

  /** Also for calls of this host: all hosts have the same bulk services. */
  #callsMax(service: string): number {
    const isBulk = this.#services.get(service)?.lane === 'bulk'
    return this.#host.limits.pendingCallsMax + (isBulk ? BULK_RESERVE : 0)
  }

  #isNew(from: NodeId, id: number): boolean {
    let arrived = this.#arrivals.get(from)
    if (arrived === undefined) this.#arrivals.set(from, (arrived = new Arrivals()))
    return arrived.isNew(id)
  }

  #release(from: NodeId): void {
    this.#serving--
    const left = (this.#shares.get(from) ?? 1) - 1
    if (left > 0) this.#shares.set(from, left)
    else this.#shares.delete(from)
  }

  #noService(service: string): QuorateError {
    return new QuorateError('UNAVAILABLE', `host ${this.#host.id} has no service "${service}"`)
  }
}

/** Whether a call has failed because the other host lacks the service. Release 0.8.0 says so only in the message. */
export function lacksService(error: unknown): boolean {
  return isQuorateError(error, 'UNAVAILABLE') && error.message.includes('has no service')
}

function tooMany(): QuorateError {
  return new QuorateError('LIMIT_EXCEEDED', 'too many calls in flight', { retryable: true })
}

async function runHandler(
  handler: CallHandler,
  body: Uint8Array,
  context: Parameters<CallHandler>[1],
): Promise<Uint8Array> {
  const result = await handler(body, context)
  if (!isBytes(result)) throw new TypeError('a handler must return a Uint8Array')
  return result
}
