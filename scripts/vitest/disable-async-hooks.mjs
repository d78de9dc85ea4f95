// Runs before each test file. On Node 20, an AsyncLocalStorage slows every promise of the process from its first use
// until it is disabled. Playwright never disables its own, and the later test files of a worker would pay for it.
import { AsyncLocalStorage } from 'node:async_hooks'
import { afterAll } from 'vitest'

/** @type {Set<AsyncLocalStorage<unknown>>} */
const used = new Set()
const run = Reflect.get(AsyncLocalStorage.prototype, 'run')

AsyncLocalStorage.prototype.run = new Proxy(run, {
  apply(target, storage, args) {
    used.add(storage)
    return Reflect.apply(target, storage, args)
  },
})

afterAll(() => {
  AsyncLocalStorage.prototype.run = run
  for (const storage of used) storage.disable()
})
