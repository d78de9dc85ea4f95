// Decides whether a read restores the value that a schema view writes (ADR 90). Equal JSON does not prove it, because a
// `toJSON` that drops data drops it on both sides. Instances are therefore also compared by their fields and getters.
import type { Validation } from '@quorate/cluster/internal'

const ISO_TIME = /^"\d{4}-\d\d-\d\dT/

const ISO_DURATION = /^-?P(?:T?-?[\d.]+[YMWDHS])+$/

type Members = Readonly<Record<string, unknown>>

/** A write through a schema. */
interface Write {
  readonly input: unknown
  readonly output: unknown
  /** The JSON of the output. */
  readonly text: string
  /** Runs the schema on JSON, as a read does. */
  read(json: string): Validation
}

/** Whether `reread`, the result of reading a write's text, has all the data of its output. */
export function isRestored(write: Write, reread: unknown, trustToJSON: boolean): boolean {
  const comparison = new Comparison(trustToJSON)
  const isPlaceholder = (instance: object): boolean => writesPlaceholder(instance, write)
  if (
    comparison.isSame(write.output, reread) &&
    ![...comparison.samples.values()].some(isPlaceholder)
  )
    return true
  // If the input itself is stored, the JSON hides nothing that the caller has passed. The two outputs then differ only in
  // what the schema adds at each run, such as the id of an instance.
  return (
    jsonOf(reread) === write.text && new Comparison().isSame(write.input, JSON.parse(write.text))
  )
}

/** `undefined` for a value that JSON cannot write, such as a bigint or a cycle. */
export function jsonOf(value: unknown): string | undefined {
  return attempt(() => JSON.stringify(value))
}

/** Deep equality, in which a property that is `undefined` counts as absent. */
class Comparison {
  /** By prototype, one instance that is stored as a string and may have private state. */
  readonly samples = new Map<unknown, object>()
  /** Fields that `toJSON` omits can form cycles. */
  readonly #visited = new Map<object, Set<object>>()
  readonly #trustToJSON: boolean

  constructor(trustToJSON: boolean = false) {
    this.#trustToJSON = trustToJSON
  }

  isSame(a: unknown, b: unknown): boolean {
    if (a === b || Object.is(a, b)) return true
    // Each instance has its own copy of an arrow function.
    if (typeof a === 'function' && typeof b === 'function') return String(a) === String(b)
    if (!isObject(a) || !isObject(b) || kindOf(a) !== kindOf(b)) return false
    const partners = this.#visited.get(a) ?? new Set()
    if (partners.has(b)) return true
    this.#visited.set(a, partners.add(b))
    if (typeof a['toJSON'] === 'function') return this.#isSameWithJson(a, b)
    if (!Array.isArray(a) && Symbol.iterator in a) return this.#hasSameItems(a, b)
    return hasSameGetters(a, b) && this.#hasSameFields(a, b, Object.keys)
  }

  #isSameWithJson(a: Members, b: Members): boolean {
    const text = jsonOf(a)
    if (text !== jsonOf(b)) return false
    if (this.#trustToJSON) return true
    if (ArrayBuffer.isView(a) || kindOf(a) === 'URL') return true
    const json: unknown = JSON.parse(text ?? 'null')
    // The dates of libraries also remember how they were parsed, which is no part of their value.
    if (ISO_TIME.test(text ?? '') && attempt(() => Number(a) === Number(b)) === true) return true
    // Their durations remember units, such as 1,500 milliseconds for PT1.5S.
    if (typeof json === 'string' && ISO_DURATION.test(json)) return true
    // Only for scalars: the `equals` of an entity often compares just its id.
    if (!isObject(json) && equals(a, a)) return equals(a, b)
    if (Symbol.iterator in a && 'size' in a && isObject(json)) return this.#hasSameItems(a, b)
    if (typeof json === 'string' && !Object.values(a).includes(json))
      this.samples.set(Object.getPrototypeOf(a), a)
    // Getters come first, because they may fill caches in fields.
    return hasSameGetters(a, b) && this.#hasSameFields(a, b, dataFieldsOf)
  }

  #hasSameItems(a: object, b: object): boolean {
    return this.isSame(itemsOf(a), itemsOf(b))
  }

  #hasSameFields(a: Members, b: Members, keysOf: (value: object) => string[]): boolean {
    return [...new Set([...keysOf(a), ...keysOf(b)])].every((key) => this.isSame(a[key], b[key]))
  }
}

/**
 * Whether an instance is stored as a placeholder, such as `<redacted>` or `****1234`. A secret and an id look alike if
 * both keep their content private. They differ when another string is read in their place: the id's JSON changes, while
 * the secret's stays the same. The JSON also stays the same if the schema derives the instance from other properties,
 * but such a schema even accepts an array there.
 */
function writesPlaceholder(instance: object, { output, text, read }: Write): boolean {
  const ignores = (replacement: unknown): boolean => {
    const changed = JSON.stringify(output, function (this: Members, key, value: unknown) {
      return this[key] === instance ? replacement : value
    })
    const result = attempt(() => read(changed))
    return result !== undefined && !result.issues && jsonOf(result.value) === text
  }
  const stored = JSON.parse(JSON.stringify(instance)) as string
  if (!/[*•\p{L}]/u.test(stored)) return false
  const replaced = /[*•]/.test(stored) ? /[*•]/g : /[\p{L}\d]/gu
  return ignores(stored.replace(replaced, (one) => (one === '1' ? '2' : '1'))) && !ignores([])
}

/** Getters reveal private fields. Their results are compared as JSON, since each may return a further instance. */
function hasSameGetters(a: Members, b: Members): boolean {
  if (Array.isArray(a)) return true
  return gettersOf(Object.getPrototypeOf(a) as object | null).every((key) => {
    const [first, other, again] = [a, b, a].map((one) => {
      const value = attempt(() => one[key])
      return typeof value === 'bigint' ? value : jsonOf(value)
    })
    // A getter that depends on the clock differs from itself.
    return first === other || first !== again
  })
}

/** The getters of a class and its superclasses, without those of `Object`. */
function gettersOf(prototype: object | null): string[] {
  const parent = prototype && (Object.getPrototypeOf(prototype) as object | null)
  if (parent === null) return []
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype))
  return [...members.flatMap(([key, member]) => ('get' in member ? key : [])), ...gettersOf(parent)]
}

/** The items of a collection. Those of sets and maps are sorted, since JSON may have them in another order. */
function itemsOf(collection: object): unknown[] {
  const items = Array.from(collection as Iterable<unknown>)
  if (!['Set', 'Map'].includes(kindOf(collection))) return items
  return items
    .map((item) => ({ item, text: jsonOf(item) ?? '' }))
    .sort((a, b) => Number(a.text > b.text) - Number(a.text < b.text))
    .map(({ item }) => item)
}

function dataFieldsOf(value: object): string[] {
  const ignored = value instanceof Error ? 'stack' : 'toJSON'
  return Object.getOwnPropertyNames(value).filter((key) => key !== ignored)
}

function equals(
  a: Partial<Record<'equals' | 'eq', (other: unknown) => unknown>>,
  b: object,
): boolean {
  return attempt(() => (a.equals ?? a.eq)?.call(a, b)) === true
}

/** The name of a class, which is the same in every realm. */
function kindOf(value: object): string {
  return (Object.getPrototypeOf(value) as object | null)?.constructor?.name ?? 'Object'
}

function isObject(value: unknown): value is Members {
  return typeof value === 'object' && value !== null
}

/** Runs code of the application; `undefined` if it throws. */
function attempt<T>(run: () => T): T | undefined {
  try {
    return run()
  } catch {
    return undefined
  }
}
