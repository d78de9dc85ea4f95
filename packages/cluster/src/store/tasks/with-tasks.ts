// Gives a host the implementations of a store's tasks, which stay out of the definition that clients import.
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

/** `this` in the function of a task. */
export interface TaskContext {
  /**
   * A UUID that all attempts of the task share. Pass it to the service that the task calls.
   *
   * It survives a restore, also if a timer or outcome starts the task again with the same arguments.
   */
  readonly idempotencyKey: string
  /**
   * Aborts when the task is cancelled or times out, or when its host closes or loses the lease.
   *
   * What the function returns or throws afterwards is ignored.
   */
  readonly signal: AbortSignal
  /** The number of this attempt, from 1. */
  readonly attempt: number
  /** `this.key` of the command that started the task. */
  readonly key: string | undefined
  /** `this.user` of the command that started the task. */
  readonly user: string | undefined
  /**
   * Returns this host's client for a store, including its internal commands.
   *
   * @typeParam Definition - the result of `defineStore`
   * @throws `INVALID_ARGUMENT` if the host does not run the store.
   */
  use<Definition extends StoreDefinition>(definition: Definition): HostClientOf<Definition>
}

/** A {@link TaskContext} as hosts provide it, whose clients also have `each`. */
export interface HostTaskContext extends TaskContext {
  /**
   * Returns this host's client for a store, including its internal commands.
   *
   * @typeParam Definition - the result of `defineStore`
   * @throws `INVALID_ARGUMENT` if the host does not run the store.
   */
  use<Definition extends StoreDefinition>(
    definition: Definition,
  ): HostClientOf<Definition> & EachClientOf<Definition, 'host'>
  /**
   * With an overload, a test can call a task with a fake `TaskContext`.
   *
   * @hidden
   */
  use<Definition extends StoreDefinition>(definition: Definition): HostClientOf<Definition>
}

/** Options of {@link withTasks}. */
export interface WithTasksOptions {
  /**
   * The most tasks of the store that run at once on one host, up to 4,096.
   *
   * @defaultValue No total: each task name has its own limit.
   */
  readonly concurrency?: number | undefined
  /**
   * The most tasks of a name that run at once on one host, up to 4,096, as in `{ mail: 8 }`.
   *
   * @defaultValue `concurrency` if it is set, and otherwise `64` for each name
   */
  readonly concurrencyByName?: Readonly<Record<string, number>> | undefined
  /**
   * An OpenTelemetry tracer. Each attempt of these tasks then has an active span, in a trace of its own.
   *
   * The attribute `messaging.message.id` is the task's `idempotencyKey`, which all of its attempts share.
   *
   * @defaultValue No spans.
   */
  readonly tracer?: StoreTracer | undefined
}

/**
 * Returns a definition for hosts, with the functions that commands start with `this.task`.
 *
 * A function runs at least once. If it throws an `ApplicationError`, its task fails. Other errors are retried with backoff.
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
