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
  process: Record<'on' | 'off', (event: string, listener: (error: unknown) => void) => void> & {
    readonly nextTick: (task: () => void) => void
  }
  timers: { setImmediate(task: () => void): object }
  v8: { promiseHooks: { createHook(hooks: Record<'init' | 'settled', PromiseHook>): () => void } }
}

function nodeModule<Name extends keyof NodeModules>(name: Name): NodeModules[Name] | undefined {
  const node = Reflect.get(globalThis, 'process') as
    | { getBuiltinModule?(name: Name): NodeModules[Name] | undefined }
    | undefined
  return node?.getBuiltinModule?.(name)
}

/** Kept from the start, so that fake timers of a caller's tests do not stop transactions. */
const nextTick = /* @__PURE__ */ (() => nodeModule('process')?.nextTick)()

/** Called from a promise callback: resolves once no other promise callback is ready, without a turn of Node's event loop. */
export function afterMicrotasks(clock: Clock): Promise<void> {
  return new Promise((resolve) => (nextTick ? nextTick(resolve) : clock.defer(resolve)))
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

/** Observes what the code that waits for some promises does once they are settled. Sees nothing in a browser. */
export class ResumedCode {
  /** Its unhandled rejections, which do not end the process. */
  readonly errors: unknown[] = []
  readonly #pending = new Set<Promise<unknown>>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Whether it has started work that did not end under observation. */
  get isPending(): boolean {
    return this.#pending.size > 0
  }

  /**
   * Calls `resume` in a task of its own. No other code runs between two adjacent tasks, so every promise that is created or
   * settled there belongs to the resumed code.
   */
  observe(resume: () => void): Promise<void> {
    const [timers, events] = [nodeModule('timers'), nodeModule('process')]
    const inTask = (task: () => void): unknown =>
      timers?.setImmediate(task) ?? this.#clock.setTimer(0, task)
    const onError = (error: unknown): void => void this.errors.push(error)
    return new Promise((resolve) => {
      let stop: (() => void) | undefined
      inTask(() => {
        events?.on('unhandledRejection', onError)
        stop = startHooks(
          (promise) => void this.#pending.add(promise),
          (promise) => void this.#pending.delete(promise),
        )
        resume()
      })
      inTask(() => {
        stop?.()
        events?.off('unhandledRejection', onError)
        resolve()
      })
    })
  }
}

function startHooks(init: PromiseHook, settled: PromiseHook): (() => void) | undefined {
  try {
    return nodeModule('v8')?.promiseHooks.createHook({ init, settled })
  } catch {
    // Other runtimes have the module without the hooks.
    return undefined
  }
}
