// Microtasks for paths that run for every write.

const RESOLVED = Promise.resolve()

/** Like `queueMicrotask`, without the `AsyncResource` that Node creates for each callback. */
export function inMicrotask(task: () => void): void {
  // oxlint-disable-next-line typescript/no-floating-promises -- the handler catches every error
  void RESOLVED.then(() => {
    try {
      task()
    } catch (error) {
      // A bug must stay an uncaught exception, because a process may only log its unhandled rejections.
      queueMicrotask(() => {
        throw error
      })
    }
  })
}
