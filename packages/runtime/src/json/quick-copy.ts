// Copies an ordinary JSON value without converting it to text, which is several times faster.
import type { Container } from './values.ts'

const LEVELS_MAX = 64

/**
 * Returns what parsing the value's JSON and removing the prototypes would return. Returns
 * `undefined` if the value is deep, or has a part that JSON might change or refuse.
 */
export function quickCopy<T>(value: T): T | undefined {
  return copied(value, LEVELS_MAX) as T | undefined
}

function copied(value: unknown, levels: number): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
  // The addition turns -0 into 0, as JSON does.
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : undefined
  if (typeof value !== 'object' || levels === 0 || 'toJSON' in value) return undefined
  const prototype: unknown = Object.getPrototypeOf(value)
  if (Array.isArray(value)) {
    if (prototype !== Array.prototype) return undefined
    const items = value.slice() as unknown[]
    for (let at = 0; at < items.length; at++)
      if ((items[at] = copied(items[at], levels - 1)) === undefined) return undefined
    return items
  }
  if (prototype !== null && prototype !== Object.prototype) return undefined
  const copy = Object.setPrototypeOf({}, null) as Container
  for (const key of Object.keys(value)) {
    const item = (value as Container)[key]
    if (item !== undefined && (copy[key] = copied(item, levels - 1)) === undefined) return undefined
  }
  return copy
}
