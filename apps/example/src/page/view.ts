// The types, host colours and derived facts that several components of the page need.
import type { Picture, PlacedLink } from '../picture.ts'
import type { GroupState, ShardState } from '../survey.ts'

export const OFFLINE = 'The app is not running. Start it with npm run example.'

/** Posts an action. The page shows its progress and its failure. */
export type Act = (path: string) => void

/** Resolves with the reason if the request fails. */
export async function post(path: string): Promise<string | undefined> {
  try {
    const reply = await fetch(path, { method: 'POST' })
    return reply.ok ? undefined : `Failed: ${await reply.text()}`
  } catch {
    return OFFLINE
  }
}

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

/** While a reshard runs, a prime tells a new shard from the old shard of the same number. */
export function nameOf({ number, isNew }: ShardState): string {
  return isNew ? `${number}′` : `${number}`
}

export function leaderOf({ roles, hasQuorum }: GroupState): string | undefined {
  return hasQuorum ? Object.keys(roles).find((id) => roles[id] === 'leader') : undefined
}

/** Whether a host has received its replica of a shard since the user's last action. */
export function hasMoved({ shards, votersBefore }: Picture, shard: number, id: string): boolean {
  return shards[shard]!.voters.includes(id) && !votersBefore[shard]!.includes(id)
}
