// The application's own objects that a command has assigned to the state. In `const user = (state.users[name] ??= {})`,
// `user` is the literal itself and no proxy, yet it must behave like a part of the state until the command ends.
import { isContainer } from './values.ts'
import type { Container } from './values.ts'

/** Commands are synchronous, so only one has assigned objects at a time. */
let adopt: ((value: unknown) => void) | undefined

/** A prototype without properties that sees each new property, as in `user.tags ??= {}`. */
const WATCHER: object = new Proxy(Object.create(null) as object, {
  set(_target, key, value: unknown, receiver: object) {
    adopt?.(value)
    const property = { value, writable: true, enumerable: true, configurable: true }
    return Reflect.defineProperty(receiver, key, property)
  },
})

export class AssignedObjects {
  /** The members of each object when it was assigned. */
  readonly #before = new Map<Container, Container>()
  /** The objects whose prototypes are removed, so that any key is safe. */
  readonly #stripped: Container[] = []
  readonly #isState: (value: Container) => boolean

  constructor(isState: (value: Container) => boolean) {
    this.#isState = isState
  }

  /** Adds a value and everything in it. Members get no watcher, since deep merges would not take them for plain objects. */
  add(value: unknown, replacement: object | null = WATCHER): void {
    if (!isContainer(value) || this.#isState(value) || this.#before.has(value)) return
    const prototype: unknown = Object.getPrototypeOf(value)
    if (prototype !== Object.prototype && prototype !== null && !Array.isArray(value)) return
    if (prototype === Object.prototype && Reflect.setPrototypeOf(value, replacement))
      this.#stripped.push(value)
    const members = (Array.isArray(value) ? value.slice() : { ...value }) as Container
    if (this.#before.size === 0) adopt = (member) => this.add(member)
    this.#before.set(value, members)
    for (const member of Object.values(members)) this.add(member, null)
  }

  /** Makes the objects what they were. One may be a constant, which would carry this command's changes into the next. */
  restore(): void {
    adopt = undefined
    for (const [object, members] of this.#before) {
      for (const key of Object.keys(object))
        if (!Object.hasOwn(members, key)) Reflect.deleteProperty(object, key)
      for (const key of Object.getOwnPropertyNames(members))
        if (object[key] !== members[key]) Reflect.set(object, key, members[key])
    }
    for (const object of this.#stripped.splice(0)) Reflect.setPrototypeOf(object, Object.prototype)
    this.#before.clear()
  }
}
