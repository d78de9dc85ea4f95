// What a user may set, checked once: quorums that do not meet and timings that cannot work are
// refused when the factory or a replica is made, and not discovered in an outage.
import { QuorateError, rejectUnknownOptions } from '@quorate/core'

/** How many voters decide; see {@link PaxosOptions.quorums}. */
export interface PaxosQuorums {
  /** How many must promise before a proposer leads. */
  readonly prepare: number
  /** How many must accept an entry before it is decided. */
  readonly accept: number
}

/** Options of {@link paxos}. All members of a group must agree on those marked "group". */
export interface PaxosOptions {
  /**
   * How long a follower waits for its leader before it looks for another, and how long a promise to
   * a leader's lease lasts, in milliseconds. Group. Default 1,000.
   */
  readonly electionTimeoutMs?: number | undefined
  /**
   * How often a leader sends heartbeats, in milliseconds; at most a third of the election timeout.
   * Default 100.
   */
  readonly heartbeatIntervalMs?: number | undefined
  /**
   * By which share of the time that passes two members' clocks may differ, 0 to 0.5. A lease lasts
   * shorter by as much. Group. Default 0.1.
   */
  readonly clockDriftMax?: number | undefined
  /**
   * The leadership priority of this replica, 0 to 100. Leadership moves to a voter of higher
   * priority once its log is complete; 0 prepares only after five election timeouts without a leader,
   * and then without that wait until it follows another. Default 1.
   */
  readonly priority?: number | undefined
  /**
   * How many voters promise and how many accept (Howard, Flexible Paxos, 2016): any two such sets
   * must meet, `prepare + accept > voters`. A group with an unsuitable number of voters is refused,
   * and so is a change to one. If one of them needs all of three or more voters, or one of two
   * accepts alone, one lost disk can stop the group for good. Keep them for the life of a group: a
   * change is not detected, and can lose decided entries. Group. Default a majority each.
   */
  readonly quorums?: PaxosQuorums | undefined
  /**
   * Whether a follower's `quorum` reads ask a quorum of voters for the ends of their logs instead
   * of the leader (Charapko, Paxos Quorum Reads, 2019). They then need no leader. Default `false`.
   */
  readonly quorumReads?: boolean | undefined
  /**
   * Stop heartbeats after this many milliseconds without requests; 0: never. The driver must then
   * report `peerUnreachable`: that, or a proposal or read at any follower, wakes a group whose
   * leader is down. Group. Default 10,000.
   */
  readonly hibernateAfterMs?: number | undefined
  /**
   * A new voter is admitted when it lacks at most this many entries of the leader's log, as that was at most
   * three election timeouts ago. Default 1,024.
   */
  readonly promoteLagEntries?: number | undefined
  /** A read that could not be confirmed for so many milliseconds is rejected with `NO_QUORUM`. Default 10,000. */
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
  return { ...options, quorums: checkedQuorums(options.quorums) }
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
