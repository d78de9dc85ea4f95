// A view of a tree at one moment, which stays readable while the tree changes: each change first saves what it replaces.
import type { KeyIndex } from './key-index.ts'
import { emptyLike, isContainer } from './values.ts'
import type { Container } from './values.ts'

type Key = string | number

interface Saved {
  /** The keys of an object, or the length of an array. */
  readonly keys: readonly Key[] | number
  readonly values: Map<string, unknown>
}

export class Capture {
  readonly #index: KeyIndex
  readonly #saved = new Map<Container, Saved>()
  /** The containers that have changed, and their ancestors. */
  readonly #changed = new Set<Container>()

  constructor(index: KeyIndex) {
    this.#index = index
  }

  /** Called for each container on the path of a change. */
  touch(container: Container): void {
    this.#changed.add(container)
  }

  /** Called before a member changes. */
  save(container: Container, key: Key): void {
    const { values } = this.#savedOf(container)
    if (!values.has(`${key}`)) values.set(`${key}`, container[key])
  }

  keysOf(container: Container): Iterable<Key> {
    const isKept = this.#saved.has(container) || this.#index.isLarge(container)
    const keys = isKept ? this.#savedOf(container).keys : this.#currentKeys(container)
    return typeof keys === 'number' ? Array.prototype.keys.call({ length: keys }) : keys
  }

  /** A member, which must be read through this view too if it is a container. */
  member(container: Container, key: Key): unknown {
    const values = this.#saved.get(container)?.values
    return values?.has(`${key}`) === true ? values.get(`${key}`) : container[key]
  }

  /** A value as it was. It is valid until the next change. */
  restored(value: unknown): unknown {
    if (!isContainer(value) || !this.#changed.has(value)) return value
    const copy = emptyLike(value)
    for (const key of this.keysOf(value)) copy[key] = this.restored(this.member(value, key))
    return copy
  }

  /** Roughly the length of a value's JSON; counting stops above `max`. `Infinity` if it has more than `levels` levels. */
  sizeOf(value: unknown, max: number, levels: number): number {
    let size = 8 + (typeof value === 'string' ? value.length : 0)
    if (!isContainer(value)) return size
    if (levels <= 0) return Infinity
    // Most of a snapshot is small containers that have not changed, which are much faster to read directly.
    if (!this.#saved.has(value) && !this.#index.isLarge(value)) {
      if (Array.isArray(value)) {
        for (let at = 0; at < value.length && size <= max; at++)
          size += `${at}`.length + this.sizeOf(value[at], max - size, levels - 1)
      } else {
        for (const key in value) {
          if (size > max) break
          size += key.length + this.sizeOf(value[key], max - size, levels - 1)
        }
      }
      return size
    }
    for (const key of this.keysOf(value)) {
      if (size > max) break
      size += `${key}`.length + this.sizeOf(this.member(value, key), max - size, levels - 1)
    }
    return size
  }

  #savedOf(container: Container): Saved {
    let saved = this.#saved.get(container)
    if (saved === undefined)
      this.#saved.set(
        container,
        (saved = { keys: this.#currentKeys(container), values: new Map() }),
      )
    return saved
  }

  #currentKeys(container: Container): Saved['keys'] {
    return Array.isArray(container) ? container.length : this.#index.keysOf(container)
  }
}
