// The simulator's random faults for Paxos, with idle periods and replaced disks.
import type { ConsensusFactory, MembershipTarget, NodeId, ReadMode } from '@quorate/core'
import type { CoreCluster } from '@quorate/sim'
import type { ChaosSettings } from '@quorate/test-support/sim/chaos'
import { Chaos, tight, withoutOne } from '@quorate/test-support/sim/chaos'
import type { PaxosMessage, PaxosOptions } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import type { PaxosState } from '../../src/state/state.ts'
import { loseDisk } from '../support/lost-disk.ts'

export interface ChaosOptions extends ChaosSettings {
  readonly paxos?: PaxosOptions
  readonly consensus?: ConsensusFactory<PaxosMessage>
  /** Whether there are times in which no client asks for anything. */
  readonly idle?: boolean
  /** Whether disks are replaced by empty ones, each only while all others have their past. */
  readonly wipes?: boolean
}

const wiped = { wipes: true, commitQuorum: withoutOne }

/** The shapes of groups that go through chaos. */
export const chaosGroups: Readonly<Record<string, Omit<ChaosOptions, 'seed' | 'steps'>>> = {
  'three voters': {},
  'leaderless quorum reads': { paxos: { quorumReads: true } },
  'five voters': { members: { voters: ['a', 'b', 'c', 'd', 'e'] } },
  'two voters that lose their disks': { members: { voters: ['a', 'b'] }, ...wiped },
  'three voters that lose their disks': wiped,
  'membership changes and lost disks': { changes: true, ...wiped },
  'membership changes': { changes: true },
  'small size limits': { limits: tight },
  'small size limits and membership changes': { limits: tight, changes: true },
  'hibernation when idle': { paxos: { hibernateAfterMs: 300 }, idle: true },
  'hibernation and membership changes': {
    paxos: { hibernateAfterMs: 300 },
    idle: true,
    changes: true,
  },
  'priorities and leadership transfer': {
    consensus: mixed({}, { a: { priority: 1 }, b: { priority: 3 }, c: { priority: 0 } }),
  },
  'five voters, an accept quorum of two and a prepare quorum of four': {
    members: { voters: ['a', 'b', 'c', 'd', 'e'] },
    paxos: { quorums: { prepare: 4, accept: 2 } },
    commitQuorum: () => 2,
  },
}

/** Paxos with other options at some members. */
export function mixed(
  options: PaxosOptions,
  own: Readonly<Record<NodeId, PaxosOptions>>,
): ConsensusFactory<PaxosMessage> {
  return {
    ...paxos(options),
    create: (init) => paxos({ ...options, ...own[init.id] }).create(init),
  }
}

/** Runs one group through its faults and back; throws where a promise is broken. */
export function chaos(options: ChaosOptions): CoreCluster<PaxosMessage> {
  return new PaxosChaos(options.consensus ?? paxos(options.paxos), options).run()
}

class PaxosChaos extends Chaos<PaxosMessage, ChaosOptions> {
  protected override readonly electionMsMax = 15_000

  protected override act(): void {
    super.act()
    if (this.options.idle === true && this.random.below(60) === 0) this.#rest()
  }

  protected override mode(): ReadMode {
    const which = this.random.below(5)
    if (which < 2) return 'lease'
    return which === 2 ? 'local' : which === 3 ? { maxStalenessMs: 500 } : 'quorum'
  }

  protected override roles(ids: readonly NodeId[]): MembershipTarget {
    const learners = ids.filter(() => this.random.below(4) === 0)
    const voters = ids.filter((each) => !learners.includes(each))
    return { voters, learners }
  }

  protected override crashOrRestart(id: NodeId): void {
    if (this.options.wipes === true && this.random.below(2) === 0 && this.#isSpare(id)) {
      this.#replaceDisk(id)
    } else super.crashOrRestart(id)
  }

  /** Leaves the group to itself for long enough to fall asleep, with what links and hosts there are. */
  #rest(): void {
    for (let n = 20 + this.random.below(80); n > 0; n--) {
      this.group.advance(20)
      this.group.stabilize()
    }
  }

  /** Whether another voter is there, and all others have their past, durably. */
  #isSpare(id: NodeId): boolean {
    const { history, ids } = this.group
    const voters = history.membershipAt(history.length)?.voters ?? []
    if (voters.every((voter) => voter === id)) return false
    return ids.every((other) => {
      const { core, pending } = this.group.replica(other)
      if (other === id) return true
      if (core === undefined || pending.length > 0) return false
      return !(Reflect.get(core, 'r') as PaxosState).hasLostState
    })
  }

  /** An empty disk takes the place of another; hosts notice that one of them started again. */
  #replaceDisk(id: NodeId): void {
    loseDisk(this.group, id)
    for (const other of this.group.ids) {
      if (other === id) continue
      this.group.step(other, { type: 'peerReachable', peer: id })
      this.group.step(id, { type: 'peerReachable', peer: other })
    }
  }
}
