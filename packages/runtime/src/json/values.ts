// The values of a replicated state: a tree of JSON values whose objects have no prototype.
import { exactJson } from '@quorate/core'

/** An object or array of the state. */
export type Container = Record<string, unknown>

/** The levels of an argument, a result or `initial`. */
const DEPTH_MAX = 100
const VALUE_TOO_DEEP = `a value must have at most ${DEPTH_MAX} levels`
/**
 * The levels of a state. Recursion to this depth fits the stack. Releases up to 0.3.0 had no such limit, so code that
 * reads a stored state must not recurse further.
 */
export const STATE_DEPTH_MAX = 1_000
/** The message for a state beyond {@link STATE_DEPTH_MAX}. */
export const TOO_DEEP: string = `the state must have at most ${STATE_DEPTH_MAX} levels; keep the nodes of a deep structure in one object, and link them by id`
/** Overheads in V8. A property of a large object has a key, a hash table entry and an index entry; that of a record takes less. */
const BYTES = { element: 12, property: 80, string: 16, container: 48 }

export function isContainer(value: unknown): value is Container {
  return typeof value === 'object' && value !== null
}

/** A checked copy of a JSON value. */
export function copyOf<T>(value: T, name: string): T {
  return withoutPrototypes(JSON.parse(exactJson(value, name)) as T, DEPTH_MAX)
}

/** Removes the prototypes of parsed objects, so that `constructor` and `__proto__` are ordinary keys. */
export function withoutPrototypes<T>(
  value: T,
  depthMax: number = Infinity,
  tooDeep: string = VALUE_TOO_DEEP,
): T {
  if (!isContainer(value)) return value
  if (depthMax <= 0) throw new TypeError(tooDeep)
  if (!Array.isArray(value)) Object.setPrototypeOf(value, null)
  for (const item of Object.values(value)) withoutPrototypes(item, depthMax - 1, tooDeep)
  return value
}

/** An empty container of the same type. */
export function emptyLike(container: Container): Container {
  return (Array.isArray(container) ? [] : Object.setPrototypeOf({}, null)) as Container
}

/** An estimate of the heap that one member of a container takes, in bytes; 0 if the member is absent. */
export function footprint(parent: Container, key: string | number, value: unknown): number {
  let bytes = shallowFootprint(parent, key, value)
  if (!isContainer(value)) return bytes
  const pending = [value]
  for (let next; (next = pending.pop()) !== undefined;) {
    for (const each of Array.isArray(next) ? next.keys() : Object.keys(next)) {
      const member = next[each]
      bytes += shallowFootprint(next, each, member)
      if (isContainer(member)) pending.push(member)
    }
  }
  return bytes
}

function shallowFootprint(parent: Container, key: string | number, value: unknown): number {
  if (value === undefined) return 0
  const bytes = Array.isArray(parent) ? BYTES.element : BYTES.property + textBytes(String(key))
  if (typeof value === 'string') return bytes + BYTES.string + textBytes(value)
  return isContainer(value) ? bytes + BYTES.container : bytes
}

/** A string takes two bytes per character unless all are Latin-1. */
export function textBytes(text: string): number {
  return /[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length
}

/** Throws unless JSON can hold the property. */
export function checkKey(target: Container, key: string | symbol): asserts key is string {
  if (typeof key === 'symbol' || (Array.isArray(target) && !/^(length|0|[1-9]\d{0,8})$/.test(key)))
    throw new TypeError(
      `JSON cannot restore the property ${String(key)}; use indexes in arrays, and string keys in objects`,
    )
}

/** JSON would turn a hole into null. Only written and added positions can be holes. */
export function checkDense(
  array: readonly unknown[],
  previous: ReadonlyMap<string, unknown>,
): void {
  const check = (at: number): void => {
    if (!(at < array.length) || array[at] !== undefined) return
    throw new TypeError(
      `JSON cannot restore an array without a value at index ${at}; remove elements with splice, or store null`,
    )
  }
  for (const key of previous.keys()) check(Number(key))
  for (let at = previous.get('length') as number; at < array.length; at++) check(at)
}
