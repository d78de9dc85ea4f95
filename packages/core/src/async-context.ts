// Keeps the `AsyncLocalStorage` of one caller out of the work that is shared between callers. Node passes that context on
// to every timer and socket that the caller happens to create, and loggers and tracers would then name the wrong request.

/** Calls `work` in a captured context. */
export type InContext = <T>(work: () => T) => T

interface Process {
  getBuiltinModule(name: 'async_hooks'): { AsyncLocalStorage: { snapshot(): InContext } }
}

/** Captures the current context. This enables no hooks, and does nothing on a platform without them. */
export function captureContext(): InContext {
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    const node = Reflect.get(globalThis, 'process') as Process
    return node.getBuiltinModule('async_hooks').AsyncLocalStorage.snapshot()
  } catch {
    return (work) => work()
  }
}
