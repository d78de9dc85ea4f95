// Which replicas have changed their hosts, from the members that leaders report.
import type { GroupId, NodeId } from '@quorate/core'

/** A replica counts as new for this long. */
const NEW_MS = 10_000

interface Known {
  readonly version: number
  readonly voters: readonly NodeId[]
  readonly arrived: readonly NodeId[]
  readonly atMs: number
}

/** The last change of each group. */
export class Moves {
  readonly #known = new Map<GroupId, Known>()

  /** Takes the voters of a group; returns their change in words, if there is one. */
  note(
    group: GroupId,
    version: number,
    voters: readonly NodeId[],
    atMs: number,
  ): string | undefined {
    const before = this.#known.get(group)
    if (before === undefined)
      return void this.#known.set(group, { version, voters, arrived: [], atMs })
    if (version <= before.version) return undefined
    const arrived = voters.filter((host) => !before.voters.includes(host))
    const left = before.voters.filter((host) => !voters.includes(host))
    this.#known.set(group, {
      ...before,
      version,
      voters,
      ...(arrived.length > 0 && { arrived, atMs }),
    })
    const [from, to] = [left.join(', '), arrived.join(', ')]
    if (from === '') return to === '' ? undefined : `gets a replica on ${to}`
    return to === '' ? `leaves ${from}` : `moves from ${from} to ${to}`
  }

  /** The hosts that have got a replica of a group lately. */
  arrived(group: GroupId, nowMs: number): readonly NodeId[] {
    const { arrived = [], atMs = 0 } = this.#known.get(group) ?? {}
    return nowMs < atMs + NEW_MS ? arrived : []
  }
}
