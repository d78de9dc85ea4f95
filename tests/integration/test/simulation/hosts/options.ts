// The options of the algorithms that the other sweeps leave at their defaults, drawn in combination.
import type { ConsensusFactory, Random } from '@quorate/core'
import { majority } from '@quorate/core'
import type { PaxosOptions } from '@quorate/paxos'
import { paxos } from '@quorate/paxos'
import type { RaftOptions } from '@quorate/raft'
import { raft } from '@quorate/raft'
import type { SimulateOptions } from '@quorate/sim'
import type { AlgorithmName } from './sweep.ts'
import { settingsOf } from './sweep.ts'

const shared = {
  hibernateAfterMs: [0, 100],
  promoteLagEntries: [0, 1_024],
  priorities: ['equal', 'by host', 'new at each start'],
} as const

/** The values that are drawn for each run. */
export const drawnOptions = {
  raft: { ...shared, preVote: [true, false], checkQuorum: [true, false] },
  paxos: { ...shared, quorumReads: [true, false] },
} as const

/** The values of one run. */
export type Drawn = Readonly<Record<string, string | number | boolean>>

/** Options that change what the simulator has to check, so that each has a sweep of its own. */
export interface Shape {
  readonly algorithm: AlgorithmName
  readonly name: string
  readonly options?: RaftOptions & PaxosOptions
  readonly commitQuorum?: (voters: number) => number
  readonly simulate?: Partial<SimulateOptions>
}

const zones = { h1: 'x', h2: 'x', h3: 'x', h4: 'y', h5: 'z', h6: 'y' }
const raftShapes: readonly Omit<Shape, 'algorithm'>[] = [
  { name: 'majorities' },
  {
    name: 'commit slack',
    options: { commitSlack: 1 },
    commitQuorum: (voters) => Math.max(1, majority(voters) - 1),
    simulate: { permanentFailure: false },
  },
  { name: 'two zones', options: { zones, commitZones: 2 }, simulate: { permanentFailure: false } },
]

export const shapes: readonly Shape[] = [
  ...raftShapes.flatMap((shape): Shape[] => [
    { ...shape, algorithm: 'raft' },
    {
      ...shape,
      algorithm: 'raft',
      name: `${shape.name} with witnesses`,
      // Entries that only a leader and witnesses have wait for that leader.
      simulate: { witnesses: true, permanentFailure: false },
    },
  ]),
  { algorithm: 'paxos', name: 'majorities' },
  ...[
    { prepare: 4, accept: 2 },
    { prepare: 2, accept: 4 },
  ].map((quorums): Shape => ({
    algorithm: 'paxos',
    name: `${quorums.prepare} promise and ${quorums.accept} accept`,
    options: { quorums },
    commitQuorum: () => quorums.accept,
    simulate: { members: 5, permanentFailure: false },
  })),
]

/** How the runs of a shape are simulated. `onDrawn` gets the values of each run. */
export function settingsOfShape(
  shape: Shape,
  onDrawn: (drawn: Drawn) => void = () => {},
): Omit<SimulateOptions, 'seed'> {
  const settings = settingsOf(shape.algorithm)
  return {
    ...settings,
    promises: { ...settings.promises, commitQuorum: shape.commitQuorum ?? majority },
    // With all kinds of fault a group too seldom has a leader that could begin a change.
    faults: ['membership', 'transfer', 'snapshot', 'crash', 'partition', 'pause', 'slow-disk'],
    clients: 2,
    groups: 1,
    ...shape.simulate,
    consensus(random) {
      const drawn: Drawn = Object.fromEntries(
        Object.entries<readonly Drawn[string][]>(drawnOptions[shape.algorithm]).map(
          ([name, values]) => [
            name,
            values[random.fork(name).below(values.length)] as Drawn[string],
          ],
        ),
      )
      onDrawn(drawn)
      return consensusOf(shape, drawn, random)
    },
  }
}

function consensusOf(shape: Shape, drawn: Drawn, random: Random): ConsensusFactory {
  const { priorities, ...rest } = drawn
  const electionTimeoutMs = 150 + random.below(450)
  const heartbeatIntervalMs = Math.floor(electionTimeoutMs / (3 + random.below(8)))
  const options = { electionTimeoutMs, heartbeatIntervalMs, ...shape.options, ...rest }
  const make: (options: object) => ConsensusFactory = shape.algorithm === 'raft' ? raft : paxos
  return {
    ...make(options),
    create(init) {
      const source = priorities === 'by host' ? random.fork(init.id) : random
      const priority = priorities === 'equal' ? 1 : source.below(4)
      return make({ ...options, priority }).create(init)
    },
  }
}
