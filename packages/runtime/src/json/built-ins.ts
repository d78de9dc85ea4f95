// Keeps the application's functions from changing the built-in objects that the whole host shares (prototype pollution).
//
// In `list[index][field] = value`, the index "constructor" leads to `Array`. No proxy can prevent that for a function's
// own objects, no filter of arguments knows what a function will split or decode, and a library must not freeze the
// built-in objects of its user's process. They are therefore compared after the functions have run, and repaired.
import { visiblePrototypeOf } from './assigned.ts'
import type { Container } from './values.ts'

// A repair must not call anything that may have been overwritten, such as a method of arrays or of `Object`.
const { defineProperty, deleteProperty, getOwnPropertyDescriptor, ownKeys } = Reflect
const { get, getPrototypeOf, setPrototypeOf } = Reflect
const { is, keys } = Object
const FUNCTION = Function

/** A built-in object as the application has left it, with its polyfills. */
interface Saved {
  readonly name: string
  readonly object: Container
  readonly prototype: object | null
  readonly properties: ReadonlyMap<string | symbol, PropertyDescriptor>
  /** An assignment either adds an enumerable key, or changes one of the writable properties. */
  readonly enumerableCount: number
  readonly writable: readonly { readonly key: string; readonly value: unknown }[]
}

interface SavedObjects {
  readonly all: readonly Saved[]
  /** Nine in ten objects are methods without members, which have a cheaper comparison than the others. */
  readonly bare: readonly object[]
  readonly others: readonly Saved[]
}

let saved: SavedObjects | undefined

/** Accepts the built-in objects as they are. Call it before functions run, and {@link repairBuiltIns} without an `await`. */
export function saveBuiltIns(): void {
  if (saved !== undefined && areUnchanged(saved)) return
  // Everything that string keys lead to from a JSON value. The loop also visits the entries that it adds.
  const names = new Map<unknown, string>(
    [Object, Array, Function, String, Number, Boolean].map((type) => [type, type.name]),
  )
  const found: Saved[] = []
  for (const [object, name] of names) {
    const one = savedOf(object as Container, name)
    found.push(one)
    for (const [key, { value, enumerable }] of one.properties) {
      // The members of a method are the application's own, such as the records of a test's spy.
      const isBuiltIn = /^\w+(\.prototype)?$/.test(name) && typeof key === 'string' && !enumerable
      if (isBuiltIn && Object(value) === value && !names.has(value))
        names.set(value, `${name}.${key}`)
    }
  }
  const isBare = ({ object, writable, properties }: Saved): boolean =>
    writable.length === 0 && !properties.has('prototype') && isBareMethod(object)
  const bare = found.filter(isBare).map(({ object }) => object)
  saved = { all: found, bare, others: found.filter((one) => !isBare(one)) }
}

/** Undoes the changes since {@link saveBuiltIns}. If there were any, it returns the error for the function that made them. */
export function repairBuiltIns(): TypeError | undefined {
  if (saved === undefined || areUnchanged(saved)) return undefined
  let changed: string | undefined
  for (const one of saved.all) {
    if (isUnchanged(one)) continue
    const { name, object, prototype, properties } = one
    changed ??= name
    setPrototypeOf(object, prototype)
    for (const key of keys(object)) if (!properties.has(key)) deleteProperty(object, key)
    properties.forEach((property, key) => defineProperty(object, key, property))
  }
  if (changed === undefined) return undefined
  return new TypeError(
    `a function must not change the built-in ${changed}; validate keys and array indexes that come from callers, who can send "__proto__" or "constructor"`,
  )
}

/** Runs a function after {@link saveBuiltIns}. A change of a built-in object replaces its result or error. */
export function repairingBuiltIns<T>(call: () => T): T {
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

/** Runs a function that may not change a built-in object. If a time limit stops it, call {@link repairBuiltIns}. */
export function guardingBuiltIns<T>(call: () => T): T {
  saveBuiltIns()
  return repairingBuiltIns(call)
}

function savedOf(object: Container, name: string): Saved {
  const properties = new Map<string | symbol, PropertyDescriptor>()
  const writable: Saved['writable'][number][] = []
  for (const key of ownKeys(object)) {
    const property = getOwnPropertyDescriptor(object, key) as PropertyDescriptor
    // The descriptor would be invalid if it inherited a `get` that a function has added.
    setPrototypeOf(property, null)
    properties.set(key, property)
    if (property.writable && typeof key === 'string') writable.push({ key, value: property.value })
  }
  const [prototype, enumerableCount] = [getPrototypeOf(object), keys(object).length]
  return { name, object, prototype, properties, enumerableCount, writable }
}

function areUnchanged({ bare, others }: SavedObjects): boolean {
  for (const method of bare) if (!isBareMethod(method)) return false
  for (const one of others) if (!isUnchanged(one)) return false
  return true
}

/** Reading `constructor` tells V8 the shape of the method, from which it knows the prototype without a slow call. */
function isBareMethod(method: object): boolean {
  return (
    method.constructor === FUNCTION &&
    getPrototypeOf(method) === FUNCTION.prototype &&
    keys(method).length === 0
  )
}

/** `get` bypasses the engine's shared cache of properties, which so many rarely used keys would keep missing. */
function isUnchanged({ object, prototype, enumerableCount, writable }: Saved): boolean {
  let isSame = keys(object).length === enumerableCount && getPrototypeOf(object) === prototype
  for (const { key, value } of writable)
    isSame &&=
      is(get(object, key), value) ||
      (key === 'getPrototypeOf' && object[key] === visiblePrototypeOf)
  return isSame
}
