// Remembers how a table was derived. Releases up to 0.3.0 chose other owners in `with()`, and a store that they created
// needs their table: see `stored-formats/earlier-table.ts` of `@quorate/kv`.
// tests/integration/test/upgrade/grown-table.long.test.ts opens such data.
import { sharedState } from '@quorate/core/internal'
import { readMembers } from '../members.ts'
import type { MembershipChange } from '../members.ts'

/** Bounds the memory of a table that is changed for as long as its process runs. */
const STEPS_MAX = 1_024

/** A call that returned the next table. Its arguments are copies, and refer to no intermediate table. */
type Step = readonly [method: 'with' | 'split' | 'merge' | 'place', ...args: unknown[]]

/** The calls that lead from a created or restored table to the table of 0.3.0. */
interface History {
  readonly origin: object
  readonly steps: readonly Step[]
}

/** Records that `step` made `after` from `before`, and returns `after`. */
export function derived<Table extends object>(before: object, step: Step, after: Table): Table {
  const histories = sharedState('ring/histories', () => new WeakMap<object, History>())
  const history = histories.get(before)
  // All releases agree until the first `with()`.
  if (history === undefined && step[0] !== 'with') return after
  const { origin, steps } = history ?? { origin: before, steps: [] }
  if (steps.length < STEPS_MAX) histories.set(after, { origin, steps: [...steps, step] })
  return after
}

/** The step that repeats a change as 0.3.0 made it. */
export function earlierChange({ add, remove, reweight }: MembershipChange): Step {
  const copy = {
    add: readMembers([...(add ?? [])]),
    remove: [...(remove ?? [])],
    reweight: { ...reweight },
  }
  return ['with', { ...copy, keepOwners: false }]
}
