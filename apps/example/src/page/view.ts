// The types, host colours and derived facts that several components of the page need.
import type { Picture, PlacedLink } from '../picture.ts'
import type { Choice } from '../setup.ts'
import type { GroupState, ShardState } from '../survey.ts'
import type { Act } from './use-actions.ts'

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

/** The parts that the hosts run. There are several during a swap, and after an interrupted one. */
export function runningParts({ hosts, shards }: Picture): Record<keyof Choice, string[]> {
  // A shard that reports two algorithms is changing, or copying a replica.
  const algorithms = shards.flatMap((each) => (each.algorithms.length > 1 ? [] : each.algorithms))
  return {
    consensus: [...new Set(algorithms)],
    storage: [...new Set(hosts.map(({ storage }) => storage))],
  }
}

export function removeHost(act: Act, id: string): void {
  if (confirm(`Remove host ${id}? Its replicas move to other hosts first.`)) act(`/remove/${id}`)
}

export function leaderOf({ roles, hasQuorum }: GroupState): string | undefined {
  return hasQuorum ? Object.keys(roles).find((id) => roles[id] === 'leader') : undefined
}

/** Whether a host has received its replica of a shard since the user's last action. */
export function hasMoved({ shards, votersBefore }: Picture, shard: number, id: string): boolean {
  return shards[shard]!.voters.includes(id) && !votersBefore[shard]!.includes(id)
}
