// Sticky assignment of partitions to the members of a consumer group. Carrying out a part of the result does not change
// the result, so partition leaders that see different stages of a rebalance still agree.

/**
 * The member that should own each partition. Shares differ by at most one, and as few partitions as possible move.
 *
 * @param owned - the partitions that each member owns now, in ascending order
 */
export function assignPartitions(
  partitions: number,
  owned: ReadonlyMap<string, readonly number[]>,
): readonly (string | undefined)[] {
  const share = Math.floor(partitions / owned.size)
  const members = [...owned.keys()].toSorted().map((id) => ({
    id,
    current: (owned.get(id) ?? []).filter((partition) => partition < partitions),
    missing: share,
  }))
  const larger = members
    .toSorted((a, b) => Number(b.current.length > share) - Number(a.current.length > share))
    .slice(0, partitions % members.length)
  for (const member of larger) member.missing++

  const owners = Array.from<string | undefined>({ length: partitions })
  const offer = (member: (typeof members)[number], candidates: Iterable<number>): void => {
    for (const partition of candidates) {
      if (member.missing === 0) return
      if (owners[partition] !== undefined) continue
      owners[partition] = member.id
      member.missing--
    }
  }
  for (const [rank, member] of members.entries()) {
    // A member gives up its round-robin share last. All leaders must break the tie in the same way.
    offer(
      member,
      member.current.filter((partition) => partition % members.length === rank),
    )
    offer(member, member.current)
  }
  for (const member of members) offer(member, owners.keys())
  return owners
}
