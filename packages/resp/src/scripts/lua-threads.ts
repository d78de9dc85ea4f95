// Runs Lua in worker threads, so that no script can stall consensus. Ending a thread is a limit that `pcall` cannot catch.
// A named import would collide with the `createRequire` in the banner of many bundles.
import nodeModule from 'node:module'
import { Worker } from 'node:worker_threads'
import type { Clock, Timer } from '@quorate/core'
import { luaProgram } from './lua-program.ts'
import type { LuaJob, LuaMessage, LuaValue } from './lua-program.ts'

const THREADS_MAX = 2
export const NO_ENGINE =
  'scripts need the optional dependency lua-redis-wasm: run "npm install lua-redis-wasm@1.5" and restart the host'

/** A script has no result: it has exceeded a limit, or there is no engine. */
export class ScriptAborted extends Error {}

/** What a running script needs of the server. An exception of either method ends the script. */
export interface LuaHost {
  /** Called once a thread is free. */
  begin(): void
  call(args: readonly string[]): Promise<LuaValue>
}

/** The file of the engine, if it is installed. */
export function findEngine(): string | undefined {
  try {
    return nodeModule.createRequire(import.meta.url).resolve('lua-redis-wasm')
  } catch {
    return undefined
  }
}

/** The threads of a server, which start when scripts need them. */
export class LuaThreads {
  readonly #enginePath: string | undefined
  readonly #clock: Clock
  readonly #timeLimitMs: number
  readonly #threads = new Set<LuaThread>()
  /** Free places; `undefined` is one without a thread. */
  readonly #free: (LuaThread | undefined)[] = Array.from({ length: THREADS_MAX })
  /** At most one for each batch in flight. */
  readonly #waiting: ((thread: LuaThread | undefined) => void)[] = []
  #isClosed = false

  constructor(enginePath: string | undefined, clock: Clock, timeLimitMs: number) {
    this.#enginePath = enginePath
    this.#clock = clock
    this.#timeLimitMs = timeLimitMs
  }

  /** @throws ScriptAborted, or what `host` throws */
  async run(job: LuaJob, host?: LuaHost): Promise<LuaValue> {
    if (this.#enginePath === undefined) throw new ScriptAborted(NO_ENGINE)
    let thread =
      this.#free.length > 0
        ? this.#free.pop()
        : await new Promise<LuaThread | undefined>((resolve) => void this.#waiting.push(resolve))
    let timer: Timer | undefined
    try {
      if (this.#isClosed) throw new ScriptAborted('the server is closing')
      host?.begin()
      if (thread === undefined || thread.hasEnded) {
        if (thread !== undefined) this.#threads.delete(thread)
        thread = new LuaThread(this.#enginePath)
        this.#threads.add(thread)
        await thread.receive()
      }
      timer = this.#clock.setTimer(this.#timeLimitMs, () =>
        thread?.end(`the script has exceeded its time limit of ${this.#timeLimitMs} ms`),
      )
      return await thread.run(job, host)
    } finally {
      timer?.cancel()
      const next = this.#waiting.shift()
      if (next === undefined) this.#free.push(thread)
      else next(thread)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const thread of this.#threads) thread.end('the server is closing')
    await Promise.all([...this.#threads].map(({ exited }) => exited))
  }
}

class LuaThread {
  exited: Promise<unknown> = Promise.resolve()
  readonly #worker: Worker
  readonly #replied = new Int32Array(new SharedArrayBuffer(4))
  #receiver: { resolve(message: LuaMessage): void; reject(error: Error): void } | undefined
  #error: ScriptAborted | undefined

  constructor(enginePath: string) {
    const workerData = { enginePath, replied: this.#replied }
    this.#worker = new Worker(luaProgram, {
      eval: true,
      name: 'lua',
      workerData,
      execArgv: [],
      env: {},
    })
      .on('message', (message: LuaMessage) => this.#receiver?.resolve(message))
      .on('error', ({ message }: Error) => this.end(failureReason(message)))
      .on('exit', () => this.end('the Lua engine has exited'))
  }

  get hasEnded(): boolean {
    return this.#error !== undefined
  }

  async run(job: LuaJob, host: LuaHost | undefined): Promise<LuaValue> {
    this.#worker.postMessage(job, [])
    try {
      for (;;) {
        const message = await this.receive()
        if ('result' in message) return message.result
        this.#worker.postMessage(await host?.call(message.call), [])
        Atomics.store(this.#replied, 0, 1)
        Atomics.notify(this.#replied, 0)
      }
    } catch (error) {
      this.end('the script was interrupted')
      throw error
    }
  }

  receive(): Promise<LuaMessage> {
    return new Promise((resolve, reject) => {
      if (this.#error === undefined) this.#receiver = { resolve, reject }
      else reject(this.#error)
    })
  }

  end(reason: string): void {
    if (this.#error !== undefined) return
    this.#error = new ScriptAborted(reason)
    this.exited = this.#worker.terminate()
    this.#receiver?.reject(this.#error)
  }
}

function failureReason(message: string | undefined): string {
  if (message?.includes('Aborted(OOM)')) return 'the script has exceeded its memory limit of 64 MiB'
  if (message?.includes('call stack size'))
    return 'the script has exceeded its stack limit; reduce the nesting of its data or patterns'
  return `the Lua engine has failed: ${message}`
}
