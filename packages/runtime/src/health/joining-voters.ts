// Finds the voters that are connected but have no vote yet. They explain why a group with a connected majority elects no leader.
import { decodeUtf8, encodeUtf8, jointVoteOutcome } from '@quorate/core'
import type { Clock, GroupId, Membership, NodeId } from '@quorate/core'
import type { PendingGroup } from '../api/host.ts'
import { LOST_MAJORITY_REMEDY } from '../bootstrap/admission.ts'
import { FIRST_START_REMEDY } from '../bootstrap/decide.ts'
import type { Calls } from '../rpc/calls.ts'
import { decodeGroupRequest, encodeGroupRequest } from '../rpc/group-request.ts'
import { escaped } from './default-logger.ts'

/** The service that tells why a replica has no vote. */
export const ADMISSION_SERVICE = 'quorate-admission'
/** The time before the first request to a voter, and between two requests. An ordinary election ends sooner. */
const ASK_EVERY_MS = 2_000
const MESSAGE_LENGTH_MAX = 500

interface Context {
  readonly clock: Pick<Clock, 'now'>
  readonly calls: Pick<Calls, 'call'>
  reachable(peer: NodeId): boolean
}

/** Responds with the message of a pending admission, or with no bytes. */
export function answerAdmission(
  request: Uint8Array,
  admissionOf: (group: GroupId) => PendingGroup | undefined,
): Uint8Array {
  return encodeUtf8(admissionOf(decodeGroupRequest(request))?.message ?? '')
}

/** What one replica learns while it knows no leader, or leads without progress. Messages drive it, so it needs no timer. */
export class JoiningVoters {
  readonly #context: Context
  readonly #group: GroupId
  readonly #voters = new Map<NodeId, { askedMs: number; message: string }>()

  constructor(context: Context, group: GroupId) {
    this.#context = context
    this.#group = group
  }

  onMessage(from: NodeId): void {
    const { clock, calls } = this.#context
    const voter = this.#voters.get(from) ?? { askedMs: clock.now(), message: '' }
    this.#voters.set(from, voter)
    if (clock.now() - voter.askedMs < ASK_EVERY_MS) return
    voter.askedMs = clock.now()
    calls
      .call(from, ADMISSION_SERVICE, encodeGroupRequest(this.#group), { timeoutMs: ASK_EVERY_MS })
      .then((bytes) => (voter.message = escaped(decodeUtf8(bytes).slice(0, MESSAGE_LENGTH_MAX))))
      .catch(() => (voter.message = ''))
  }

  /** Quotes each voter, since its remedy applies to that host only, unless the other voters cannot form a quorum. */
  describe(membership: Membership): readonly string[] {
    const loss = this.describeLoss(membership)
    if (loss !== undefined) return [loss]
    return this.#joining.map(
      ([id, text]) => `voter ${id} has no vote yet, and says of itself: (${text})`,
    )
  }

  /** Returns `undefined` while the other voters could form a quorum. */
  describeLoss(membership: Membership): string | undefined {
    // A voter that may be at its first start has another remedy.
    const lost = this.#joining.flatMap(([id, text]) =>
      text.includes(FIRST_START_REMEDY) ? [] : id,
    )
    // One of two voters can be readmitted by the other.
    if (lost.length < 2 || jointVoteOutcome(membership, (id) => !lost.includes(id)) !== 'lost')
      return undefined
    return `no quorum is possible, because connected voters have lost their data (${lost.sort().join(', ')}): ${LOST_MAJORITY_REMEDY}`
  }

  get #joining(): readonly (readonly [NodeId, string])[] {
    return [...this.#voters]
      .filter(([id, { message }]) => message !== '' && this.#context.reachable(id))
      .map(([id, { message }]) => [id, message])
  }
}
