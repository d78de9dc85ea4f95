// The built-in models, by the names in files and command lines.
import type { Model } from '../model.ts'
import { appendList } from './append-list.ts'
import { counter } from './counter.ts'
import { kvTransactions } from './kv-transactions.ts'
import { kv } from './kv.ts'
import { lock } from './lock.ts'
import { queue } from './queue.ts'
import { casRegister, register } from './register.ts'
import { set } from './set.ts'
import type { Value } from './shape.ts'

/** The names of the built-in models. */
export type ModelName =
  | 'register'
  | 'cas-register'
  | 'kv'
  | 'kv-transactions'
  | 'set'
  | 'queue'
  | 'counter'
  | 'lock'
  | 'append-list'

/** Options of `modelByName`. */
export interface ModelByNameOptions {
  /**
   * `register`, `cas-register`: the initial value.
   *
   * @defaultValue `null`
   */
  readonly initial?: Value | undefined
  /**
   * `kv`, `kv-transactions`: the result of reading an absent key.
   *
   * @defaultValue `null`
   */
  readonly absent?: Value | undefined
  /**
   * `lock`: whether a held lock may be lost at any moment.
   *
   * @defaultValue `false`
   */
  readonly expires?: boolean | undefined
}

const factories: Readonly<Record<ModelName, (options: ModelByNameOptions) => Model>> = {
  register: (options) => register(options) as Model,
  'cas-register': (options) => casRegister(options) as Model,
  kv: (options) => kv(options) as Model,
  'kv-transactions': (options) => kvTransactions(options) as Model,
  set: () => set() as Model,
  queue: () => queue() as Model,
  counter: () => counter() as Model,
  lock: (options) => lock(options) as Model,
  'append-list': () => appendList() as Model,
}

/** The names of the built-in models, in the order in which they are documented. */
export const modelNames: readonly ModelName[] = Object.keys(factories) as ModelName[]

/**
 * Returns whether a built-in model has this name.
 *
 * @example
 * ```ts
 * import { isModelName } from '@quorate/linearizability/internal'
 *
 * console.log(isModelName('cas-register')) // → true
 * ```
 */
export function isModelName(name: unknown): name is ModelName {
  return typeof name === 'string' && Object.hasOwn(factories, name)
}

/**
 * Creates a built-in model by name, for names that are known only at run time.
 *
 * @example
 * ```ts
 * import { modelByName } from '@quorate/linearizability'
 *
 * const model = modelByName('register', { initial: 0 })
 * ```
 */
export function modelByName(name: ModelName, options: ModelByNameOptions = {}): Model {
  return factories[name](options)
}
