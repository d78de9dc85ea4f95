// Computes the table that a program's calls of `with()` gave up to release 0.3.0, for the stores that it created.
// `@quorate/ring` records the calls. `tests/integration/test/upgrade` opens such data.
import { isQuorateError } from '@quorate/core'
import type { Partitioner } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'

interface History {
  readonly origin: Partitioner
  readonly steps: readonly (readonly [method: string, ...args: unknown[]])[]
}

/** The table of 0.3.0; `undefined` if the partitioner does not come from `with()`. */
export function earlierTable(partitioner: Partitioner): Partitioner | undefined {
  const history = sharedState('ring/histories', () => new WeakMap<object, History>()).get(
    partitioner,
  )
  try {
    return history?.steps.reduce(
      (table, [method, ...args]) =>
        Reflect.apply(Reflect.get(table, method), table, args) as Partitioner,
      history.origin,
    )
  } catch (error) {
    // A merge can fail with the earlier owners. The program then cannot have run on that release.
    if (isQuorateError(error)) return undefined
    throw error
  }
}
