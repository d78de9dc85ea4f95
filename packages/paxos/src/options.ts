// The options of Paxos and their validation. Invalid timings and quorums are rejected when the
// factory or a replica is created, so that they are not discovered during an outage.
import { QuorateError } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'

/**
 * The quorum sizes of the two phases; see {@link PaxosOptions.quorums}.
 *
 * @example
 * ```ts
 * import { paxos } from '@quorate/paxos'
 *
 * // Of five voters, four elect a leader and two commit a write.
 * const consensus = paxos({ quorums: { prepare: 4, accept: 2 } })
 * ```
 */
export interface PaxosQuorums {
  /** The number of voters that must promise before a proposer leads, from 1 to 31. */
  readonly prepare: number
  /** The number of voters that must accept an entry to decide it, from 1 to 31. */
  readonly accept: number
}

/**
 * Options of {@link paxos}.
 *
 * @example
 * ```ts
 * import { paxos, type PaxosOptions } from '@quorate/paxos'
 *
 * const acrossRegions: PaxosOptions = {
 *   electionTimeoutMs: 3_000,
 *   heartbeatIntervalMs: 300,
 * }
 * const consensus = paxos(acrossRegions)
 * ```
 */
export interface PaxosOptions {
  /**
   * How long a follower waits for its leader before it starts an election, in milliseconds.
   *
   * A voter's lease grant lasts equally long. Must be the same on all members.
   *
   * @defaultValue 1,000
   */
  readonly electionTimeoutMs?: number | undefined
  /**
   * The interval between a leader's heartbeats, in milliseconds.
   *
   * Must be at most a third of `electionTimeoutMs`.
   *
   * @defaultValue 100
   */
  readonly heartbeatIntervalMs?: number | undefined
  /**
   * The maximum difference between two members' clock rates, as a fraction from 0 to 0.5.
   *
   * Leader leases are shortened by this fraction. Must be the same on all members.
   *
   * @defaultValue 0.1
   */
  readonly clockDriftMax?: number | undefined
  /**
   * The leadership priority of this replica, from 0 to 100.
   *
   * Leadership moves to a voter of higher priority once that voter has caught up. A voter of
   * priority 0 campaigns only after five election timeouts without a leader, and does not wait
   * again until it has followed another leader.
   *
   * @defaultValue 1
   */
  readonly priority?: number | undefined
  /**
   * The quorum sizes for elections and for writes (Howard, Flexible Paxos, 2016).
   *
   * `prepare + accept` must exceed the number of voters, and neither size may exceed it. A group or
   * a membership change that breaks this rule is rejected.
   *
   * **Use the same sizes on all members, and never change them.** A change is not detected, and can
   * lose decided entries. One lost disk can stop the group permanently if a quorum needs all of
   * three or more voters, or if one of two voters accepts alone.
   *
   * @defaultValue a majority for both
   */
  readonly quorums?: PaxosQuorums | undefined
  /**
   * Whether a follower's `quorum` reads contact a quorum of voters instead of the leader.
   *
   * Such a read needs no leader if the follower knows the voters' logs to be decided (Charapko,
   * Paxos Quorum Reads, 2019).
   *
   * @defaultValue `false`
   */
  readonly quorumReads?: boolean | undefined
  /**
   * The idle time after which a group stops its heartbeats, in milliseconds; 0 disables
   * hibernation.
   *
   * The default applies only to a driver that sets `reportsLostPeers`, as a host does. A custom driver
   * that sets this option must report `peerUnreachable`. Must be equal on all members.
   *
   * @defaultValue 10,000
   */
  readonly hibernateAfterMs?: number | undefined
  /**
   * The maximum number of entries that a new voter may lack when it is admitted.
   *
   * The lag is measured against the leader's log of at most three election timeouts ago.
   *
   * @defaultValue 1,024
   */
  readonly promoteLagEntries?: number | undefined
  /**
   * How long a read waits for confirmation before it fails with `NO_QUORUM`, in milliseconds.
   *
   * @defaultValue 10,000
   */
  readonly readTimeoutMs?: number | undefined
}

/** The options with every default in its place. */
export interface ResolvedOptions {
  readonly electionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  readonly clockDriftMax: number
  readonly priority: number
  readonly quorums: PaxosQuorums | undefined
  readonly quorumReads: boolean
  readonly hibernateAfterMs: number
  /** Set if `hibernateAfterMs` was given, which has always obliged a driver to report lost peers. */
  readonly reportsLostPeers?: true | undefined
  readonly promoteLagEntries: number
  readonly readTimeoutMs: number
  /**
   * Whether a replica asks its peers before it prepares. Always, except in explorations of the
   * phases of Paxos.
   */
  readonly asks: boolean
}

const DEFAULTS: Omit<ResolvedOptions, 'asks'> = {
  electionTimeoutMs: 1_000,
  heartbeatIntervalMs: 100,
  clockDriftMax: 0.1,
  priority: 1,
  quorums: undefined,
  quorumReads: false,
  hibernateAfterMs: 10_000,
  promoteLagEntries: 1_024,
  readTimeoutMs: 10_000,
}

/**
 * The options with defaults.
 *
 * @throws QuorateError `INVALID_OPTIONS` where one is unknown or out of its range
 */
export function resolveOptions(given: PaxosOptions): ResolvedOptions {
  rejectUnknownOptions(given, Object.keys(DEFAULTS), 'paxos')
  const set = Object.entries(given).filter(([, value]) => value !== undefined)
  const options: ResolvedOptions = { ...DEFAULTS, ...Object.fromEntries(set), asks: true }
  checkNumbers(options)
  if (typeof options.quorumReads !== 'boolean') throw invalid('quorumReads must be true or false')
  const reportsLostPeers = (given.hibernateAfterMs ?? 0) > 0 || undefined
  return { ...options, reportsLostPeers, quorums: checkedQuorums(options.quorums) }
}

function checkNumbers(options: ResolvedOptions): void {
  const whole = (name: keyof ResolvedOptions, least: number, most: number): void => {
    const value = options[name]
    if (isWithin(value, least, most)) return
    throw invalid(
      `${name} must be an integer from ${least} to ${most}, got ${JSON.stringify(value)}`,
    )
  }
  whole('electionTimeoutMs', 3, 3_600_000)
  whole('heartbeatIntervalMs', 1, Math.floor(options.electionTimeoutMs / 3))
  whole('priority', 0, 100)
  whole('hibernateAfterMs', 0, 86_400_000)
  whole('promoteLagEntries', 0, Number.MAX_SAFE_INTEGER)
  whole('readTimeoutMs', 1, 86_400_000)
  const drift = options.clockDriftMax
  if (typeof drift !== 'number' || !(drift >= 0 && drift <= 0.5)) {
    throw invalid(`clockDriftMax must be a number from 0 to 0.5, got ${String(drift)}`)
  }
}

/** A copy: the caller may change its object while groups run. */
function checkedQuorums(quorums: PaxosQuorums | undefined): PaxosQuorums | undefined {
  if (quorums === undefined) return undefined
  // Options from JSON may be null.
  const copy = { ...quorums }
  const inRange = isWithin(copy.prepare, 1, 31) && isWithin(copy.accept, 1, 31)
  if (inRange && Object.keys(copy).length === 2) return copy
  throw invalid('quorums must be { prepare, accept }, two integers from 1 to 31')
}

function isWithin(value: unknown, least: number, most: number): boolean {
  return Number.isInteger(value) && (value as number) >= least && (value as number) <= most
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', message)
}
