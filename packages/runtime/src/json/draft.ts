// One function's access to the state. A proxy records each write, so a command costs only what it touches.
//
// Writes go to the state itself, and are undone before anything else can see them. The undo must be exact, or the replica
// that runs a command would order its keys unlike the others. A deleted key therefore stays in place with the value
// `undefined`, and the proxy hides it; a key that is added again is listed last, although it has not moved.
//
// A time limit or a stack overflow can end a function in the middle of a trap, and the function may catch the overflow.
// So a trap records how to undo a write before it writes, and a record without its write has no effect.
import { AssignedObjects } from './assigned.ts'
import { ROOT, effectsOf } from './effects.ts'
import type { Effects, Position, Visited, Written } from './effects.ts'
import { isInteger } from './key-index.ts'
import type { KeyIndex } from './key-index.ts'
import { checkKey, isContainer } from './values.ts'
import type { Container } from './values.ts'

/** The keys that the drafts of a batch have added to each written object, in order. */
export type AddedKeys = Map<Container, string[]>

/** Every proxy has this key, which lets a draft recognize the proxies of other drafts. */
const PROXY = Symbol('proxy')

interface Undoable extends Written {
  /** The keys that were not in place, not even as deleted. */
  readonly created: string[]
}

export class Draft {
  /** The proxy of the root. */
  readonly root: Container
  /** By container, and by proxy. */
  readonly #visited = new Map<unknown, Visited>()
  /** The proxies that are not yet keys of `#visited`. A new key is costly, and only assigned objects are looked up. */
  readonly #unlisted: Visited[] = []
  readonly #written = new Map<Container, Undoable>()
  readonly #added: AddedKeys | undefined
  readonly #guardsAssigned: boolean
  readonly #index: KeyIndex | undefined
  readonly #traps: ProxyHandler<Container>
  #assigned: AssignedObjects | undefined
  #isWritable: boolean
  /** Whether the written properties may hold the function's own objects. */
  #holdsAssigned = true

  /**
   * @param added - shared by the drafts of a batch; without it, the draft is read-only
   * @param guardsAssigned - whether assigned objects are treated as {@link AssignedObjects}
   * @param index - lists the keys of large objects as they were before the batch
   * @param position - where `root` is, if it is only a part of the tree
   */
  constructor(
    root: Container,
    added?: AddedKeys,
    guardsAssigned: boolean = false,
    index?: KeyIndex,
    position: Position = ROOT,
  ) {
    this.#guardsAssigned = guardsAssigned
    this.#added = added
    this.#isWritable = added !== undefined
    this.#index = index
    this.#traps = this.#trapsOf(undefined)
    this.root = this.#visit(root, position.parent, position.key).proxy
  }

  /** The proxy of another root of a read-only draft. It takes a fraction of the memory of a new draft. */
  viewOf(root: Container): Container {
    return this.#visit(root, undefined, ROOT.key).proxy
  }

  /**
   * Ends the writes and describes them. Assigned values are replaced by copies, so that no object is in two places.
   *
   * @throws TypeError if an assigned value is not JSON, or makes the state too deep; call `undo` then
   */
  finish(): Effects {
    this.#isWritable = false
    const effects = effectsOf([...this.#written.values()], (value) =>
      isContainer(value) ? (this.#find(value)?.target ?? value) : value,
    )
    this.#holdsAssigned = false
    this.#assigned?.restore()
    return effects
  }

  /** Whether the function has written to one of the properties `names` of `object`, or below one. */
  hasWritten(object: unknown, names: ReadonlySet<string>): boolean {
    for (const { visited, previous } of this.#written.values()) {
      if (visited.target === object) {
        for (const key of previous.keys()) if (names.has(key)) return true
        continue
      }
      for (let at: Position = visited; at.parent !== undefined; at = at.parent)
        if ((at.parent as Visited).target === object && names.has(at.key)) return true
    }
    return false
  }

  /** Reads a property of a container of the state as it was before the function ran. */
  formerValue(container: Container, key: string | number): unknown {
    const previous = this.#written.get(container)?.previous
    return previous?.has(`${key}`) === true ? previous.get(`${key}`) : container[key]
  }

  /** Restores the state. Later drafts of the batch must be undone first. If it is interrupted, call it again. */
  undo(): void {
    this.#isWritable = false
    for (const [target, { previous, created, added, addedBefore }] of this.#written) {
      for (const [key, value] of previous) target[key] = value
      if (Array.isArray(target)) target.length = previous.get('length') as number
      for (const key of created) delete target[key]
      added.length = addedBefore
    }
    this.#assigned?.restore()
    this.#written.clear()
  }

  /** @param large - the object that the traps serve instead of their proxy's target */
  #trapsOf(large: Container | undefined): ProxyHandler<Container> {
    const traps: ProxyHandler<Container> = {
      get: (target, key) => this.#get(large ?? target, key as string),
      set: (target, key, value) => this.#set(large ?? target, key, value),
      deleteProperty: (target, key) => this.#delete(large ?? target, key),
      has: (target, key) => key === PROXY || (large ?? target)[key as string] !== undefined,
      getOwnPropertyDescriptor: (target, key) => this.#descriptorOf(large ?? target, key as string),
      defineProperty: () => this.#isWritable && refuseReflection(),
      preventExtensions: refuseReflection,
      setPrototypeOf: refuseReflection,
    }
    // A query has no deleted keys to hide, and lists a small object faster without the trap.
    if (this.#isWritable || large !== undefined)
      traps.ownKeys = (target) => this.#keysOf(large ?? target)
    return traps
  }

  #visit(target: Container, parent: Position | undefined, key: string): Visited {
    const depth = parent === undefined ? 0 : parent.depth + 1
    // Engines check the result of `ownKeys` against all keys of the proxy's target, which they sort first. A large object
    // therefore has a small stand-in as the target. Its one member is for `console.log`, which bypasses traps.
    const proxy =
      this.#index?.isLarge(target) === true
        ? new Proxy({ __proto__: null, members: target }, this.#trapsOf(target))
        : new Proxy(target, this.#traps)
    const visited = { target, parent, key, depth, proxy }
    if (this.#isWritable) this.#unlisted.push(visited)
    this.#visited.set(target, visited)
    return visited
  }

  /** Looks up a container of the state, or its proxy. */
  #find(value: Container): Visited | undefined {
    for (let last; (last = this.#unlisted.at(-1)) !== undefined; this.#unlisted.pop())
      this.#visited.set(last.proxy, last)
    return this.#visited.get(value)
  }

  #get(target: Container, key: string): unknown {
    const value = target[key]
    if (!isContainer(value) || this.#isAssigned(target, key)) return value
    // An untrusted index of "__proto__" must not reach the prototype of arrays.
    if (value === (Array.prototype as unknown)) return undefined
    return (this.#visited.get(value) ?? this.#visit(value, this.#visited.get(target), key)).proxy
  }

  /**
   * An assigned value is the function's own object or already a proxy, and must keep its identity. Any other container
   * needs a proxy, or writes to it would bypass the log. That includes the previous value after a failed write.
   */
  #isAssigned(target: Container, key: string): boolean {
    const previous = this.#holdsAssigned ? this.#written.get(target)?.previous : undefined
    return previous?.has(key) === true && previous.get(key) !== target[key]
  }

  #delete(target: Container, key: string | symbol): true {
    // Writing `undefined` beyond the end of an array would extend it.
    if (this.#isWritable && !Object.hasOwn(target, key)) return true
    return this.#set(target, key, undefined)
  }

  #set(target: Container, key: string | symbol, value: unknown): true {
    if (!this.#isWritable) throw new TypeError('only a running command can change the state')
    checkKey(target, key)
    if (isContainer(value)) this.#adopt(value)
    const { previous, created, added } = this.#written.get(target) ?? this.#beginWrites(target)
    if (!Array.isArray(target)) {
      if (!(key in target)) created.push(key)
      if (target[key] === undefined) added.push(key)
    } else if (key === 'length') {
      const end = Math.min(target.length, previous.get('length') as number)
      // For an invalid length, the assignment below throws.
      for (let at = Number(value) >>> 0; at < end; at++)
        if (!previous.has(`${at}`)) previous.set(`${at}`, target[at])
    }
    if (!previous.has(key)) previous.set(key, target[key])
    target[key] = value
    return true
  }

  #adopt(value: Container): void {
    if (!this.#guardsAssigned) return
    this.#assigned ??= new AssignedObjects(
      (each) => PROXY in each || this.#find(each) !== undefined,
    )
    this.#assigned.add(value)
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
    const value = target[key]
    if (value === undefined) return undefined
    if (Array.isArray(target) && (key === 'length' || !Object.hasOwn(target, key)))
      return Reflect.getOwnPropertyDescriptor(target, key)
    if (!isContainer(value)) return { value, writable: true, enumerable: true, configurable: true }
    // A getter, because `Object.keys` asks for every descriptor, and must not cost a proxy for each member.
    return { configurable: true, enumerable: true, get: () => this.#get(target, key) }
  }

  /** The keys in the order of a plain object: integers ascending, then the others as they were added. */
  #keysOf(target: Container): string[] {
    const stored =
      this.#index?.isLarge(target) === true
        ? this.#index.keysOf(target).map(String)
        : Object.getOwnPropertyNames(target)
    const added = this.#added?.get(target)
    if (added === undefined) return stored
    // A key that was added twice has the position of its last addition.
    const last = new Set([...added].reverse())
    const keys = stored
      .filter((key) => !last.has(key))
      .concat([...last].reverse())
      .filter((key) => target[key] !== undefined)
    if (!added.some(isInteger)) return keys
    const integers = keys.filter(isInteger).sort((a, b) => Number(a) - Number(b))
    return integers.concat(keys.filter((key) => !isInteger(key)))
  }
}

function refuseReflection(): never {
  throw new TypeError(
    'the state cannot be frozen, or get a prototype or property descriptor; change it by assignment, or work on a copy from JSON.parse(JSON.stringify(part))',
  )
}
