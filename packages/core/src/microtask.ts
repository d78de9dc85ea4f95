// Microtasks for paths that run for every write.

const RESOLVED = Promise.resolve()

/** Like `queueMicrotask`, without the `AsyncResource` that Node creates for each callback. */
export function inMicrotask(callback: () => void): void {
  void RESOLVED.then(() => {
    try {
      callback()
    } catch (error) {
      // A bug must stay an uncaught exception, because a process may only log its unhandled rejections.
      queueMicrotask(() => {
        throw error
      })
    }
  })
}
