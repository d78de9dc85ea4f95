// Each specification with its invariants and the driver of its cores.
import { defined } from '@quorate/core'
import type { Trace } from './itf.ts'
import { PaxosDriver } from './paxos/driver.ts'
import type { Simulation } from './quint.ts'
import { RaftDriver } from './raft/driver.ts'
import type { Driver } from './replay.ts'
import { replay } from './replay.ts'

/** The specification of one algorithm. */
export interface Specification extends Pick<Simulation, 'algorithm' | 'invariants'> {
  /** Replays traces of it, and returns the marks of the branches that the cores reached. */
  readonly replay: (traces: readonly Trace<unknown, unknown>[]) => ReadonlySet<string>
}

export const specifications: readonly Specification[] = [
  {
    algorithm: 'raft',
    invariants: [
      'electionSafety',
      'stateMachineSafety',
      'leaderCompleteness',
      'logMatching',
      'amnesiacsAbstain',
      'votersKnowMembers',
    ],
    replay: replayWith(RaftDriver),
  },
  {
    algorithm: 'paxos',
    invariants: [
      'agreement',
      'leaderCompleteness',
      'acceptsOnlyPromised',
      'stopSignIsLast',
      'lostVotesAreCovered',
    ],
    replay: replayWith(PaxosDriver),
  },
]

function replayWith<E, R extends { readonly id: number }>(
  Cores: new (founder: R, marks: Set<string>) => Driver<E, R>,
): Specification['replay'] {
  return (traces) => {
    const marks = new Set<string>()
    for (const trace of traces as readonly Trace<E, R>[]) {
      replay(trace, new Cores(defined(trace.steps[0], 'a trace has steps').replica, marks))
    }
    return marks
  }
}
