// Ends the calls to a silent leader once its group has elected another one. Silence alone ends nothing, because the
// leader may be slow, and a retry would only add to its work.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Clock, GroupId, NodeId, Timer } from '@quorate/core'
import { ignore } from '../time/waiting.ts'
import { decodeGroupRequest, encodeGroupRequest } from './group-request.ts'

/** Responds with the leader of a group, or with nothing. Releases up to 0.6.0 lack the service. */
export const LEADER_SERVICE = 'quorate-leader'
const CHECK_MS = 200
/** The checks without a frame after which a host is silent. Counting them excuses a pause of this process. */
const SILENT_CHECKS = 2
const QUESTION: CallOptions = { timeoutMs: 2_000 }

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
}

export interface LeaderCall {
  readonly to: NodeId
  readonly leaderOf: LedGroup | undefined
  reject(error: QuorateError): void
}

interface Context {
  readonly id: NodeId
  readonly clock: Clock
  pending(): Iterable<LeaderCall>
  /** The leader that this host's running replica knows. */
  leaderOf(group: GroupId): NodeId | undefined
  call(to: NodeId, service: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array>
}

export class SilentLeaders {
  readonly #context: Context
  /** The checks since the last frame, for each host with pending calls. */
  #quiet = new Map<NodeId, number>()
  /** The questions in flight, by host and group. */
  readonly #asking = new Set<string>()
  #timer: Timer | undefined
  #calls = 0

  constructor(context: Context) {
    this.#context = context
  }

  /** A call to a leader has begun. */
  begin(): void {
    if (this.#calls++ === 0) this.#schedule()
  }

  /** A call to a leader has ended. */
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

  #schedule(): void {
    this.#timer = this.#context.clock.setTimer(CHECK_MS, this.#check)
  }

  readonly #check = (): void => {
    const before = this.#quiet
    const silent = new Map<string, readonly [NodeId, LedGroup]>()
    this.#quiet = new Map()
    this.#schedule()
    for (const { to, leaderOf } of this.#context.pending()) {
      if (leaderOf === undefined) continue
      const checks = (before.get(to) ?? -1) + 1
      this.#quiet.set(to, checks)
      if (checks >= SILENT_CHECKS) silent.set(`${to} ${leaderOf.group}`, [to, leaderOf])
    }
    for (const [host, led] of silent.values()) this.#findSuccessor(host, led)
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
