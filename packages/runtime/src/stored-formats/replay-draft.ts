// Runs a command of a log that release 0.2.0 wrote, on the state itself. The result must equal that
// release's, including the order of keys after a rollback, so this file must not change. The test
// `upgrade/custom-stores` needs it.
import { checkDense, checkKey, copyOf, isContainer } from '../json/values.ts'
import type { Container } from '../json/values.ts'

/** One command's access to the state. */
export class ReplayDraft {
  readonly #proxies = new Map<Container, Container>()
  /** The previous values of the written properties; `undefined`: absent. */
  readonly #written = new Map<Container, Map<string, unknown>>()
  #isWritable = true
  readonly #traps: ProxyHandler<Container> = {
    get: (target, key: string) => {
      const value = target[key]
      // An assigned value is a new object or already a proxy, and must keep its identity.
      return isContainer(value) && !this.#written.get(target)?.has(key) ? this.of(value) : value
    },
    set: (target, key, value) => {
      this.#remember(target, key)
      if (key === 'length' && Array.isArray(target)) {
        for (let at = Math.max(0, Number(value)); at < target.length; at++)
          this.#remember(target, `${at}`)
      }
      return Reflect.set(target, key, value)
    },
    deleteProperty: (target, key) => {
      this.#remember(target, key)
      return Reflect.deleteProperty(target, key)
    },
    defineProperty: () => false,
    preventExtensions: () => false,
    setPrototypeOf: () => false,
  }

  /** The proxy of a part of the state. */
  of(target: Container): Container {
    const proxy = this.#proxies.get(target) ?? new Proxy(target, this.#traps)
    this.#proxies.set(target, proxy)
    return proxy
  }

  /**
   * Replaces the assigned values by copies, so that no object is shared between two places.
   *
   * @throws TypeError if one of them is not JSON; call `rollBack` then
   */
  commit(): void {
    this.#isWritable = false
    for (const [target, previous] of this.#written) {
      if (Array.isArray(target)) checkDense(target, previous)
      for (const key of previous.keys()) {
        if (target[key] === undefined) delete target[key]
        else target[key] = copyOf(target[key], `the state's ${key}`)
      }
    }
  }

  rollBack(): void {
    this.#isWritable = false
    for (const [target, previous] of this.#written) {
      for (const [key, value] of previous) {
        if (value === undefined) delete target[key]
        else target[key] = value
      }
    }
  }

  #remember(target: Container, key: string | symbol): void {
    if (!this.#isWritable) throw new TypeError('only a running command can change the state')
    const isArray = Array.isArray(target)
    checkKey(target, key)
    const previous =
      this.#written.get(target) ??
      new Map<string, unknown>(isArray ? [['length', target.length]] : [])
    this.#written.set(target, previous)
    if (!previous.has(key)) previous.set(key, target[key])
  }
}
