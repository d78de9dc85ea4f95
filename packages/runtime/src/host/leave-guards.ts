// Services on a host, such as topics and blobs, keep data that the key-value store cannot move.
// They register here, so that the store can refuse to remove a host that they still need.
import type { NodeId, Unsubscribe } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import type { Host } from '../api/host.ts'

/** Resolves with why a host must not leave the cluster and what to do, or `undefined` if it may leave. */
export type LeaveGuard = (leaving: NodeId) => Promise<string | undefined>

const guards = sharedState('runtime/leave-guards', () => new WeakMap<Host, Set<LeaveGuard>>())

/**
 * Registers a guard that is consulted before any host leaves the cluster.
 *
 * @returns A function that unregisters the guard.
 */
export function guardLeave(host: Host, guard: LeaveGuard): Unsubscribe {
  const registered = guards.get(host) ?? new Set()
  guards.set(host, registered.add(guard))
  return () => void registered.delete(guard)
}

/** The objections of the guards on `host` to the removal of `leaving`. Rejects if a guard does. */
export async function leaveObjections(host: Host, leaving: NodeId): Promise<string[]> {
  const results = await Promise.all([...(guards.get(host) ?? [])].map((guard) => guard(leaving)))
  return results.filter((objection) => objection !== undefined)
}
