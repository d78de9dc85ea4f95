// Ends the calls to a silent leader once its group has elected another one, and calls that other hosts can serve once
// those find the host silent too. Silence alone ends nothing: the host or the link may be slow, and a retry adds load.
import { QuorateError, decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, Clock, GroupId, NodeId, Timer } from '@quorate/core'
import { ignore } from '../time/waiting.ts'
import { decodeGroupRequest, encodeGroupRequest } from './group-request.ts'

/** Responds with the leader of a group, or with nothing. */
export const LEADER_SERVICE = 'quorate-leader'
/** Pings the named host, and responds with 1 if that responds, or else 0. */
export const PROBE_SERVICE = 'quorate-probe'
const CHECK_MS = 200
/** The checks without a frame after which a host is silent. Counting them excuses a pause of this process. */
const SILENT_CHECKS = 2
const QUESTION: CallOptions = { timeoutMs: 2_000 }
const PING: CallOptions = { timeoutMs: 500 }
/** Leaves little time for the round trip: the ping of a distant host may time out although its target works. */
const PROBE: CallOptions = { timeoutMs: 800 }
const PROBING_HOSTS_MAX = 2

/** The group that a called host is presumed to lead. */
export interface LedGroup {
  readonly group: GroupId
  /** The hosts to ask for the leader, if the caller has no replica that knows it. */
  readonly members?: readonly NodeId[] | undefined
}

/**
 * Options of `Host.call`. The call fails with `OUTCOME_UNKNOWN` once its host is silent and no longer leads the group.
 * That host may still respond, so this suits only a request that the caller then sends again.
 */
export interface LeaderCallOptions extends CallOptions {
  readonly leaderOf?: LedGroup | undefined
  /** Other hosts that could serve the call. It also fails once its host is silent and ignores their pings. */
  readonly alternatives?: readonly NodeId[] | undefined
}

export interface LeaderCall {
  readonly to: NodeId
  readonly leaderOf: LedGroup | undefined
  readonly alternatives: readonly NodeId[] | undefined
  reject(error: QuorateError): void
}

interface Context {
  readonly id: NodeId
  readonly clock: Clock
  pending(): Iterable<LeaderCall>
  /** The leader that this host's running replica knows. */
  leaderOf(group: GroupId): NodeId | undefined
  reachable(host: NodeId): boolean
  call(to: NodeId, service: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array>
}

export class SilentLeaders {
  readonly #context: Context
  /** The checks since the last frame, for each host with pending calls. */
  #quiet = new Map<NodeId, number>()
  /** The questions in flight, by host and group, and the probes, by host. */
  readonly #asking = new Set<string>()
  #timer: Timer | undefined
  #calls = 0

  constructor(context: Context) {
    this.#context = context
  }

  /** A call with `leaderOf` or `alternatives` has begun. */
  begin(): void {
    if (this.#calls++ === 0) this.#schedule()
  }

  /** Such a call has ended. */
  end(): void {
    if (--this.#calls > 0) return
    this.#timer?.cancel()
    this.#quiet.clear()
  }

  heard(from: NodeId): void {
    this.#quiet.delete(from)
  }

  /** Serves {@link LEADER_SERVICE}. */
  answer(request: Uint8Array): Uint8Array {
    return encodeUtf8(this.#context.leaderOf(decodeGroupRequest(request)) ?? '')
  }

  /** Serves {@link PROBE_SERVICE}. */
  async probe(request: Uint8Array): Promise<Uint8Array> {
    return Uint8Array.of(Number(await this.#responds(decodeUtf8(request))))
  }

  /** An error is a response too. */
  async #responds(host: NodeId): Promise<boolean> {
    const { reachable, call } = this.#context
    if (!reachable(host)) return false
    return call(host, LEADER_SERVICE, encodeGroupRequest(''), PING).then(
      () => true,
      (error: unknown) => !isQuorateError(error, 'OUTCOME_UNKNOWN'),
    )
  }

  #schedule(): void {
    this.#timer = this.#context.clock.setTimer(CHECK_MS, this.#check)
  }

  readonly #check = (): void => {
    const before = this.#quiet
    const silent = new Map<string, readonly [NodeId, LedGroup]>()
    const replaceable = new Map<NodeId, readonly NodeId[]>()
    this.#quiet = new Map()
    this.#schedule()
    for (const { to, leaderOf, alternatives } of this.#context.pending()) {
      if (leaderOf === undefined && alternatives === undefined) continue
      const checks = (before.get(to) ?? -1) + 1
      this.#quiet.set(to, checks)
      if (checks < SILENT_CHECKS) continue
      if (leaderOf !== undefined) silent.set(`${to} ${leaderOf.group}`, [to, leaderOf])
      if (alternatives !== undefined) replaceable.set(to, alternatives)
    }
    for (const [host, led] of silent.values()) this.#findSuccessor(host, led)
    for (const [host, others] of replaceable) this.#leaveIfIgnored(host, others).catch(ignore)
  }

  /** This host's own ping proves nothing if it fails, since it may wait behind a large response on a slow link. */
  async #leaveIfIgnored(silent: NodeId, alternatives: readonly NodeId[]): Promise<void> {
    if (this.#asking.has(silent)) return
    const { id, reachable, call } = this.#context
    const others = alternatives.filter((host) => host !== silent && host !== id && reachable(host))
    this.#asking.add(silent)
    const [responds, ...reports] = await Promise.all([
      this.#responds(silent),
      ...others
        .slice(0, PROBING_HOSTS_MAX)
        .map((host) =>
          call(host, PROBE_SERVICE, encodeUtf8(silent), PROBE).then(([flag]) => flag, ignore),
        ),
    ])
    this.#asking.delete(silent)
    const isQuiet = (this.#quiet.get(silent) ?? 0) >= SILENT_CHECKS
    if (responds || !isQuiet || reports.includes(1) || !reports.includes(0)) return
    const error = new QuorateError('OUTCOME_UNKNOWN', `host ${silent} does not respond`)
    for (const pending of this.#context.pending())
      if (pending.to === silent && pending.alternatives !== undefined) pending.reject(error)
  }

  #findSuccessor(silent: NodeId, { group, members = [] }: LedGroup): void {
    const { id, leaderOf, call } = this.#context
    const known = leaderOf(group)
    if (known !== undefined) return this.#leave(silent, group, known)
    for (const member of members) {
      const key = `${member} ${group}`
      if (member === silent || member === id || this.#asking.has(key)) continue
      this.#asking.add(key)
      call(member, LEADER_SERVICE, encodeGroupRequest(group), QUESTION)
        // A follower may still name an earlier leader.
        .then((leader) => decodeUtf8(leader) === member && this.#leave(silent, group, member))
        .catch(ignore)
        .finally(() => this.#asking.delete(key))
    }
  }

  #leave(silent: NodeId, group: GroupId, leader: NodeId): void {
    if (leader === silent || !this.#quiet.has(silent)) return
    const message = `host ${silent} does not respond, and host ${leader} now leads group "${group}"`
    const error = new QuorateError('OUTCOME_UNKNOWN', message, { details: { leader } })
    for (const call of this.#context.pending())
      if (call.to === silent && call.leaderOf?.group === group) call.reject(error)
  }
}
