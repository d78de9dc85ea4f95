// How many initial members must be empty before they create a store (ADR 53) or a group (ADR 103).
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'

/** How long an empty host waits for all initial members before a majority is enough. */
export const BOOTSTRAP_GRACE_MS = 2_000
/** An ordinary first start must not log a warning. */
export const BOOTSTRAP_WARN_MS = 5_000

/** What an empty host has learned about the initial members. The lists include that host. */
export interface Census {
  readonly self: NodeId
  readonly members: readonly NodeId[]
  /** The hosts that have no data. */
  readonly empty: readonly NodeId[]
  /** Those of the empty hosts for which nothing suggests that they have lost or missed data. */
  readonly unused: readonly NodeId[]
  /** Whether running peers have had time to connect and respond. */
  readonly hasWaited: boolean
  readonly bootstrapQuorum: 'majority' | 'all' | undefined
}

/**
 * The quorum that allows a bootstrap, if there is one. Earlier disks do not matter if every member is empty. Otherwise
 * an absent member may hold what they wrote.
 */
export function reachedQuorum(census: Census): 'all' | 'majority' | undefined {
  const { self, members, empty, unused } = census
  if (members.every((id) => empty.includes(id))) return 'all'
  if (!census.hasWaited || census.bootstrapQuorum === 'all') return undefined
  const isMajority = members.filter((id) => unused.includes(id)).length * 2 > members.length
  return isMajority && unused.includes(self) ? 'majority' : undefined
}

/** @throws QuorateError `INVALID_OPTIONS` */
export function checkBootstrapQuorum(value: unknown = 'majority'): void {
  if (value === 'majority' || value === 'all') return
  const message = `bootstrapQuorum must be "majority" or "all", got ${String(value)}`
  throw new QuorateError('INVALID_OPTIONS', message)
}
