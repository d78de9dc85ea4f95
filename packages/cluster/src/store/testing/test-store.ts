// `testStore`, the test helper for custom stores. It validates its options, and returns a client
// with extra methods such as `advance` and `upgrade`.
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
  /**
   * Stub functions for tasks, by name. A stub replaces the function of the same name from
   * `withTasks`.
   */
  readonly tasks?: Partial<TaskFunctions<Definition, HostTaskContext>> | undefined
  /**
   * The other stores that this store's tasks call through `this.use`. All stores of the test share
   * one clock.
   */
  readonly stores?: readonly StoreDefinition[] | undefined
  /**
   * The initial time of the test's clock, in milliseconds since 1970.
   *
   * @defaultValue The current time.
   */
  readonly now?: number | undefined
  /**
   * How long `advance` waits for a running task, in milliseconds of real time. After that, the
   * test's clock moves on without the task's result.
   *
   * Raise this value for tasks that do real I/O.
   *
   * @defaultValue `100`
   */
  readonly taskWaitMs?: number | undefined
}

/**
 * The methods that a {@link TestStore} has in addition to those of a normal client.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export interface TestControls<Definition extends StoreDefinition> {
  /**
   * Returns a client that calls as a remote user. Commands and queries see `user` as `this.user`,
   * and internal commands and queries are refused. As for an end user, `this.call` needs the store's
   * option `allowCall`.
   */
  as(user: string): ClientOf<Definition>
  /**
   * Returns the time of the test's clock, in milliseconds since 1970. Commands get the same time
   * from `this.now()`.
   */
  now(): number
  /**
   * Moves the clock forward, and runs each timer and task when it is due. `advance(0)` runs the
   * timers and tasks that are already due.
   *
   * @throws The error that a timer's command throws, or the error of a failed task that has no
   *   `failed` command to handle it. The clock stops at the time of the error.
   * @throws `INVALID_OPTIONS` if a due task has no function.
   * @throws `INVALID_ARGUMENT` if a task uses a store that is not listed in the option `stores`.
   * @throws An `AssertionError` that a task throws, even if the task could be retried.
   */
  advance(durationMs: number): Promise<void>
  /**
   * Returns the test client of a store that is listed in the option `stores`.
   *
   * @typeParam Other - the type of that store's definition
   */
  use<Other extends StoreDefinition>(definition: Other): TestStore<Other>
  /**
   * Deploys a later definition of the store, migrates all state, and returns a client for the new
   * definition. Timers, tasks and stubs are kept.
   *
   * @typeParam Next - the type of the new definition
   * @throws The error of a migration.
   */
  upgrade<Next extends StoreDefinition>(definition: Next): Promise<TestStore<Next>>
}

/**
 * A store client with the additional methods of {@link TestControls}. Like a host's own client, it
 * may call internal commands and queries.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export type TestStore<Definition extends StoreDefinition> = HostClientOf<Definition> &
  TestControls<Definition>

/**
 * The result of {@link testStore}: a {@link TestStore} that also has the method `each`. The clients
 * that `as`, `use` and `upgrade` return have that method too.
 *
 * @typeParam Definition - the type of a result of `defineStore`
 */
export type EachTestStore<Definition extends StoreDefinition> = {
  /** See {@link TestControls.as}. */
  as(user: string): ClientOf<Definition> & EachClientOf<Definition>
  /** See {@link TestControls.use}. */
  use<Other extends StoreDefinition>(definition: Other): EachTestStore<Other>
  /** See {@link TestControls.upgrade}. */
  upgrade<Next extends StoreDefinition>(definition: Next): Promise<EachTestStore<Next>>
} & TestStore<Definition> &
  EachClientOf<Definition, 'host'>

/**
 * Runs a custom store in memory, with the same engine as a host but without a cluster. The store
 * does not need to be closed.
 *
 * Timers and tasks start only during `advance`. Commands and queries have no time limit, and memory
 * quotas do not apply.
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
