// The application's own objects that a command has assigned to the state. In `const user = (state.users[name] ??= {})`,
// `user` is the literal itself and no proxy, yet it must behave like a part of the state until the command ends.
import { isContainer } from './values.ts'
import type { Container } from './values.ts'

export class AssignedObjects {
  /** The members of each object when it was assigned. */
  readonly #before = new Map<Container, Container>()
  /** The objects whose prototypes are removed, so that any key is safe. */
  readonly #stripped: Container[] = []
  readonly #isState: (value: Container) => boolean

  constructor(isState: (value: Container) => boolean) {
    this.#isState = isState
  }

  /** Adds a value and everything in it. */
  add(value: unknown): void {
    if (!isContainer(value) || this.#isState(value) || this.#before.has(value)) return
    const prototype: unknown = Object.getPrototypeOf(value)
    if (prototype !== Object.prototype && prototype !== null && !Array.isArray(value)) return
    if (prototype === Object.prototype && Reflect.setPrototypeOf(value, null))
      this.#stripped.push(value)
    const members = (Array.isArray(value) ? value.slice() : { ...value }) as Container
    this.#before.set(value, members)
    for (const member of Object.values(members)) this.add(member)
  }

  /** Makes the objects what they were. One may be a constant, which would carry this command's changes into the next. */
  restore(): void {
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
