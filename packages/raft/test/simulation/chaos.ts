// The simulator's random faults for Raft, with witnesses and a member that loses its disk.
import type { Membership, MembershipTarget, NodeId, ReadMode } from '@quorate/core'
import { decode, membersOf } from '@quorate/core'
import type { CoreCluster } from '@quorate/sim'
import type { ChaosSettings } from '@quorate/test-support/sim/chaos'
import { Chaos } from '@quorate/test-support/sim/chaos'
import type { RaftMessage, RaftOptions } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import { hardStateCodec } from '../../src/state/hard-state.ts'
import { forget } from '../scenarios/scenarios.ts'

export interface ChaosOptions extends ChaosSettings {
  readonly raft?: RaftOptions
  /** Whether changes make witnesses of some voters. */
  readonly witnesses?: boolean
  /** Whether `c` is removed, loses its disk and is added again, over and over. */
  readonly returning?: boolean
  /**
   * Whether `c` loses its disk at any moment, while it is counted on and again while it comes back. With `changes`, `a`
   * always stays a voter.
   */
  readonly wiped?: boolean | 'while a leads'
  /** Whether the group may end without a leader, as where one of two starts again while the other has lost its disk. */
  readonly mayEnd?: boolean
}

/** Runs one group through its faults and back; throws where a promise is broken. */
export function chaos(options: ChaosOptions): CoreCluster<RaftMessage> {
  return new RaftChaos(raft(options.raft), options).run()
}

class RaftChaos extends Chaos<RaftMessage, ChaosOptions> {
  // A replica that waits to be refilled lets others lead for ten election timeouts.
  protected override readonly electionMsMax = 30_000

  protected override mode(): ReadMode {
    const which = this.random.below(5)
    if (which === 0) return 'local'
    if (which === 1) return { maxStalenessMs: 500 }
    // Without shields no leader has a lease.
    return which === 2 ? 'lease' : 'quorum'
  }

  protected override roles(ids: readonly NodeId[]): MembershipTarget {
    const isKept = (each: NodeId): boolean => this.options.wiped !== undefined && each === 'a'
    const learners = ids.filter((each) => this.random.below(4) === 0 && !isKept(each))
    const voters = ids.filter((each) => !learners.includes(each))
    if (this.options.wiped !== undefined && !ids.includes('a')) voters.push('a')
    const isWitness = (): boolean => this.options.witnesses === true && this.random.below(4) === 0
    const witnesses = voters.slice(1).filter(isWitness)
    return { voters, learners, witnesses }
  }

  protected override disturbMembers(): void {
    if (this.options.wiped !== undefined && this.random.below(3) === 0) this.#wipe()
    else if (this.options.returning === true) this.#removeOrReturn()
    else super.disturbMembers()
  }

  protected override fetch(): void {
    const asked = this.group.ids.filter((id) => this.group.replica(id).asked)
    if (asked.length > 0) return void this.group.snapshot(this.pick(asked))
    super.fetch()
  }

  protected override mayStayDown(): boolean {
    return this.options.mayEnd === true || this.#lostOneOfTwo()
  }

  /** Takes `c` out of the group, or, once no replica counts it any more, brings it back without data. */
  #removeOrReturn(): void {
    const group = this.group
    const leader = group.leader()
    if (leader === undefined || leader === 'c') return
    const rest = group.ids.filter((id) => id !== 'c')
    const isMember = (id: NodeId): boolean =>
      membersOf(group.replica(id).running.status().membership).includes('c')
    if (isMember(leader)) group.changeMembership(leader, { voters: rest })
    else if (
      rest.every((id) => group.replica(id).up && !isMember(id)) &&
      !membersOf(group.history.membershipAt(group.history.length) as Membership).includes('c')
    ) {
      forget(group, 'c')
      group.changeMembership(leader, { voters: group.ids })
    }
  }

  #wipe(): void {
    const { wiped } = this.options
    if (wiped === true || this.group.leader() === 'a') forget(this.group, 'c')
  }

  /** Whether there is no leader after a change to the voters `a` and `c`, committed or not, and `c` has lost its disk. */
  #lostOneOfTwo(): boolean {
    const group = this.group
    if (this.options.wiped === undefined || group.leader() !== undefined) return false
    const halves = group.ids
      .map((id) => group.replica(id).running.status().membership)
      .flatMap(({ voters, outgoing }) => [voters.join(), outgoing.join()])
    if (!halves.includes('a,c')) return false
    const { hardState } = group.replica('c').durable
    return hardState !== undefined && decode(hardStateCodec, hardState).hasLostState
  }
}
