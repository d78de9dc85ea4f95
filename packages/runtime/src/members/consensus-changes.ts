// Changes the algorithm of a group from any member's host (ADR 104). The leader's core decides when that is safe.
import { QuorateError, decodeUtf8, encodeUtf8, membersOf } from '@quorate/core'
import type { CallOptions, GroupId, NodeId } from '@quorate/core'
import { checkSignal, checkTimeout, rejectUnknownOptions, sleep } from '@quorate/core/internal'
import { retry } from '../time/retry.ts'
import { timeoutOf } from '../time/waiting.ts'
import type { AddressContext, MemberReplica } from './address-book.ts'

const SERVICE = 'quorate-consensus'
const POLL_MS = 10
/** The share of an attempt after which the leader responds with what it has waited for. */
const LEADER_SHARE = 0.75

interface Request {
  readonly group: GroupId
  readonly algorithm: string
  /** How long the leader may try. Without it, the host only checks that it has the algorithm. */
  readonly timeoutMs?: number
}

export class ConsensusChanges {
  readonly #context: AddressContext

  constructor(context: AddressContext) {
    this.#context = context
    context.calls.serve(SERVICE, async (bytes) => {
      const { group, algorithm, timeoutMs } = JSON.parse(decodeUtf8(bytes)) as Request
      const replica = context.replicas.get(group)
      if (replica?.status !== 'open')
        throw new QuorateError('UNAVAILABLE', `host ${context.id} does not run group "${group}"`)
      checkAlgorithm(replica, algorithm)
      if (timeoutMs !== undefined) await this.#changeAtLeader(replica, algorithm, timeoutMs)
      return new Uint8Array(0)
    })
  }

  async change(replica: MemberReplica, algorithm: string, options: CallOptions): Promise<void> {
    rejectUnknownOptions(options, ['timeoutMs', 'signal'], 'changeConsensus')
    checkTimeout(options.timeoutMs)
    checkSignal(options.signal)
    if (typeof algorithm !== 'string')
      throw new QuorateError(
        'INVALID_ARGUMENT',
        "changeConsensus needs the name of an algorithm, such as 'paxos'",
      )
    checkAlgorithm(replica, algorithm)
    const { clock } = this.#context
    const request: Request = { group: replica.group, algorithm }
    const attempt = async (how: CallOptions): Promise<void> => {
      const deadline = clock.now() + timeoutOf(how)
      const leftMs = (share: number = 1): number =>
        Math.max(1, Math.ceil(share * (deadline - clock.now())))
      await replica.readBarrier('quorum', how)
      const { algorithm: current, leader = replica.id, membership } = replica.consensus()
      if (current === algorithm) return
      // A host without `switchable` could not read the leader's check, and would only seem to be down.
      await Promise.all(
        membersOf(membership).map((id) => this.#ask(id, request, { ...how, timeoutMs: leftMs() })),
      )
      await this.#ask(
        leader,
        { ...request, timeoutMs: leftMs(LEADER_SHARE) },
        { ...how, timeoutMs: leftMs() },
      )
      await replica.readBarrier('quorum', { ...how, timeoutMs: leftMs() })
    }
    await retry(clock, `changing group "${replica.group}" to ${algorithm}`, options, attempt, {
      obstacle: 'every member must be running and up to date',
    })
  }

  async #ask(to: NodeId, request: Request, options: CallOptions): Promise<void> {
    const { id, peers, calls } = this.#context
    if (to !== id && !peers.has(to))
      throw new QuorateError('UNAVAILABLE', `host ${to} is unreachable`)
    await calls.call(to, SERVICE, encodeUtf8(JSON.stringify(request)), options)
  }

  async #changeAtLeader(replica: MemberReplica, name: string, timeoutMs: number): Promise<void> {
    const { clock } = this.#context
    const deadline = clock.now() + timeoutMs
    for (;;) {
      if (replica.consensus().algorithm === name) return
      replica.requestAlgorithm(name)
      const change = replica.consensus().algorithmChange
      if (change === undefined || replica.status !== 'open')
        throw new QuorateError('NOT_LEADER', `host ${replica.id} does not lead`)
      if (change.stage === 'refused' || clock.now() >= deadline) {
        replica.requestAlgorithm(undefined)
        throw new QuorateError(
          change.stage === 'refused' ? 'NOT_SUPPORTED' : 'UNAVAILABLE',
          change.reason,
        )
      }
      await sleep(clock, POLL_MS)
    }
  }
}

function checkAlgorithm({ id, group, consensusFactory }: MemberReplica, algorithm: string): void {
  const names = consensusFactory.algorithms?.map(({ name }) => name)
  if (names?.includes(algorithm) === true) return
  const remedy =
    names === undefined
      ? `restart it with consensus: switchable(${consensusFactory.name}(), …), which keeps its data`
      : `its switchable() has only ${names.join(', ')}`
  throw new QuorateError(
    'NOT_SUPPORTED',
    `host ${id} cannot change group "${group}" to ${JSON.stringify(algorithm)}; ${remedy}`,
  )
}
