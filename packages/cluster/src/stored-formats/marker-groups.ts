// Reads the host state of release 0.1.0, which kept it in the names of marker groups. The test `upgrade/stored-data` opens
// data of that release.
import type { GroupId } from '@quorate/core'

/** The state that the marker groups of a store encode. */
export interface MarkedState {
  /** Whether the host had lost its data, and had not caught up yet. */
  readonly isRejoining: boolean
  /** As in the host record; `undefined` if the host has never had all of its shards. */
  readonly heldShards: number | undefined
}

/** Returns `undefined` if the store `name` has no marker groups. */
export function readMarkerGroups(
  name: string,
  groups: readonly GroupId[],
): MarkedState | undefined {
  const pattern = new RegExp(`^${name}-(left|lost|bare|whole|w\\d+)-[0-9a-f]{8}$`)
  const marks = groups.flatMap((group) => pattern.exec(group)?.[1] ?? [])
  if (marks.length === 0) return undefined
  const counts = marks.filter((mark) => /^w\d/.test(mark)).map((mark) => Number(mark.slice(1)))
  return {
    isRejoining: marks.includes('lost') || marks.includes('bare'),
    heldShards: marks.includes('whole') ? Math.max(0, ...counts) : undefined,
  }
}
