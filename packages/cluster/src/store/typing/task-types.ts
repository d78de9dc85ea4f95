// Declares the tasks of a store to the compiler, so that the definition need not import their
// implementations.

/**
 * The result of {@link taskTypes}.
 *
 * @typeParam Tasks - the signatures of the tasks, by name
 */
export interface TaskTypes<Tasks> {
  /** Carries the type `Tasks` for the compiler. The property does not exist at run time. */
  readonly '~tasks'?: Tasks
}

/**
 * Declares the signatures of a store's tasks, for the option `tasks` of `defineStore`.
 *
 * The compiler then checks `this.task`, the `done` and `failed` commands, and the implementations.
 *
 * @typeParam Tasks - the signatures of the tasks, by name
 *
 * @example
 * ```ts
 * import { taskTypes } from '@quorate/cluster'
 *
 * const tasks = taskTypes<{ charge(order: string, cents: number): string }>()
 * ```
 */
export function taskTypes<
  Tasks extends Record<keyof Tasks, (...args: never) => unknown>,
>(): TaskTypes<Tasks> {
  return {}
}
