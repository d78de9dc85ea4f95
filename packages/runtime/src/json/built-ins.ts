// Keeps callers' keys from changing the built-in objects that the whole host shares (prototype pollution).
//
// In `list[index][field] = value`, the index "constructor" leads to `Array`. No proxy can prevent that for a function's
// own objects, and a library must not freeze the built-in objects of its user's process. They are therefore compared
// after a function has run, and repaired. Comparing all of them costs as much as a small query, so a call compares
// `Object.prototype` and the objects that its input names (ADR 101).
import { isContainer } from './values.ts'

// A repair must not call anything that may have been overwritten, such as a method of arrays or of `Object`. Nor may it
// leave a loop early or destructure an array, which would call a `return` that was added to `Object.prototype`.
const { defineProperty, deleteProperty, getOwnPropertyDescriptor, ownKeys } = Reflect
const { get, getPrototypeOf, setPrototypeOf } = Reflect
const { is, keys } = Object

/** Beyond this many characters of input, comparing everything is cheaper than searching for names. */
const SEARCH_LENGTH_MAX = 4_096
/** What each value counts towards that length. It also bounds the depth of the search. */
const VALUE_LENGTH = 16

/** A built-in object, and how the application has left it, with its polyfills. */
class BuiltIn {
  readonly name: string
  readonly #object: object
  #prototype: object | null = null
  #properties = new Map<string | symbol, PropertyDescriptor>()
  /** An assignment either adds an enumerable key, or changes one of the writable properties. */
  #enumerableCount = -1
  #writable: { readonly key: string; readonly value: unknown }[] = []
  #isWatched = false

  constructor(object: object, name: string) {
    this.#object = object
    this.name = name
  }

  /** Accepts the object as it is, and has it compared when the running function ends. */
  watch(): void {
    if (this.#isWatched) return
    if (!this.#isUnchanged()) this.#save()
    watched[watched.length] = this
    this.#isWatched = true
  }

  /** Undoes the changes since `watch`, except for polyfills. Returns whether there were any. */
  repair(): boolean {
    this.#isWatched = false
    if (this.#isUnchanged()) return false
    const object = this.#object
    let hasChanged = getPrototypeOf(object) !== this.#prototype
    setPrototypeOf(object, this.#prototype)
    for (const key of new Set([...keys(object), ...this.#properties.keys()])) {
      const before = this.#properties.get(key)
      const now = getOwnPropertyDescriptor(object, key)
      if (before && now && (!before.writable || is(before.value, now.value))) continue
      // Callers send only JSON, so a new function comes from the application.
      const isPolyfill = typeof now?.value === 'function' && !catalog?.all.has(now.value)
      if (isPolyfill && object !== Object.prototype) continue
      hasChanged = true
      if (before === undefined) deleteProperty(object, key)
      else defineProperty(object, key, before)
    }
    return hasChanged
  }

  #save(): void {
    const object = this.#object
    this.#enumerableCount = -1
    this.#properties.clear()
    this.#writable = []
    for (const key of ownKeys(object)) {
      const property = getOwnPropertyDescriptor(object, key) as PropertyDescriptor
      // The descriptor would be invalid if it inherited a `get` that a function has added.
      setPrototypeOf(property, null)
      this.#properties.set(key, property)
      if (property.writable && typeof key === 'string')
        this.#writable.push({ key, value: property.value })
    }
    this.#prototype = getPrototypeOf(object)
    this.#enumerableCount = keys(object).length
  }

  #isUnchanged(): boolean {
    const object = this.#object
    let isSame = keys(object).length === this.#enumerableCount
    for (const { key, value } of this.#writable) isSame &&= is(get(object, key), value)
    return isSame && getPrototypeOf(object) === this.#prototype
  }
}

/** Everything that string keys lead to from a JSON value. */
interface Catalog {
  readonly all: ReadonlyMap<unknown, BuiltIn>
  /** The inherited methods, by their names in lower case. */
  readonly methods: ReadonlyMap<string, readonly BuiltIn[]>
  /** Finds those names, and what can lead to any object: `constructor`, `__proto__`, or a letter in a URL or JSON escape. */
  readonly names: RegExp
}

let catalog: Catalog | undefined
/** Functions are synchronous, so only one is guarded at a time. */
let watched: BuiltIn[] = []
/** Positive while the input of a running function is searched. */
let searchLength = 0

/**
 * Runs a function. A change of a built-in object replaces its result or error. If a time limit stops it, call
 * {@link repairBuiltIns}.
 *
 * @param input - what the caller has sent; without it, all built-in objects are compared
 */
export function guardingBuiltIns<T>(call: () => T, input?: readonly unknown[]): T {
  catalog ??= newCatalog()
  catalog.all.get(Object.prototype)?.watch()
  searchLength = SEARCH_LENGTH_MAX
  if (input === undefined) watchAll()
  else noteInput(input)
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

/** Watches the built-in objects that a value names. Call it before the running function gets the value. */
export function noteInput(value: unknown): void {
  if (searchLength <= 0 || catalog === undefined) return
  searchLength -= VALUE_LENGTH + (typeof value === 'string' ? value.length : 0)
  if (searchLength <= 0) watchAll()
  else if (Array.isArray(value)) for (const item of value) noteInput(item)
  else if (isContainer(value)) for (const key of keys(value)) noteInput([key, value[key]])
  else if (typeof value === 'string')
    for (const name of value.match(catalog.names) ?? []) {
      const methods = catalog.methods.get(name.toLowerCase())
      if (methods === undefined) return watchAll()
      for (const method of methods) method.watch()
    }
}

/** Ends the guard of a function, and undoes its changes. If there were any, it returns the error for the function. */
export function repairBuiltIns(): TypeError | undefined {
  searchLength = 0
  let changed: string | undefined
  for (const one of watched) if (one.repair()) changed ??= one.name
  watched = []
  if (changed === undefined) return undefined
  return new TypeError(
    `a function must not change the built-in ${changed}; validate keys and array indexes that come from callers, who can send "__proto__" or "constructor"`,
  )
}

function watchAll(): void {
  searchLength = 0
  catalog?.all.forEach((one) => one.watch())
}

function newCatalog(): Catalog {
  const [all, methods] = [new Map<unknown, BuiltIn>(), new Map<string, BuiltIn[]>()]
  const add = (object: object, name: string): BuiltIn =>
    all.get(object) ?? (all.set(object, new BuiltIn(object, name)).get(object) as BuiltIn)
  for (const type of [Object, Array, Function, String, Number, Boolean])
    for (const owner of [type, type.prototype as object]) {
      const { name } = add(owner, owner === type ? type.name : `${type.name}.prototype`)
      for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
        if (typeof value !== 'function' || key === 'constructor' || /\W/.test(key)) continue
        const [method, word] = [add(value as object, `${name}.${key}`), key.toLowerCase()]
        if (owner !== type) methods.set(word, [...(methods.get(word) ?? []), method])
      }
    }
  const names = String.raw`constructor|__proto__|(?:%|\\u00)[4-7]|\b(?:${[...methods.keys()].join('|')})\b`
  return { all, methods, names: new RegExp(names, 'gi') }
}
