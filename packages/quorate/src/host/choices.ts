// The algorithms and storages that the command offers by name.
import type { ConsensusFactory, HostStorage, Random } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import type { SimulateOptions } from '@quorate/sim'
import { raft } from '@quorate/raft'
import { fsStorage } from '@quorate/storage-fs'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { memoryStorage } from '@quorate/storage-memory'
import { sqliteStorage } from '@quorate/storage-sqlite'
import type { StorageChoice } from './start-options.ts'

/** What an algorithm is made from. */
export interface ConsensusChoice {
  /**
   * Milliseconds without requests after which a shard hibernates; 0: never. The same at every host.
   */
  readonly hibernateAfterMs: number
}

/** The algorithms for `--consensus`. */
export const consensusChoices: Readonly<
  Record<string, (choice: ConsensusChoice) => ConsensusFactory>
> = {
  raft: ({ hibernateAfterMs }) => raft({ hibernateAfterMs }),
  paxos: ({ hibernateAfterMs }) => paxos({ hibernateAfterMs }),
}

/**
 * The options of a simulation for an algorithm: settings drawn from the seed, and its guarantees.
 */
export type Simulated = Pick<SimulateOptions, 'consensus' | 'promises'>

function simulatedRaft(random: Random): ConsensusFactory {
  const electionTimeoutMs = 150 + random.below(850)
  const heartbeatIntervalMs = Math.max(10, Math.floor(electionTimeoutMs / (3 + random.below(8))))
  const preVote = random.fraction() < 0.7
  return raft({
    electionTimeoutMs,
    heartbeatIntervalMs,
    preVote,
    checkQuorum: true,
    clockDriftMax: 0.1,
  })
}

function simulatedPaxos(random: Random): ConsensusFactory {
  const electionTimeoutMs = 150 + random.below(850)
  const heartbeatIntervalMs = Math.max(10, Math.floor(electionTimeoutMs / (3 + random.below(8))))
  const quorumReads = random.fraction() < 0.3
  return paxos({ electionTimeoutMs, heartbeatIntervalMs, quorumReads, clockDriftMax: 0.1 })
}

/** The algorithms for `sim`. */
export const simulatedConsensus: Readonly<Record<string, Simulated>> = {
  raft: { consensus: simulatedRaft },
  // A ballot names its leader, a round does not, and an entry is decided again in later rounds.
  paxos: { consensus: simulatedPaxos, promises: { leaderPerEpoch: false, epochsAgree: false } },
}

export const storageChoices: Readonly<Record<string, (choice: StorageChoice) => HostStorage>> = {
  fs: ({ directory, ...options }) => fsStorage(directory, options),
  sqlite: ({ directory }) => sqliteStorage(directory),
  memory: () => memoryStorage(),
}

/** The log on disk in a simulation: small segments, and random settings at each start. */
const simulatedFiles: SimulateOptions['storage'] = ({ fs, pace, random }) => {
  const newStore = (): Uint8Array => Uint8Array.from({ length: 16 }, () => random.below(256))
  const options = {
    segmentBytes: 16_384 + 4_096 * random.below(13),
    ringBytes: 1_048_576,
    lowWaterBytes: 0,
    ballastBytes: random.below(2) * 16_384,
    scrubBytesPerSecond: random.below(2) * 65_536,
    markerIdleMs: random.below(100),
  }
  return fsStorageOn({ fs, pace, newStore }, '/data', options)
}

/** The storages for `sim`: a log of the simulator's own, or the one on disk on simulated files. */
export const simulatedStorage: Readonly<Record<string, Pick<SimulateOptions, 'storage'>>> = {
  memory: {},
  fs: { storage: simulatedFiles },
}

/**
 * Picks by name.
 *
 * @throws QuorateError `INVALID_OPTIONS` where there is none of that name
 */
export function choose<T>(choices: Readonly<Record<string, T>>, name: string, option: string): T {
  const choice = Object.hasOwn(choices, name) ? choices[name] : undefined
  if (choice !== undefined) return choice
  throw new QuorateError(
    'INVALID_OPTIONS',
    `${option} ${JSON.stringify(name)} is unknown; possible values are ${Object.keys(choices).join(', ')}`,
  )
}
