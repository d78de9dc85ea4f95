// One function's access to the state. A proxy records each write, so a command costs only what it touches.
//
// Writes go to the state itself, and are undone before anything else can see them. The undo must be exact, or the replica
// that runs a command would order its keys unlike the others. A deleted key therefore stays in place with the value
// `undefined`, and the proxy hides it; a key that is added again is listed last, although it has not moved.
import { AssignedObjects } from './assigned.ts'
import { effectsOf } from './effects.ts'
import type { Effects, Visited, Written } from './effects.ts'
import { checkKey, isContainer } from './values.ts'
import type { Container } from './values.ts'

/** The keys that the drafts of a batch have added to each written object, in order. */
export type AddedKeys = Map<Container, string[]>

interface Undoable extends Written {
  /** The keys that were not in place, not even as deleted. */
  readonly created: string[]
}

export class Draft {
  /** The proxy of the root. */
  readonly root: Container
  /** By container, and by proxy. */
  readonly #visited = new Map<unknown, Visited>()
  readonly #written = new Map<Container, Undoable>()
  readonly #added: AddedKeys | undefined
  readonly #assigned: AssignedObjects | undefined
  #isWritable: boolean
  readonly #traps: ProxyHandler<Container> = {
    get: (target, key) => this.#get(target, key as string),
    set: (target, key, value) => this.#set(target, key, value),
    deleteProperty: (target, key) => this.#set(target, key, undefined),
    has: (target, key) => target[key as string] !== undefined,
    getOwnPropertyDescriptor: (target, key) => this.#descriptorOf(target, key as string),
    defineProperty: () => false,
    preventExtensions: () => false,
    setPrototypeOf: () => false,
  }

  /**
   * @param added - shared by the drafts of a batch; without it, the draft is read-only
   * @param guardsAssigned - whether assigned objects are treated as {@link AssignedObjects}
   */
  constructor(root: Container, added?: AddedKeys, guardsAssigned: boolean = false) {
    if (guardsAssigned) this.#assigned = new AssignedObjects((value) => this.#visited.has(value))
    this.#added = added
    this.#isWritable = added !== undefined
    // A query has no deleted keys to hide, and enumerates faster without the trap.
    if (this.#isWritable) this.#traps.ownKeys = (target) => this.#keysOf(target)
    this.root = this.#visit(root, undefined, '').proxy
  }

  /**
   * Ends the writes and describes them. Assigned values are replaced by copies, so that no object is in two places.
   *
   * @throws TypeError if an assigned value is not JSON; call `undo` then
   */
  finish(): Effects {
    this.#isWritable = false
    const effects = effectsOf([...this.#written.values()], (value) =>
      isContainer(value) ? (this.#visited.get(value)?.target ?? value) : value,
    )
    this.#assigned?.restore()
    return effects
  }

  /** Restores the state. Later drafts of the batch must be undone first. */
  undo(): void {
    this.#isWritable = false
    for (const [target, { previous, created, added, addedBefore }] of this.#written) {
      for (const [key, value] of previous) target[key] = value
      if (Array.isArray(target)) target.length = previous.get('length') as number
      for (const key of created) delete target[key]
      added.length = addedBefore
    }
    this.#assigned?.restore()
    // A callback that outlives its command must get read-only proxies for the assigned keys too.
    this.#written.clear()
  }

  #visit(target: Container, parent: Visited | undefined, key: string): Visited {
    const depth = parent === undefined ? 0 : parent.depth + 1
    const visited = { target, parent, key, depth, proxy: new Proxy(target, this.#traps) }
    this.#visited.set(target, visited)
    if (this.#isWritable) this.#visited.set(visited.proxy, visited)
    return visited
  }

  #get(target: Container, key: string): unknown {
    const value = target[key]
    // An assigned value is a new object or already a proxy, and must keep its identity.
    if (!isContainer(value) || this.#written.get(target)?.previous.has(key) === true) return value
    // An untrusted index of "__proto__" must not reach the prototype of arrays.
    if (value === (Array.prototype as unknown)) return undefined
    return (this.#visited.get(value) ?? this.#visit(value, this.#visited.get(target), key)).proxy
  }

  #set(target: Container, key: string | symbol, value: unknown): true {
    if (!this.#isWritable) throw new TypeError('only a running command can change the state')
    checkKey(target, key)
    const { previous, created, added } = this.#written.get(target) ?? this.#beginWrites(target)
    if (!Array.isArray(target)) {
      if (!(key in target)) created.push(key)
      if (target[key] === undefined) added.push(key)
    } else if (key === 'length') {
      for (let at = Math.max(0, Math.ceil(Number(value))); at < target.length; at++)
        if (!previous.has(`${at}`)) previous.set(`${at}`, target[at])
    }
    if (!previous.has(key)) previous.set(key, target[key])
    target[key] = value
    this.#assigned?.add(value)
    return true
  }

  #beginWrites(target: Container): Undoable {
    const added = this.#added?.get(target) ?? []
    const previous = new Map<string, unknown>()
    if (Array.isArray(target)) previous.set('length', target.length)
    else this.#added?.set(target, added)
    const visited = this.#visited.get(target) as Visited
    const written = { visited, previous, created: [], added, addedBefore: added.length }
    this.#written.set(target, written)
    return written
  }

  /** Hides deleted keys, and keeps descriptors from exposing the state. */
  #descriptorOf(target: Container, key: string): PropertyDescriptor | undefined {
    const descriptor = Reflect.getOwnPropertyDescriptor(target, key)
    if (descriptor?.value === undefined) return undefined
    if (!isContainer(descriptor.value)) return descriptor
    return { configurable: true, enumerable: true, get: () => this.#get(target, key) }
  }

  #keysOf(target: Container): (string | symbol)[] {
    const added = this.#added?.get(target)
    if (added === undefined) return Reflect.ownKeys(target)
    // An object, because it lists integer keys first.
    const ordered = Object.create(null) as Container
    for (const key of [...Object.keys(target), ...added]) {
      delete ordered[key]
      if (target[key] !== undefined) ordered[key] = true
    }
    return Object.keys(ordered)
  }
}
