// Runs Lua in worker threads, so that no script can stall consensus. Ending a thread is a limit that `pcall` cannot catch.
import { Worker } from 'node:worker_threads'
import type { Clock } from '@quorate/core'
import { FairQueue } from '@quorate/core/internal'
import { library } from './lua-library.ts'
import { luaProgram } from './lua-program.ts'
import type { LuaJob, LuaMessage, LuaValue } from './lua-program.ts'
import { TimeLimit } from './time-limit.ts'

/** One more than a user may occupy, so that endless scripts of one user do not delay the others. */
const THREADS_MAX = 3
const THREADS_PER_USER_MAX = 2
const NO_ENGINE =
  'the Lua engine is missing: copy the directory dist/lua of quorate (from a registry: dist of lua-redis-wasm) as lua next to your bundle, which must be an ES module, and restart the host'

/** A script has no result: it has exceeded a limit, or there is no engine. */
export class ScriptAborted extends Error {}

/** What a running script needs of the server. An exception of either method ends the script. */
export interface LuaHost {
  /** Called once a thread is free. */
  begin(): void
  call(args: readonly string[]): Promise<LuaValue>
}

/** The threads of a server, which start when scripts need them. */
export class LuaThreads {
  readonly #enginePath: string | undefined
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #threads = new Set<LuaThread>()
  readonly #free: LuaThread[] = []
  /** At most one job waits for each batch in flight. */
  readonly #queue = new FairQueue(THREADS_MAX, THREADS_PER_USER_MAX)
  #isClosed = false

  constructor(enginePath: string | undefined, clock: Clock, timeoutMs: number) {
    this.#enginePath = enginePath
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  /** @throws ScriptAborted, or what `host` throws */
  async run(job: LuaJob, host?: LuaHost): Promise<LuaValue> {
    const enginePath = this.#enginePath
    if (enginePath === undefined) throw new ScriptAborted(NO_ENGINE)
    return this.#queue.run(job.user, () => this.#run(enginePath, job, host))
  }

  async #run(enginePath: string, job: LuaJob, host: LuaHost | undefined): Promise<LuaValue> {
    // The user's own last thread, or else the last one: a user whose scripts end threads pays for their restart.
    let [thread] = this.#free.splice(
      this.#free.findLastIndex(({ user }) => user === job.user),
      1,
    )
    let limit: TimeLimit | undefined
    try {
      if (this.#isClosed) throw new ScriptAborted('the server is closing')
      host?.begin()
      if (thread === undefined || thread.hasEnded) {
        if (thread !== undefined) this.#threads.delete(thread)
        thread = new LuaThread(enginePath)
        this.#threads.add(thread)
        await thread.receive()
      }
      limit = new TimeLimit(this.#clock, this.#timeoutMs, (reason) => thread?.end(reason))
      return await thread.run(job, host, limit)
    } finally {
      limit?.cancel()
      if (thread !== undefined) this.#free.push(thread)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const thread of this.#threads) thread.end('the server is closing')
    await Promise.all([...this.#threads].map(({ exited }) => exited))
  }
}

class LuaThread {
  /** The user of its last job. */
  user: string | undefined
  exited: Promise<unknown> = Promise.resolve()
  readonly #worker: Worker
  readonly #replied = new Int32Array(new SharedArrayBuffer(4))
  #receiver: { resolve(message: LuaMessage): void; reject(error: Error): void } | undefined
  #error: ScriptAborted | undefined

  constructor(enginePath: string) {
    const workerData = { enginePath, library, replied: this.#replied }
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

  async run(job: LuaJob, host: LuaHost | undefined, limit: TimeLimit): Promise<LuaValue> {
    this.user = job.user
    this.#worker.postMessage(job, [])
    try {
      for (;;) {
        const message = await this.receive()
        if ('result' in message) return message.result
        this.#worker.postMessage(await limit.outsideLua(() => host?.call(message.call)), [])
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
