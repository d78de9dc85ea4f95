// Estimates the heap that objects save by having the same property names, which engines store only once.
// One price per property would either waste most of the heap on records, or let dictionaries exhaust the heap.
//
// The estimate can differ between replicas. That is safe, because applying a command never depends on the quota (ADR 57).
// The charges of end users are replicated, so they are computed without these savings.
import { isInteger } from './key-index.ts'
import { BYTES, footprint, textBytes } from './values.ts'
import type { Container } from './values.ts'

/** The cost of an object with a shared shape. A property takes 8 bytes, and 24 if it holds a fraction or a timestamp. */
const SHARED_BYTES = { object: 26, property: 20 }
/** V8 parses a larger object into a hash table. */
const NAMES_MAX = 127
/** The limits of the table: first names, and shapes that have the same first name. */
const FIRST_NAMES_MAX = 512
const VARIANTS_MAX = 32
/** After this many objects of unknown shapes, the shapes that only one object has make room for others. */
const PRUNE_EVERY = 1_024

interface Shape {
  readonly names: readonly string[]
  /** What each object after the first saves. */
  readonly savedBytes: number
  objects: number
}

/** The counts of {@link Shapes}, as JSON. */
export type SavedShapes = readonly [savedBytes: number, shapes: readonly (readonly Shape[])[]]

/** Makes a subclass add its fields to an existing object. */
const Existing = function (object: object) {
  return object
} as unknown as new (object: object) => object

/** Marks an object invisibly. A `WeakSet` with millions of members would slow down every garbage collection. */
class Reshaped extends Existing {
  readonly #isReshaped = true

  static add(object: object): object {
    return new Reshaped(object)
  }

  static has(object: object): boolean {
    return #isReshaped in object && object.#isReshaped
  }
}

/** Counts objects by their shape, which is their list of names. An object that is not counted saves nothing. */
export class Shapes {
  /** By how much the objects are smaller than their footprint. */
  savedBytes = 0
  readonly #byFirstName = new Map<string | undefined, Shape[]>()
  #misses = 0

  readonly add = (object: Container, names: readonly string[]): void => {
    if (Reshaped.has(object)) return
    const shape = this.#find(names)
    if (shape === undefined) this.#learn(names)
    else if (shape.objects++ > 0) this.savedBytes += shape.savedBytes
  }

  readonly remove = (object: Container, names: readonly string[]): void => {
    const shape = Reshaped.has(object) ? undefined : this.#find(names)
    if (shape === undefined || shape.objects === 0) return
    if (--shape.objects > 0) this.savedBytes -= shape.savedBytes
  }

  get saved(): SavedShapes {
    return [this.savedBytes, [...this.#byFirstName.values()]]
  }

  set saved([savedBytes, shapes]: SavedShapes) {
    this.savedBytes = savedBytes
    this.#byFirstName.clear()
    for (const variants of shapes) this.#byFirstName.set(variants[0]?.names[0], [...variants])
  }

  /** Adds the objects of a member, and returns the estimate of its heap. */
  measure(parent: Container, key: string, value: unknown): number {
    const savedBefore = this.savedBytes
    const bytes = footprint(parent, key, value, this.add)
    return bytes - (this.savedBytes - savedBefore)
  }

  /** Call it before an object gains or loses a property, which may turn the object into a hash table permanently. */
  reshape(object: Container): void {
    if (Reshaped.has(object)) return
    this.remove(object, Object.keys(object))
    Reshaped.add(object)
  }

  #find(names: readonly string[]): Shape | undefined {
    return this.#byFirstName.get(names[0])?.find((shape) => areEqual(shape.names, names))
  }

  #learn(names: readonly string[]): void {
    const [first] = names
    // Integer keys are listed first. Each object stores them by itself.
    if (first === undefined || names.length > NAMES_MAX || isInteger(first)) return
    if (++this.#misses % PRUNE_EVERY === 0) this.#prune()
    const variants = this.#byFirstName.get(first) ?? []
    if (variants.length >= VARIANTS_MAX) return
    if (variants.length === 0 && this.#byFirstName.size >= FIRST_NAMES_MAX) return
    let savedBytes = BYTES.container - SHARED_BYTES.object
    for (const name of names) savedBytes += BYTES.property + textBytes(name) - SHARED_BYTES.property
    this.#byFirstName.set(first, variants.concat({ names, savedBytes, objects: 1 }))
  }

  #prune(): void {
    for (const [first, variants] of this.#byFirstName) {
      const shared = variants.filter(({ objects }) => objects > 1)
      if (shared.length > 0) this.#byFirstName.set(first, shared)
      else this.#byFirstName.delete(first)
    }
  }
}

function areEqual(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at])
}
