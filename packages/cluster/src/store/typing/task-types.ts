// Declares the tasks of a store to the compiler, so that the store's definition need not import the
// functions that implement the tasks.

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
 * The compiler then checks the calls of `this.task`, the commands that receive a task's outcome
 * (`done` and `failed`), and the functions that implement the tasks.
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
