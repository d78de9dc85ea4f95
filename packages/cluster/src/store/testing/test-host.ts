// Runs the stores of one test on a shared manual clock. `advance` moves the clock directly from one
// due timer or task to the next.
import { QuorateError, createRandom, systemClock } from '@quorate/core'
import { Exclusive, LocalTasks, within } from '@quorate/runtime/internal'
import type { StoreDefinition } from '../definition.ts'
import { specOf } from '../spec.ts'
import { LocalStore } from './local-store.ts'
import type { TestContext } from './local-store.ts'
import type { Attempt } from '@quorate/runtime/internal'
import { ManualClock } from './manual-clock.ts'

/**
 * The maximum number of times that due timers and tasks are run while the clock stands still.
 * Without this limit, timers or tasks could start each other endlessly. They would never yield to
 * the event loop, so the test runner's timeout could not stop them.
 */
const ROUNDS_PER_INSTANT_MAX = 2_000
/** A real-time clock. It is created at import, before a test can install fake timers. */
const realClock = systemClock()

export class TestHost {
  readonly clock: ManualClock
  readonly #stores = new Map<string, LocalStore>()
  readonly #tasks: LocalTasks[] = []
  readonly #failures: unknown[] = []
  readonly #taskWaitMs: number
  readonly #queue = new Exclusive()

  constructor(
    definitions: readonly StoreDefinition[],
    nowMs: number | undefined,
    taskWaitMs: number,
  ) {
    this.clock = new ManualClock(nowMs ?? systemClock().wallNow())
    this.#taskWaitMs = taskWaitMs
    const context: TestContext = {
      clock: this.clock,
      random: createRandom(0),
      onFailure: (thrown) => this.#failures.push(thrown),
    }
    for (const spec of definitions.map(specOf)) {
      if (this.#stores.has(spec.name))
        throw new QuorateError(
          'INVALID_OPTIONS',
          `testStore: pass the store "${spec.name}" only once`,
        )
      const store = new LocalStore(spec, context)
      this.#stores.set(spec.name, store)
      this.#tasks.push(
        new LocalTasks(store, context, (other) => this.#storeForTask(other).clientOf() as never),
      )
    }
  }

  storeOf(definition: StoreDefinition): LocalStore {
    const { name } = specOf(definition)
    const store = this.#stores.get(name)
    if (store !== undefined) return store
    const message = `this test does not run the store "${name}": add it to the option stores of testStore`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }

  advance(durationMs: number): Promise<void> {
    return this.#queue.run(() => this.#runUntil(this.clock.now() + durationMs))
  }

  upgrade(definition: StoreDefinition): Promise<void> {
    return this.#queue.run(async () => {
      await this.storeOf(definition).upgrade(specOf(definition))
      this.#throwFailure()
    })
  }

  /**
   * Returns the store that a task has requested with `this.use`. If the test does not run that
   * store, this method throws, and also records the error as a failure of the test. If only the
   * task got the error, the task's retries and failure handling would hide the mistake.
   */
  #storeForTask(definition: StoreDefinition): LocalStore {
    try {
      return this.storeOf(definition)
    } catch (error) {
      this.#failures.push(error)
      throw error
    }
  }

  async #runUntil(untilMs: number): Promise<void> {
    const { clock } = this
    const hanging = new WeakSet<Attempt>()
    for (let rounds = 0; rounds < ROUNDS_PER_INSTANT_MAX; rounds++) {
      await this.#awaitAttempts(hanging)
      this.#throwFailure()
      const programs = [...this.#stores.values()].flatMap(({ shards }) =>
        Array.from(shards.values()),
      )
      const queues = [clock, ...this.#tasks, ...programs.map(({ machine }) => machine.timers)]
      const atMs = Math.min(...queues.map(({ nextAt }) => nextAt))
      if (atMs > untilMs) return clock.moveTo(untilMs)
      if (atMs > clock.now()) rounds = 0
      clock.moveTo(atMs)
      for (const program of programs) program.fireDueTimers()
      for (const tasks of this.#tasks) tasks.startDue()
    }
    const message = `timers or tasks have started each other ${ROUNDS_PER_INSTANT_MAX} times while no time has passed: give a repeating timer a delay`
    throw new QuorateError('LIMIT_EXCEEDED', message)
  }

  /**
   * Waits for the running task attempts, for at most `taskWaitMs` of real time each. The wait is
   * limited because the test may be blocking a task on purpose, and this class cannot tell such a
   * task from one that waits for slow I/O. An attempt that is still running afterwards is added to
   * `hanging`. It is not awaited again until it is aborted or the test calls `advance` again.
   */
  async #awaitAttempts(hanging: WeakSet<Attempt>): Promise<void> {
    for (;;) {
      const attempts = this.#tasks
        .flatMap(({ running }) => Array.from(running))
        .filter((attempt) => attempt.signal.aborted || !hanging.has(attempt))
      if (attempts.length === 0) return
      await within(realClock, Promise.all(attempts.map(({ ended }) => ended)), this.#taskWaitMs)
      for (const attempt of attempts) hanging.add(attempt)
    }
  }

  #throwFailure(): void {
    if (this.#failures.length > 0) throw this.#failures.splice(0)[0]
  }
}
