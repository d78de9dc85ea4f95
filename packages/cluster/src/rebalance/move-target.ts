// The voters that a move gives its group. They are those of the plan, unless the group lacks voters that the map names:
// an operator may have made its last replica the whole group.
import type { NodeId } from '@quorate/core'

/** A move and the group that it changes. */
export interface MovingGroup {
  /** The voters that the map names. */
  readonly named: readonly NodeId[]
  /** The voters that the move was planned with. */
  readonly to: readonly NodeId[]
  /** The voters of the group itself. */
  readonly voters: readonly NodeId[]
}

/** Whether a new host of a move is a voter. A cancellation would make it drop its replica, perhaps the only one. */
export function hasPromoted({ named, to, voters }: MovingGroup): boolean {
  return to.some((id) => voters.includes(id) && !named.includes(id))
}

/**
 * The voters to give the group: those of the plan, except lost hosts that do not vote yet and would block the move. The
 * completed move still lists those hosts in the map, so the next repair replaces them.
 *
 * There are two exceptions. While the move can be cancelled, a lost host that it adds to the map stays in the result, so
 * that the mover sees the loss and cancels. A plan that keeps none of the group's voters is returned unchanged.
 */
export function targetOf(group: MovingGroup, isLost: (id: NodeId) => boolean): readonly NodeId[] {
  const { named, to, voters } = group
  if (!to.some((id) => voters.includes(id))) return to
  const isFinal = hasPromoted(group)
  return to.filter((id) => voters.includes(id) || !isLost(id) || !(isFinal || named.includes(id)))
}
