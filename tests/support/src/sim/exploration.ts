// What the explorations of all algorithms share: their bounds, a starting point, and the report of a violation.
import { explore } from '../../../../packages/sim/src/index.ts'
import type {
  CoreCluster,
  ExploreOptions,
  ExploreResult,
} from '../../../../packages/sim/src/index.ts'

/** A starting point, and the bounds within which it is explored. */
export interface Exploration<Message> {
  readonly name: string
  readonly options: ExploreOptions<Message>
  /** Whether all of its states fit into the default `statesMax`. */
  readonly isExhaustive?: boolean
}

/** Three voters, to which nothing happens unless an exploration allows it. */
export const quietGroup = {
  members: { voters: ['a', 'b', 'c'] },
  messagesMax: 20,
  timeouts: 0,
  proposals: 0,
  crashes: 0,
  duplicates: 0,
} as const

/** Explores, and throws a broken guarantee together with the events that led to it. */
export function exploreSafely<Message>(options: ExploreOptions<Message>): ExploreResult {
  const result = explore(options)
  const { counterexample } = result
  if (counterexample !== undefined) {
    throw new Error(`${String(counterexample.error)}\n${counterexample.trace.join('\n')}`)
  }
  return result
}

/** Leader a commits and compacts an entry that c lacks. */
export function compactWithoutC<Message>(group: CoreCluster<Message>): void {
  group.cut('a', 'c')
  group.propose('a', new Uint8Array([1]))
  group.stabilize()
  group.snapshot('a')
  group.stabilize()
  group.heal()
}
