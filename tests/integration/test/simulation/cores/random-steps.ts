// What the random runs of a group of cores have in common.
import type { NodeId, Random } from '@quorate/core'
import type { CoreCluster } from '@quorate/sim'

/** So small that entries leave memory at once, and are read from the log for peers and for the state machine. */
export const tinyLimits = {
  messageBytesMax: 8,
  inflightMessagesMax: 2,
  applyBytesMax: 8,
  logWindowBytesMax: 64,
}

/** The replicas whose disks complete nothing of a kind. */
export interface Stalls {
  readonly writes: ReadonlySet<NodeId>
  /** Neither taken nor fetched. Default: none. */
  readonly snapshots?: ReadonlySet<NodeId>
}

/** The seeds that `NAME_SEED` and `NAME_SEEDS` ask for: one, or so many from it on. */
export function seedsOf(name: string, byDefault: number): number[] {
  const [first, count] = [process.env[`${name}_SEED`], process.env[`${name}_SEEDS`]]
  const length = Number(count ?? (first === undefined ? byDefault : 1))
  return Array.from({ length }, (_, offset) => Number(first ?? process.env.SOAK_SEED ?? 1) + offset)
}

export function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)] as T
}

/** The replicas that are up. */
export function upIn(group: CoreCluster<unknown>): NodeId[] {
  return group.ids.filter((id) => group.replica(id).up)
}

/** Completes one write, message or snapshot; returns whether there was one. */
export function stepAtRandom(group: CoreCluster<unknown>, random: Random, stalls: Stalls): boolean {
  const up = upIn(group)
  const writer = up.find((id) => !stalls.writes.has(id) && group.replica(id).pending.length > 0)
  const working = up.filter((id) => stalls.snapshots?.has(id) !== true)
  const asked = working.find((id) => group.replica(id).asked)
  const wishing = working.find((id) => group.replica(id).wish !== undefined)
  const [flight] = group.messages
  if (writer !== undefined && (flight === undefined || random.below(2) === 0)) {
    group.persist(writer, 1)
  } else if (flight !== undefined) group.deliver(flight)
  else if (asked !== undefined) group.snapshot(asked)
  else if (wishing !== undefined) group.fetchSnapshot(wishing)
  else return false
  return true
}
