// Follows a caller's code across `await`, on platforms that have Node's hooks. The hooks slow every promise of the
// process, so they are enabled only while a suspect transaction function runs (ADR 72).
import type { Clock } from '@quorate/core'

interface LocalStorage<T> {
  run<R>(value: T, work: () => R): R
  getStore(): T | undefined
  disable(): void
}

type PromiseHook = (promise: object, parent?: object) => void
type RejectionListener = (error: unknown, promise: object) => void

interface NodeModules {
  async_hooks: { AsyncLocalStorage: new <T>() => LocalStorage<T> }
  process: Record<'on' | 'off', (event: string, listener: RejectionListener) => void> & {
    readonly nextTick: (task: () => void) => void
    listenerCount(event: string): number
    emitWarning(message: string, options: { code: string }): void
  }
  timers: { setImmediate(task: () => void): object }
  v8: {
    promiseHooks: {
      createHook(hooks: Record<'init' | 'before' | 'settled', PromiseHook>): () => void
    }
  }
}

function nodeModule<Name extends keyof NodeModules>(name: Name): NodeModules[Name] | undefined {
  // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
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

/** Emits a process warning, for a mistake that is found too late to reject its transaction. */
export function warn(code: string, message: string): void {
  const node = nodeModule('process')
  if (node !== undefined) node.emitWarning(message, { code })
  // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
  else (Reflect.get(globalThis, 'console') as { warn(text: string): void }).warn(message)
}

/** One run of traced code, up to the next tick. The helpers of several transactions share a turn if they resume together. */
interface Turn {
  /** The promises of its `await` and `then` that have not settled. */
  readonly waits: Set<object>
  readonly errors: unknown[]
  /** The turns in which its code has continued. */
  readonly next: Set<Turn>
  /** The number of the latest trace that leads here. Once all traces up to that one have stopped, nothing follows the turn. */
  latestTrace: number
}

// All traces share one set of hooks, so that the cost of a promise does not grow with the number of transactions.
/** The numbers of the active traces, ascending. */
const traces = new Set<number>()
const owners = new WeakMap<object, Turn>()
let traceCount = 0
let running: Turn | undefined
let stopHooks: (() => void) | undefined

/** Follows the code that waits for some promises, from when they settle until {@link stop}. Sees nothing in a browser. */
export class ResumedCode {
  /** Its unhandled rejections, as of the last {@link poll}. Those during {@link observe} do not end the process. */
  readonly errors: unknown[] = []
  /** The turns that {@link poll} has not seen finished. */
  readonly #turns = new Set<Turn>()
  readonly #clock: Clock
  #trace = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Collects the errors of finished turns. Returns whether the code waits for a promise, and so may run again. */
  poll(): boolean {
    for (const turn of this.#turns) {
      if (turn.waits.size > 0 || turn === running) return true
      this.#turns.delete(turn)
      for (const error of turn.errors) this.errors.push(error)
      for (const next of turn.next) this.#turns.add(next)
    }
    return false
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
      inTask(() => {
        if (traces.size === 0) stopHooks = startHooks()
        traces.add((this.#trace ||= ++traceCount))
        this.#turns.add((running = newTurn(this.#trace)))
        events?.on('unhandledRejection', onError)
        resume()
      })
      inTask(() => {
        running = undefined
        events?.off('unhandledRejection', onError)
        resolve()
      })
    })
  }

  stop(): void {
    if (traces.delete(this.#trace) && traces.size === 0) stopHooks?.()
  }
}

/**
 * When traced code continues, all promise callbacks up to the next tick count as its own. They include its callers, which
 * began to wait before the hooks were enabled. They may include unrelated code, which then makes the trace last longer.
 */
function enter(promise: object): void {
  const owner = owners.get(promise)
  if (owner === undefined || owner === running) return
  const [oldest = Infinity] = traces
  if (owner.latestTrace < oldest) return
  if (running === undefined) nextTick?.(() => (running = undefined))
  owner.next.add((running ??= newTurn(0)))
  running.latestTrace = Math.max(running.latestTrace, owner.latestTrace)
}

function newTurn(latestTrace: number): Turn {
  return { waits: new Set(), errors: [], next: new Set(), latestTrace }
}

function startHooks(): (() => void) | undefined {
  const events = nodeModule('process')
  const onError: RejectionListener = (error, promise) =>
    void owners.get(promise)?.errors.push(error)
  try {
    const stop = nodeModule('v8')?.promiseHooks.createHook({
      init(promise, parent) {
        if (running === undefined || parent === undefined) return
        owners.set(promise, running)
        running.waits.add(promise)
      },
      before: enter,
      settled(promise) {
        owners.get(promise)?.waits.delete(promise)
        if (running !== undefined) owners.set(promise, running)
      },
    })
    // As the only listener, this one would keep the rejections of unrelated code from ending the process.
    if (events?.listenerCount('unhandledRejection')) events.on('unhandledRejection', onError)
    return () => {
      stop?.()
      events?.off('unhandledRejection', onError)
    }
  } catch {
    // Other runtimes have the module without the hooks.
    return undefined
  }
}
