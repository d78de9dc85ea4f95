// What a lab is made of: the choices that the page offers, their bounds, and one check for both the
// page and an address that was typed by hand.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'

/** The algorithms that a store can be built on: Raft, Multi-Paxos, and single-decree Paxos for each entry. */
export const ALGORITHMS = ['raft', 'paxos', 'synod'] as const
/** An algorithm by name. */
export type Algorithm = (typeof ALGORITHMS)[number]

/** How the clients of a lab read. `local` reads may be stale, and the checker shows it. */
export const READS = ['linearizable', 'local'] as const
/** A kind of read. */
export type Reads = (typeof READS)[number]

/** The values of each setting that is a choice. */
export const CHOICES = {
  consensus: ALGORITHMS,
  storage: ['memory', 'disk'],
  partitioner: ['hash', 'ranges'],
  reads: READS,
} as const
export type ChoiceSetting = keyof typeof CHOICES

/** Everything that decides a run, except what is done to it. */
export interface LabSettings {
  /** Decides delays, elections and the clients' choices: an integer from 0 to 2^32 − 1. */
  readonly seed: number
  readonly consensus: Algorithm
  /** Default `memory`. */
  readonly storage: (typeof CHOICES.storage)[number]
  /** Whether a shard is a range of hashes or of keys. Default `hash`. */
  readonly partitioner: (typeof CHOICES.partitioner)[number]
  /** How many hosts the store is founded with. */
  readonly hosts: number
  readonly shards: number
  /** How many hosts hold each shard. */
  readonly replicas: number
  /** How many clients read and write all the time. Default 4. */
  readonly clients: number
  /** Default `linearizable`. */
  readonly reads: Reads
  /** Whether the store moves its shards itself, as it does in production. Default `true`. */
  readonly managed: boolean
}

/** What may be left out. */
export type LabOptions = Pick<LabSettings, 'seed' | 'consensus' | 'hosts' | 'shards' | 'replicas'> &
  Partial<LabSettings>

/** The first scene. */
export const DEFAULTS: LabSettings = {
  seed: 1,
  consensus: 'raft',
  storage: 'memory',
  partitioner: 'hash',
  hosts: 5,
  shards: 8,
  replicas: 3,
  clients: 4,
  reads: 'linearizable',
  managed: true,
}

/** The names of all hosts that there can be; those after the founders may join. */
export const HOST_NAMES: readonly NodeId[] = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i']

/** The least and the most of each number. */
export const BOUNDS = {
  seed: [0, 2 ** 32 - 1],
  hosts: [1, 7],
  shards: [1, 64],
  replicas: [1, 7],
  clients: [0, 16],
} as const satisfies Partial<Record<keyof LabSettings, readonly [number, number]>>

export type NumberSetting = keyof typeof BOUNDS

/**
 * Completes and checks settings.
 *
 * @throws QuorateError `INVALID_OPTIONS`: the message names the setting and what it may be
 */
export function settingsOf(options: LabOptions): LabSettings {
  const settings = { ...DEFAULTS, ...options }
  for (const [name, [least, most]] of Object.entries(BOUNDS)) {
    const value = settings[name as NumberSetting]
    if (Number.isInteger(value) && value >= least && value <= most) continue
    throw invalid(
      `${name} is ${String(value)}; it has to be a whole number from ${least} to ${most}`,
    )
  }
  for (const [name, values] of Object.entries<readonly string[]>(CHOICES)) {
    const value = settings[name as ChoiceSetting]
    if (!values.includes(value))
      throw invalid(`${name} is ${value}; it has to be ${values.join(' or ')}`)
  }
  const { managed, replicas, hosts } = settings
  if (typeof managed !== 'boolean') throw invalid('managed has to be true or false')
  if (replicas > hosts)
    throw invalid(`replicas is ${replicas}, with ${hosts} hosts; a host holds a shard once at most`)
  return settings
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', message)
}
