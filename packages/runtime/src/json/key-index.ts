// Lists the keys of large objects quickly. `Object.keys` blocks for half a second on a million keys; a set is copied in
// a few milliseconds.
import type { Container } from './values.ts'

const INDEXED_KEYS_MIN = 4_096
/** One in this many added keys makes its object be counted. A prime, so that no write pattern hides an object. */
const SAMPLE_EVERY = 1_021

interface Keys {
  readonly integers: Set<number>
  readonly names: Set<string>
}

/** The keys of the large objects of one tree. It must be told of every added and deleted key. */
export class KeyIndex {
  readonly #indexed = new WeakMap<Container, Keys>()
  #additions = 0

  isLarge(object: Container): boolean {
    return this.#indexed.has(object)
  }

  /** A new list of an object's keys, in the order of `Object.keys`. */
  keysOf(object: Container): (string | number)[] {
    const known = this.#indexed.get(object)
    if (known !== undefined) {
      // A typed array sorts without a comparison function, which takes a second on a million keys.
      const integers: (string | number)[] = Array.from(new Uint32Array(known.integers).sort())
      return integers.concat([...known.names])
    }
    const keys = Object.keys(object)
    if (keys.length < INDEXED_KEYS_MIN) return keys
    this.#indexed.set(object, { integers: new Set(), names: new Set() })
    for (const key of keys) this.added(object, key)
    return keys
  }

  /** The keys in no order, without listing those of a large object at once. Keys that change meanwhile may be missed. */
  *iterate(object: Container): Generator<string, void> {
    const known = this.#indexed.get(object)
    for (const keys of known === undefined ? [this.keysOf(object)] : [known.integers, known.names])
      for (const key of keys) yield `${key}`
  }

  added(object: Container, key: string): void {
    const known = this.#indexed.get(object)
    if (known === undefined) {
      if (++this.#additions % SAMPLE_EVERY === 0) this.keysOf(object)
    } else if (isInteger(key)) known.integers.add(Number(key))
    else known.names.add(key)
  }

  deleted(object: Container, key: string): void {
    const known = this.#indexed.get(object)
    if (known?.names.delete(key) === false) known.integers.delete(Number(key))
  }
}

/** Whether objects list this key in numeric order, before the others. */
export function isInteger(key: string): boolean {
  return /^(0|[1-9]\d{0,9})$/.test(key) && Number(key) < 2 ** 32 - 1
}
