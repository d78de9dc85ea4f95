// The application's own objects that a command has assigned to the state. In `const user =
// (state.users[name] ??= {})`, `user` is the literal itself and no proxy, yet it must behave like a
// part of the state until the command ends (ADR 101).
//
// One rule holds at every depth: what is added to the state, or to an adopted object, is adopted. An adopted object
// inherits nothing, so any key is safe. It is reset afterwards, since it may be a constant that serves as a default.
// Only an argument that is pushed to an adopted array keeps its methods.
import { isContainer } from './values.ts'
import type { Container } from './values.ts'

const { getPrototypeOf } = Object

/** Commands are synchronous, and one that calls another is suspended, so only one has adopted objects at a time. */
let running: Pick<AssignedObjects, 'add' | 'suspend'> | undefined
let runningArguments: readonly unknown[] = []

/** Names the arguments of the function that is about to run. */
export function setArguments(args: readonly unknown[]): void {
  runningArguments = args
}

/**
 * Resets the running command's objects until the returned function is called. A command that runs meanwhile may assign the
 * same constant to another record, and neither command must see the other's changes to it.
 */
export function suspendAssigned(): () => void {
  const [args, resume] = [runningArguments, running?.suspend()]
  return () => {
    runningArguments = args
    resume?.()
  }
}

/**
 * The prototype of adopted objects, which is the only way to see a new property of a literal. Objects inherit nothing
 * from it. Asked directly, it has the `constructor` by which lodash and Immer recognize plain objects.
 */
const WATCHER: object = new Proxy(
  Object.create(null, { constructor: { value: Object, configurable: true } }) as Container,
  {
    has: () => false,
    get: (target, key: string, receiver) => (receiver === WATCHER ? target[key] : undefined),
    set(_target, key, value: unknown, receiver: object) {
      running?.add(value)
      const property = { value, writable: true, enumerable: true, configurable: true }
      return Reflect.defineProperty(receiver, key, property)
    },
  },
)

/** Adopted arrays get their own `push`. With another prototype they would be slow, and not deeply equal to other arrays. */
const WATCHED_PUSH: PropertyDescriptor = {
  configurable: true,
  value(this: unknown[], ...items: unknown[]): number {
    for (const item of items) {
      running?.add(item, true)
      this[this.length] = item
    }
    return this.length
  },
}

/**
 * Stands in for `Object.getPrototypeOf` while objects are adopted. A deep merge or clone that compares the prototype with
 * `null` and `Object.prototype` would otherwise take them for class instances, and silently replace or share them.
 */
export function visiblePrototypeOf(value: unknown): unknown {
  const prototype: unknown = getPrototypeOf(value)
  return prototype === WATCHER ? null : prototype
}

/** Returns `false` if `Object` is frozen, or the application has replaced the function itself. */
function exchangeGetPrototypeOf(from: unknown, to: unknown): boolean {
  if (Object.getPrototypeOf === from) Reflect.set(Object, 'getPrototypeOf', to)
  return Object.getPrototypeOf === to
}

/** The objects that one command has adopted. `restore` is correct wherever `add` or `restore` itself was interrupted. */
export class AssignedObjects {
  /** The members of each object when it was adopted. */
  readonly #before = new Map<Container, Container>()
  /** The objects that have lost `Object.prototype`. */
  readonly #stripped = new Set<Container>()
  readonly #isState: (value: Container) => boolean
  #arguments: Set<unknown> | undefined

  constructor(isState: (value: Container) => boolean) {
    this.#isState = isState
  }

  /** Adopts a value and everything in it. Class instances are left alone, for `Draft.finish` to refuse. */
  add(value: unknown, isPushed: boolean = false): void {
    if (!isContainer(value) || this.#isState(value)) return
    // A pushed argument still loses its methods if it is then assigned.
    const wasSpared = !isPushed && this.#arguments?.delete(value) === true
    if (this.#before.has(value) && !wasSpared) return
    const [isArray, prototype] = [Array.isArray(value), Reflect.getPrototypeOf(value)]
    if (!isArray && prototype !== Object.prototype && prototype !== null) return
    const members = membersOf(value)
    if (!this.#before.has(value)) this.#before.set(value, members)
    if (this.#before.size === 1) this.#becomeRunning()
    if (prototype === Object.prototype && !(isPushed && this.#isArgument(value)))
      this.#stripped.add(value)
    this.#watch(value)
    for (const member of Object.values(members)) this.add(member, isPushed)
  }

  /** Restores the objects. The returned function adopts them again, with their present members. */
  suspend(): () => void {
    const saved = Array.from(this.#before, ([object, before]) => ({
      object,
      before,
      present: membersOf(object),
    }))
    this.restore()
    return () => {
      for (const { object, before, present } of saved) {
        this.#before.set(object, before)
        this.#watch(object)
        setMembers(object, present)
      }
      this.#becomeRunning()
    }
  }

  #becomeRunning(): void {
    running = { add: this.add.bind(this), suspend: () => this.suspend() }
  }

  #watch(object: Container): void {
    if (this.#stripped.has(object)) {
      const isHidden = exchangeGetPrototypeOf(getPrototypeOf, visiblePrototypeOf)
      Reflect.setPrototypeOf(object, isHidden ? WATCHER : null)
    } else if (Array.isArray(object) && !Object.hasOwn(object, 'push'))
      Reflect.defineProperty(object, 'push', WATCHED_PUSH)
  }

  #isArgument(value: Container): boolean {
    if (this.#arguments !== undefined) return this.#arguments.has(value)
    // The loop also visits the entries that it adds.
    const found = new Set(runningArguments.filter(isContainer))
    for (const one of found)
      if (!this.#isState(one))
        for (const part of Object.values(one)) if (isContainer(part)) found.add(part)
    return (this.#arguments = found).has(value)
  }

  /** Makes the objects what they were. One may be a constant, which would carry this command's changes into the next. */
  restore(): void {
    if (this.#before.size === 0) return
    running = undefined
    exchangeGetPrototypeOf(visiblePrototypeOf, getPrototypeOf)
    for (const [object, members] of this.#before) {
      setMembers(object, members)
      if (this.#stripped.has(object)) Reflect.setPrototypeOf(object, Object.prototype)
      else if (object['push'] === WATCHED_PUSH.value) Reflect.deleteProperty(object, 'push')
    }
    this.#before.clear()
  }
}

function membersOf(object: Container): Container {
  return (Array.isArray(object) ? object.slice() : { ...object }) as Container
}

function setMembers(object: Container, members: Container): void {
  for (const key of Object.keys(object))
    if (!Object.hasOwn(members, key)) Reflect.deleteProperty(object, key)
  for (const key of Object.getOwnPropertyNames(members))
    if (object[key] !== members[key]) Reflect.set(object, key, members[key])
}
