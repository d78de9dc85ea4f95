// Follows a caller's code across `await`, on platforms that have Node's hooks. The hooks slow every promise of the
// process, so they are enabled only while a suspect transaction function runs (ADR 72).
import type { Clock } from '@quorate/core'

interface LocalStorage<T> {
  run<R>(value: T, work: () => R): R
  getStore(): T | undefined
  disable(): void
}

type PromiseHook = (promise: Promise<unknown>) => void

interface NodeModules {
  async_hooks: { AsyncLocalStorage: new <T>() => LocalStorage<T> }
  timers: { setImmediate(task: () => void): object }
  v8: { promiseHooks: { createHook(hooks: Record<'init' | 'settled', PromiseHook>): () => void } }
}

function nodeModule<Name extends keyof NodeModules>(name: Name): NodeModules[Name] | undefined {
  const node = Reflect.get(globalThis, 'process') as
    | { getBuiltinModule?(name: Name): NodeModules[Name] | undefined }
    | undefined
  return node?.getBuiltinModule?.(name)
}

/** A value that a function shares with all asynchronous work that it starts. Always `undefined` in a browser. */
export class AsyncValue<T> {
  #storage: LocalStorage<T> | undefined
  #running = 0

  get(): T | undefined {
    return this.#storage?.getStore()
  }

  /** Calls `work` with the value set. The value may be lost once `work` has settled. */
  async run<R>(value: T, work: () => Promise<R>): Promise<R> {
    const hooks = nodeModule('async_hooks')
    if (hooks === undefined) return work()
    const storage = (this.#storage ??= new hooks.AsyncLocalStorage<T>())
    this.#running++
    try {
      return await storage.run(value, work)
    } finally {
      try {
        if (--this.#running === 0) storage.disable()
      } catch {
        // Some runtimes cannot disable it, because it costs nothing there.
      }
    }
  }
}

/** What resumed code did before it had to wait again. */
export interface Resumed {
  /** Whether it started asynchronous work that is still pending. */
  readonly isPending: boolean
  /** The errors that it threw. They no longer count as unhandled rejections. */
  readonly errors: readonly unknown[]
}

/**
 * Calls `resume` in a task of its own, and observes the promise callbacks that follow. No other code runs between two
 * adjacent tasks, so every promise that is created or settled there belongs to the resumed code.
 */
export async function observeResumed(clock: Clock, resume: () => void): Promise<Resumed> {
  const pending = new Set<Promise<unknown>>()
  const errors: unknown[] = []
  const own = new Set<Promise<unknown>>()
  const settled: PromiseHook = (promise) => {
    pending.delete(promise)
    if (own.has(promise)) return
    own.add(promise.catch((error: unknown) => void errors.push(error)))
  }
  const timers = nodeModule('timers')
  const inTask = (task: () => void): unknown =>
    timers?.setImmediate(task) ?? clock.setTimer(0, task)
  await new Promise<void>((resolve) => {
    let stop: (() => void) | undefined
    inTask(() => {
      stop = startHooks((promise) => void pending.add(promise), settled)
      resume()
    })
    inTask(() => {
      stop?.()
      resolve()
    })
  })
  return { isPending: pending.size > 0, errors }
}

function startHooks(init: PromiseHook, settled: PromiseHook): (() => void) | undefined {
  try {
    return nodeModule('v8')?.promiseHooks.createHook({ init, settled })
  } catch {
    // Other runtimes have the module without the hooks.
    return undefined
  }
}
