// Keeps callers' keys from changing the built-in objects that the whole host shares (prototype pollution).
//
// In `list[index][field] = value`, the index "constructor" leads to `Array`. No proxy can prevent that for a function's
// own objects, no filter of arguments knows what a function will decode, and a library must not freeze the built-in objects
// of its user's process. They are therefore compared after the functions have run, and repaired (ADR 101).
import { visiblePrototypeOf } from './assigned.ts'
import type { Container } from './values.ts'

// A repair must not call anything that may have been overwritten, such as a method of arrays or of `Object`. Nor may it
// leave a loop early or destructure an array, which would call a `return` that was added to `Object.prototype`.
const { defineProperty, deleteProperty, getOwnPropertyDescriptor, ownKeys } = Reflect
const { getPrototypeOf, setPrototypeOf } = Reflect
const { is, keys, getPrototypeOf: nativePrototypeOf } = Object
const FUNCTION = Function

/** A built-in object, and how the application has left it, with its polyfills. */
class BuiltIn {
  readonly name: string
  readonly object: object
  #prototype: object | null = null
  #properties = new Map<string | symbol, PropertyDescriptor>()
  /** An assignment either adds an enumerable key, or changes one of the writable properties. */
  #enumerableCount = -1
  #hasSameValues = (): boolean => false
  /** Nine in ten objects are methods without members, which have a cheaper comparison. */
  isBare = false

  constructor(object: object, name: string) {
    this.object = object
    this.name = name
  }

  /** Accepts the object as it is. */
  accept(): void {
    if (!this.isUnchanged()) this.#save()
  }

  /** Undoes the changes since `accept`, except for polyfills. Returns whether there were any. */
  repair(): boolean {
    if (this.#enumerableCount < 0 || this.isUnchanged()) return false
    const object = this.object
    let hasChanged = getPrototypeOf(object) !== this.#prototype
    setPrototypeOf(object, this.#prototype)
    for (const key of new Set([...keys(object), ...this.#properties.keys()])) {
      const before = this.#properties.get(key)
      const now = getOwnPropertyDescriptor(object, key)
      if (before && now && (!before.writable || is(before.value, now.value))) continue
      // Callers send only JSON, so a new function comes from the application.
      const isPolyfill = typeof now?.value === 'function' && !catalog?.has(now.value)
      if (isPolyfill && object !== Object.prototype) continue
      hasChanged = true
      if (before === undefined) deleteProperty(object, key)
      else defineProperty(object, key, before)
    }
    return hasChanged
  }

  #save(): void {
    const object = this.object
    this.#enumerableCount = -1
    this.isBare = false
    this.#properties.clear()
    const values = new Map<string, unknown>()
    for (const key of ownKeys(object)) {
      const property = getOwnPropertyDescriptor(object, key) as PropertyDescriptor
      // The descriptor would be invalid if it inherited a `get` that a function has added.
      setPrototypeOf(property, null)
      if (property.value === visiblePrototypeOf) property.value = nativePrototypeOf
      this.#properties.set(key, property)
      if (property.writable && typeof key === 'string') values.set(key, property.value)
    }
    this.#prototype = getPrototypeOf(object)
    this.isBare = values.size === 0 && !('prototype' in object) && isBareMethod(object)
    if (!this.isBare) this.#hasSameValues = comparisonOf(object as Container, values)
    this.#enumerableCount = keys(object).length
  }

  isUnchanged(): boolean {
    const object = this.object
    if (this.isBare) return isBareMethod(object)
    const isSame = keys(object).length === this.#enumerableCount && this.#hasSameValues()
    return isSame && getPrototypeOf(object) === this.#prototype
  }
}

/** Everything that string keys lead to from a JSON value. */
let catalog: ReadonlyMap<unknown, BuiltIn> | undefined
/** The accepted objects in two flat lists. With cold processor caches, a walk over the catalog takes twice as long. */
let accepted: { readonly bare: readonly object[]; readonly others: readonly BuiltIn[] } | undefined
/** `unchecked` means that a function of the series has run without a comparison. */
let series: 'none' | 'begun' | 'unchecked' = 'none'

/**
 * Runs a function. A change of a built-in object replaces its result or error.
 *
 * @param isRepeatable - whether its series can run again, so that {@link endSeries} may compare the objects instead
 */
export function guardingBuiltIns<T>(call: () => T, isRepeatable: boolean = false): T {
  if (series === 'unchecked') return call()
  if (!isAsAccepted()) acceptBuiltIns()
  if (series === 'begun' && isRepeatable) {
    series = 'unchecked'
    return call()
  }
  let result: T
  try {
    result = call()
  } catch (error) {
    throw repairBuiltIns() ?? error
  }
  const refusal = repairBuiltIns()
  if (refusal !== undefined) throw refusal
  return result
}

/**
 * Runs functions that a guarded function calls. The outer guard covers them. A guard of their own would accept the changes
 * that the outer function has made so far.
 */
export function withinGuard<T>(call: () => T): T {
  const outer = series
  series = 'unchecked'
  try {
    return call()
  } finally {
    series = outer
  }
}

/** Begins a batch of functions. A comparison after each of them would cost a tenth of the throughput. */
export function beginSeries(): void {
  series = 'begun'
}

/** Undoes the remaining changes, also those of a stopped function. Returns whether there were any. */
export function endSeries(wasStopped: boolean): boolean {
  const isDue = wasStopped || series === 'unchecked'
  series = 'none'
  return isDue && repairBuiltIns() !== undefined
}

/** Undoes the changes of a function. If there were any, it returns the error for the function. */
function repairBuiltIns(): TypeError | undefined {
  if (isAsAccepted()) return undefined
  let changed: string | undefined
  for (const one of catalog?.values() ?? []) if (one.repair()) changed ??= one.name
  if (changed === undefined) return undefined
  return new TypeError(
    `a function must not change the built-in ${changed}; validate keys and array indexes that come from callers, who can send "__proto__" or "constructor"`,
  )
}

function acceptBuiltIns(): void {
  accepted = undefined
  const [bare, others] = [[] as object[], [] as BuiltIn[]]
  for (const one of (catalog ??= newCatalog()).values()) {
    one.accept()
    if (one.isBare) bare.push(one.object)
    else others.push(one)
  }
  accepted = { bare, others }
}

function isAsAccepted(): boolean {
  if (accepted === undefined) return false
  const { bare, others } = accepted
  for (let at = 0; at < bare.length; at++) if (!isBareMethod(bare[at] as object)) return false
  for (let at = 0; at < others.length; at++) if (!others[at]?.isUnchanged()) return false
  return true
}

/** Reading `constructor` tells V8 the shape of the method, from which it knows the prototype without a slow call. */
function isBareMethod(method: object): boolean {
  const isFunction =
    method.constructor === FUNCTION && getPrototypeOf(method) === FUNCTION.prototype
  // Unlike `keys`, the loop allocates nothing.
  for (const _ in method) return false
  return isFunction
}

/** A loop over the keys would take two thirds of the guard's time. Generated code names each key, and costs almost nothing. */
function comparisonOf(object: Container, values: ReadonlyMap<string, unknown>): () => boolean {
  const isSame = (now: unknown, saved: unknown): boolean =>
    is(now, saved) || (now === visiblePrototypeOf && saved === nativePrototypeOf)
  const terms = [...values.keys()].map(
    (key, at) =>
      `&& ((now = object[${JSON.stringify(key)}]) === saved[${at}] || isSame(now, saved[${at}]))`,
  )
  try {
    const make = new FUNCTION('object', 'saved', 'isSame', `return (now) => true ${terms.join('')}`)
    return make(object, [...values.values()], isSame) as () => boolean
  } catch {
    // A content security policy forbids generated code.
    return () => {
      let areSame = true
      values.forEach((saved, key) => (areSame &&= isSame(object[key], saved)))
      return areSame
    }
  }
}

function newCatalog(): Map<unknown, BuiltIn> {
  const all = new Map<unknown, BuiltIn>()
  for (const type of [Object, Array, Function, String, Number, Boolean])
    for (const owner of [type, type.prototype as object]) {
      const name = owner === type ? type.name : `${type.name}.prototype`
      all.set(owner, new BuiltIn(owner, name))
      for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner)))
        if (typeof value === 'function' && !all.has(value))
          all.set(value, new BuiltIn(value as object, `${name}.${key}`))
    }
  return all
}
