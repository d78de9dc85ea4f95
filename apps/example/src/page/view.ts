// The types, host colours and derived facts that several components of the page need.
import type { Picture, PlacedLink } from '../picture.ts'
import type { GroupState } from '../survey.ts'

/** Posts an action, shows `progress` meanwhile, and resolves with whether it succeeded. */
export type Act = (path: string, progress: string) => Promise<boolean>

/** The link whose way is shown, and how to change it. */
export interface Pointer {
  link: PlacedLink | undefined
  select: (name: string) => void
  hover: (name: string | undefined) => void
}

/** The theme's host colours without red and grey, which mean "down" here. */
const COLOURS = 7

/** A style that sets `--host` to the colour of a host. */
export function colourOf(id: string | undefined): Record<string, string> {
  if (id === undefined) return { '--host': 'var(--line)' }
  return { '--host': `var(--h${(parseInt(id, 36) - 10) % COLOURS})` }
}

export function leaderOf({ roles, hasQuorum }: GroupState): string | undefined {
  return hasQuorum ? Object.keys(roles).find((id) => roles[id] === 'leader') : undefined
}

/** Whether a host has received its replica of a shard since the user's last action. */
export function hasMoved({ shards, votersBefore }: Picture, shard: number, id: string): boolean {
  return shards[shard]!.voters.includes(id) && !votersBefore[shard]!.includes(id)
}
