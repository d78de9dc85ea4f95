// Attaches the implementations of a store's tasks to the store's definition. Only hosts need the
// implementations, so they are kept out of the definition that clients import.
import { QuorateError } from '@quorate/core'
import { checkInteger, rejectUnknownOptions } from '@quorate/core/internal'
import { SPAN_KINDS, inSpan } from '../tracing/spans.ts'
import type { StoreTracer } from '../tracing/spans.ts'
import { checkTracer } from '../tracing/traced-client.ts'
import type { StoreDefinition } from '../definition.ts'
import { SPEC, specOf } from '../spec.ts'
import type { StoreSpec } from '../spec.ts'
import type { EachClientOf, HostClientOf, TaskFunctions } from '../typing/clients.ts'

const CONCURRENCY_MAX = 4_096

/** The value of `this` in a task function. */
export interface TaskContext {
  /**
   * A UUID that is the same in all attempts of the task. Pass it to the service that the task
   * calls, so that the service can recognize a retry.
   *
   * Restoring a backup can make tasks and timers run again. A restored task keeps its UUID. The
   * command of a restored timer may also start a task for a second time, and so may a `done` or
   * `failed` command. If the arguments are the same, the task gets the same UUID both times.
   */
  readonly idempotencyKey: string
  /**
   * Aborts when the task is cancelled, the attempt times out, or the host closes. It also aborts
   * when the host loses its lease, which is the exclusive right to run the task.
   *
   * After the abort, the result or error of the task function is ignored.
   */
  readonly signal: AbortSignal
  /** The number of this attempt, starting at 1. */
  readonly attempt: number
  /** `this.key` of the command that started the task. */
  readonly key: string | undefined
  /** `this.user` of the command that started the task. */
  readonly user: string | undefined
  /**
   * Returns this host's client for a store. The client can also call the store's internal commands.
   *
   * @typeParam Definition - the result of `defineStore`
   * @throws `INVALID_ARGUMENT` if the host does not run the store.
   */
  use<Definition extends StoreDefinition>(definition: Definition): HostClientOf<Definition>
}

/**
 * The {@link TaskContext} that hosts pass to a task. It differs only in that `use` returns clients
 * that also have the method `each`.
 */
export interface HostTaskContext extends TaskContext {
  /**
   * Returns this host's client for a store. The client can also call the store's internal commands.
   *
   * @typeParam Definition - the result of `defineStore`
   * @throws `INVALID_ARGUMENT` if the host does not run the store.
   */
  use<Definition extends StoreDefinition>(
    definition: Definition,
  ): HostClientOf<Definition> & EachClientOf<Definition, 'host'>
}

/** Options of {@link withTasks}. */
export interface WithTasksOptions {
  /**
   * The maximum number of the store's tasks that run concurrently on one host, up to 4,096.
   *
   * @defaultValue No limit on the total. Each task name has its own limit.
   */
  readonly concurrency?: number | undefined
  /**
   * For each task name, the maximum number of tasks that run concurrently on one host, up to 4,096.
   * An example is `{ mail: 8 }`.
   *
   * @defaultValue `concurrency` if it is set, and otherwise `64` for each name
   */
  readonly concurrencyByName?: Readonly<Record<string, number>> | undefined
  /**
   * An OpenTelemetry tracer. If it is given, each attempt of a task runs in an active span that
   * starts a new trace.
   *
   * The span's attribute `messaging.message.id` is the task's `idempotencyKey`, so it is the same
   * for all attempts of the task.
   *
   * @defaultValue No spans.
   */
  readonly tracer?: StoreTracer | undefined
}

/**
 * Adds task functions to a store's definition, and returns the new definition for hosts to run.
 * Commands start these functions with `this.task`.
 *
 * A task function runs at least once. If it throws an `ApplicationError`, the task fails without a
 * retry. After any other error, the function is retried with backoff.
 *
 * @typeParam Definition - the result of `defineStore`
 * @param definition The result of `defineStore`.
 * @param tasks The function of each task, by name. `this` is a {@link HostTaskContext}.
 * @throws `INVALID_OPTIONS` if a task is not a function, or an option is unknown or invalid.
 *
 * @example
 * ```ts
 * import { withTasks, type StoreDefinition } from '@quorate/cluster'
 *
 * declare const orders: StoreDefinition
 * declare function pay(cents: number, idempotencyKey: string): Promise<string>
 *
 * export default withTasks(orders, {
 *   charge(cents: number) {
 *     return pay(cents, this.idempotencyKey)
 *   },
 * })
 * ```
 */
export function withTasks<Definition extends StoreDefinition>(
  definition: Definition,
  tasks: TaskFunctions<NoInfer<Definition>, HostTaskContext>,
  options: WithTasksOptions = {},
): Definition {
  const base = specOf(definition)
  rejectUnknownOptions(options, ['concurrency', 'concurrencyByName', 'tracer'], 'withTasks')
  const { concurrency = base.tasks?.concurrency, concurrencyByName: limits = {} } = options
  if (concurrency !== undefined)
    checkInteger('concurrency of withTasks', concurrency, 1, CONCURRENCY_MAX)
  const given = Object.values({ ...tasks })
  if (
    Array.isArray(tasks) ||
    given.length === 0 ||
    given.some((one) => typeof one !== 'function')
  ) {
    const message =
      'withTasks: the tasks must be a plain object of functions, such as { async charge() {} }'
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  const { tracer } = options
  const added = tracer === undefined ? tasks : tracedTasks(base.name, tasks as Tasks, tracer)
  const functions = { ...base.tasks?.functions, ...added }
  if (Object.prototype.toString.call(limits) !== '[object Object]')
    throw new QuorateError(
      'INVALID_OPTIONS',
      'withTasks: concurrencyByName must be an object, such as { mail: 8 }',
    )
  rejectUnknownOptions(limits, Object.keys(functions), 'concurrencyByName of withTasks')
  const concurrencyByName = new Map(base.tasks?.concurrencyByName)
  for (const [name, limit] of Object.entries(limits))
    concurrencyByName.set(
      name,
      checkInteger(`concurrencyByName.${name}`, limit, 1, CONCURRENCY_MAX),
    )
  const spec: StoreSpec = { ...base, tasks: { functions, concurrency, concurrencyByName } }
  return Object.freeze(Object.defineProperty({ ...definition }, SPEC, { value: spec }))
}

type Tasks = Readonly<Record<string, (this: TaskContext, ...args: never[]) => unknown>>

function tracedTasks(store: string, tasks: Tasks, tracer: StoreTracer): Tasks {
  checkTracer('withTasks', tracer)
  const traced = ([name, task]: [string, Tasks[string]]): [string, Tasks[string]] => [
    name,
    function (...args) {
      const attributes = {
        'messaging.system': 'quorate',
        'messaging.destination.name': store,
        'messaging.operation.type': 'process',
        'messaging.operation.name': name,
        'messaging.message.id': this.idempotencyKey,
        'quorate.task.attempt': this.attempt,
      }
      const options = { kind: SPAN_KINDS.consumer, root: true, attributes }
      return tracer.startActiveSpan(`${name} ${store}`, options, (span) =>
        inSpan(span, () => task.apply(this, args)),
      )
    },
  ]
  return Object.fromEntries(Object.entries(tasks).map(traced))
}
