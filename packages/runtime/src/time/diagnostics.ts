// Connects a host's stores with its diagnostics, which are not part of the public `Host`. Every layer that words a timeout
// needs them, so they are in the lowest one.
import type { Clock, GroupId, NodeId, Unsubscribe } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'

/** Why a store does not serve, as a `HealthReason`. */
interface StoppedStore {
  readonly code: 'NOT_OPEN'
  readonly group?: GroupId | undefined
  readonly message: string
}

type HealthCheck = () => StoppedStore | undefined

interface Diagnostics {
  readonly faults: { causes(peers: readonly NodeId[]): readonly string[] }
  readonly checks: Set<HealthCheck>
}

/** The clock identifies the host, whose wrappers and routers share it. */
function byClock(): WeakMap<Clock, Diagnostics> {
  return sharedState('host-diagnostics', () => new WeakMap())
}

/** Registers a host. The result returns the reasons of its health checks. */
export function registerDiagnostics(
  clock: Clock,
  faults: Diagnostics['faults'],
): () => readonly StoppedStore[] {
  const checks = new Set<HealthCheck>()
  byClock().set(clock, { faults, checks })
  return () => [...checks].flatMap((check) => check() ?? [])
}

/** Includes a check in the health of the host with this clock, until the returned function is called. */
export function addHealthCheck(clock: Clock, check: HealthCheck): Unsubscribe {
  const checks = byClock().get(clock)?.checks.add(check)
  return () => void checks?.delete(check)
}

function startWaits(): WeakMap<Clock, () => readonly string[]> {
  return sharedState('host-start-waits', () => new WeakMap())
}

/** Registers what the stores of the host with this clock are waiting for before they start. */
export function registerStartWaits(clock: Clock, waits: () => readonly string[]): void {
  startWaits().set(clock, waits)
}

/**
 * Appends for whom the stores of the host with this clock wait, and why it cannot reach its peers,
 * unless the message says so already.
 *
 * @param peers - the peers that matter; all if empty
 */
export function withPeerFaults(
  clock: Clock,
  message: string,
  peers: readonly NodeId[] = [],
): string {
  const causes = byClock().get(clock)?.faults.causes(peers) ?? []
  const waits = startWaits().get(clock)?.() ?? []
  return [message, ...[...waits, ...causes].filter((cause) => !message.includes(cause))].join('; ')
}

type QuotaCheck = () => string | undefined

function quotaChecks(): WeakMap<Clock, Set<QuotaCheck>> {
  return sharedState('host-quota-checks', () => new WeakMap())
}

/** Includes a store's quota in the health of the host with this clock, until the returned function is called. */
export function addQuotaCheck(clock: Clock, check: QuotaCheck): Unsubscribe {
  const checks = quotaChecks().get(clock) ?? new Set()
  quotaChecks().set(clock, checks.add(check))
  return () => void checks.delete(check)
}

/** Describes the first quota that is used up on the host with this clock. */
export function exceededQuota(clock: Clock): string | undefined {
  return [...(quotaChecks().get(clock) ?? [])].flatMap((check) => check() ?? [])[0]
}
