// Microtasks for paths that run for every write.

const RESOLVED = Promise.resolve()

/** Like `queueMicrotask`, without the `AsyncResource` that Node creates for each callback. A throw is an unhandled rejection. */
export function inMicrotask(callback: () => void): void {
  void RESOLVED.then(callback)
}
