// The test helper for custom stores: checks its options, and adds the controls of a test to a client.
import { QuorateError } from '@quorate/core'
import { checkInteger, rejectUnknownOptions } from '@quorate/core/internal'
import { adminLinks } from '../admin-link.ts'
import type { StoreDefinition } from '../definition.ts'
import { withTasks } from '../tasks/with-tasks.ts'
import type { HostTaskContext } from '../tasks/with-tasks.ts'
import type { ClientOf, EachClientOf, HostClientOf, TaskFunctions } from '../typing/clients.ts'
import { localAdmin } from './local-admin.ts'
import { TestHost } from './test-host.ts'

/**
 * Options of {@link testStore}.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export interface TestStoreOptions<Definition extends StoreDefinition> {
  /** Stubs of tasks, by name. They replace the functions of `withTasks`. */
  readonly tasks?: Partial<TaskFunctions<Definition, HostTaskContext>> | undefined
  /** Other stores that tasks call. They share the clock. */
  readonly stores?: readonly StoreDefinition[] | undefined
  /**
   * The time at the start, in milliseconds since 1970.
   *
   * @defaultValue The current time.
   */
  readonly now?: number | undefined
  /**
   * How long `advance` waits for a task in real milliseconds, before the clock moves on without its result.
   *
   * Raise it for tasks with real I/O.
   *
   * @defaultValue `100`
   */
  readonly taskWaitMs?: number | undefined
}

/**
 * What a {@link TestStore} has besides the calls of a client.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export interface TestControls<Definition extends StoreDefinition> {
  /** Returns the client of a remote caller with this `this.user`. Internal commands and queries are refused. */
  as(user: string): ClientOf<Definition>
  /** The result of `this.now()`, in milliseconds since 1970. */
  now(): number
  /**
   * Moves the clock, and runs each timer and task at its time. `advance(0)` runs those that are due.
   *
   * @throws The error of a timer's command, or of a task that has failed without a `failed` command.
   *   The clock stops at that time.
   * @throws `INVALID_OPTIONS` if a due task has no function.
   * @throws `INVALID_ARGUMENT` if a task uses a store that the option `stores` lacks.
   * @throws The `AssertionError` of any attempt of a task.
   */
  advance(durationMs: number): Promise<void>
  /**
   * Returns a store of the option `stores`.
   *
   * @typeParam Other - the type of its definition
   */
  use<Other extends StoreDefinition>(definition: Other): TestStore<Other>
  /**
   * Deploys a later definition, migrates all state, and returns its client. Timers, tasks and stubs stay.
   *
   * @typeParam Next - the type of that definition
   * @throws The error of a migration.
   */
  upgrade<Next extends StoreDefinition>(definition: Next): Promise<TestStore<Next>>
}

/**
 * The client of a host, with {@link TestControls}.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export type TestStore<Definition extends StoreDefinition> = HostClientOf<Definition> &
  TestControls<Definition>

/**
 * The result of {@link testStore}: a {@link TestStore} whose clients also have `each`.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export type EachTestStore<Definition extends StoreDefinition> = {
  /** See {@link TestControls.as}. */
  as(user: string): ClientOf<Definition> & EachClientOf<Definition>
  /** See {@link TestControls.use}. */
  use<Other extends StoreDefinition>(definition: Other): EachTestStore<Other>
  /**
   * With an overload, the `TestStore` of a store with `initial` is assignable to this type.
   *
   * @hidden
   */
  use<Other extends StoreDefinition>(definition: Other): TestStore<Other>
  /** See {@link TestControls.upgrade}. */
  upgrade<Next extends StoreDefinition>(definition: Next): Promise<EachTestStore<Next>>
  /**
   * Like the overload of `use`.
   *
   * @hidden
   */
  upgrade<Next extends StoreDefinition>(definition: Next): Promise<TestStore<Next>>
} & TestStore<Definition> &
  EachClientOf<Definition, 'host'>

/**
 * Runs a custom store in memory, on the engine of a host but without a cluster. It needs no `close`.
 *
 * Timers and tasks start only during `advance`. Time limits of functions and memory quotas do not apply.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 * @param definition The result of `defineStore` or `withTasks`.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 *
 * @example
 * ```ts
 * import { defineStore } from '@quorate/cluster'
 * import { testStore } from '@quorate/cluster/testing'
 *
 * const likes = defineStore({
 *   name: 'likes',
 *   perKey: { count: 0 },
 *   commands: { add: (post) => ++post.count },
 * })
 * console.log(await testStore(likes).key('post-1').add()) // 1
 * ```
 */
export function testStore<Definition extends StoreDefinition>(
  definition: Definition,
  options?: NoInfer<TestStoreOptions<Definition>>,
): EachTestStore<Definition>
/**
 * The signature for mocks and `ReturnType`, which need no `each`.
 *
 * @hidden
 */
export function testStore<Definition extends StoreDefinition>(
  definition: Definition,
  options?: NoInfer<TestStoreOptions<Definition>>,
): TestStore<Definition>
export function testStore<Definition extends StoreDefinition>(
  definition: Definition,
  options: NoInfer<TestStoreOptions<Definition>> = {},
): EachTestStore<Definition> {
  rejectUnknownOptions(options, ['tasks', 'stores', 'now', 'taskWaitMs'], 'testStore')
  const { tasks = {}, stores = [], now, taskWaitMs = 100 } = options
  if (now !== undefined) checkInteger('now of testStore', now, 0)
  checkInteger('taskWaitMs of testStore', taskWaitMs, 0)
  if (!Array.isArray(options.stores ?? []))
    throw new QuorateError('INVALID_OPTIONS', 'testStore: stores must be an array of definitions')
  const stubbed = Object.keys(tasks).length > 0 ? withTasks(definition, tasks as never) : definition
  return handleOf(new TestHost([stubbed, ...stores], now, taskWaitMs), definition)
}

function handleOf<Definition extends StoreDefinition>(
  host: TestHost,
  definition: Definition,
): EachTestStore<Definition> {
  const store = host.storeOf(definition)
  const controls: TestControls<Definition> = {
    as(user) {
      if (typeof user === 'string') return store.clientOf(user) as never
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `as: the user must be a string, got ${typeof user}`,
      )
    },
    now: () => host.clock.now(),
    async advance(durationMs) {
      checkInteger('the duration of advance', durationMs, 0, undefined, 'INVALID_ARGUMENT')
      await host.advance(durationMs)
    },
    use: (other) => handleOf(host, other),
    async upgrade(next) {
      await host.upgrade(next)
      return handleOf(host, next)
    },
  }
  adminLinks().set(store.clientOf(), localAdmin(store, host.clock))
  return Object.assign(store.clientOf(), controls) as never
}
