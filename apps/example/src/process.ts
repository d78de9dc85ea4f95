// Typed calls from a parent process to its child, over Node's IPC channel.
import { fork } from 'node:child_process'

type Api = Record<string, (...args: never[]) => unknown>
type Reply = { id?: number; result?: unknown; error?: string }

export interface Child<A extends Api> {
  call<K extends keyof A>(name: K, ...args: Parameters<A[K]>): Promise<Awaited<ReturnType<A[K]>>>
  isAlive(): boolean
  kill(): Promise<void>
}

/** Starts a program that calls `serveParent`. */
export function startChild<A extends Api>(file: URL): Child<A> {
  // Detached, so that Ctrl-C reaches only the parent.
  const child = fork(file, { detached: true })
  const exited = new Promise<void>((resolve) => child.on('exit', () => resolve()))
  const pending = new Map<unknown, (reply: Reply) => void>()
  const lost = { error: 'the host has stopped; the request may have taken effect' }
  let lastId = 0
  child.on('message', (reply: Reply) => pending.get(reply.id)?.(reply))
  child.on('exit', () => pending.forEach((settle) => settle(lost)))
  return {
    async call(name, ...args): Promise<never> {
      const id = ++lastId
      const watchdog = setTimeout(() => child.kill('SIGKILL'), 30_000)
      const { result, error } = await new Promise<Reply>((settle) => {
        pending.set(id, settle)
        child.send([id, name, args], (failure) => failure && settle(lost))
      })
      clearTimeout(watchdog)
      pending.delete(id)
      if (error !== undefined) throw new Error(error)
      return result as never
    },
    isAlive: () => child.connected && !child.killed,
    kill() {
      child.kill('SIGKILL')
      return exited
    },
  }
}

/** Responds to the parent's calls, and exits when the parent does. */
export function serveParent(api: Api): void {
  const reply = (message: Reply) =>
    process.send?.(message, (gone: unknown) => gone && process.exit())
  process.on('disconnect', () => process.exit())
  process.on('message', ([id, name, args]: [number, string, never[]]) => {
    new Promise((resolve) => resolve(api[name]!(...args))).then(
      (result) => reply({ id, result }),
      (error: Error) => reply({ id, error: error.message }),
    )
  })
}
