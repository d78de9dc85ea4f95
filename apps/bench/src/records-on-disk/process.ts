// The process of a host as the parent sees it, and the orders that pass between them. Needs Linux.
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { stopChildren } from '../durable-puts/etcd.ts'
import type { Orders, Settings } from './host.ts'

export const MIB = 2 ** 20
const children: ChildProcess[] = []

interface Reply {
  readonly call: number
  readonly value?: unknown
  readonly error?: string
}

export function progress(text: string): void {
  console.error(`[${(performance.now() / 1_000).toFixed(1).padStart(6)} s] ${text}`)
}

export function killHosts(): Promise<void> {
  return stopChildren(children)
}

export async function withDeadline<T>(what: string, ms: number, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    const message = `${what} took more than ${ms / 1_000} s; see --timeout`
    timer = setTimeout(() => reject(new Error(message)), ms)
  })
  return Promise.race([work, late]).finally(() => clearTimeout(timer))
}

type Order<Host, Name extends keyof Host> = Extract<Host[Name], (...args: never[]) => unknown>

/** Runs the current suite with `--host`. `Host` is the class of its orders. */
export class HostProcess<Host = Orders> {
  readonly name: string
  readonly settings: Settings
  readonly #heapMiB: number
  readonly #pending = new Map<number, (reply: Omit<Reply, 'call'>) => void>()
  #child: ChildProcess | undefined
  #starts = 0
  #calls = 0
  /** Called if the process ends other than by {@link kill}. */
  onDeath: (error: Error) => void = () => {}

  constructor(settings: Settings, heapMiB: number) {
    this.name = settings.member?.id ?? `${settings.storage} ${settings.records}`
    this.settings = settings
    this.#heapMiB = heapMiB
  }

  get isRunning(): boolean {
    return this.#child?.connected === true && !this.#child.killed
  }

  get pid(): number {
    if (!this.isRunning) throw new Error(`host ${this.name} is not running`)
    return this.#child!.pid!
  }

  /** Starts a process, and opens the store. Each start draws other keys. */
  start(version = 1): Promise<void> {
    const seed = (this.settings.seed + this.#starts++) >>> 0
    const args = ['--host', JSON.stringify({ ...this.settings, seed, version })]
    // With a low limit, V8 would collect almost continuously. `quorate serve` sets the same growth.
    const heap = [`--max-old-space-size=${this.#heapMiB}`, '--heap-growing-percent=300']
    const execArgv = ['--expose-gc', ...heap]
    const child = fork(process.argv[1]!, args, { execArgv, serialization: 'advanced' })
    children.push((this.#child = child))
    child.on('message', (reply: Reply) => this.#pending.get(reply.call)?.(reply))
    child.on('exit', (code, signal) => {
      const error = `the process has ended with ${signal ?? `code ${code}`}`
      if (!child.killed) this.onDeath(new Error(`host ${this.name} has died: ${error}`))
      for (const settle of this.#pending.values()) settle({ error })
    })
    return this.#send('open')
  }

  ask<Name extends keyof Host & string>(
    name: Name,
    ...args: Parameters<Order<Host, Name>>
  ): Promise<Awaited<ReturnType<Order<Host, Name>>>> {
    return this.#send(name, args)
  }

  #send(name: string, args: readonly unknown[] = []): Promise<never> {
    const [call, what] = [this.#calls++, `"${name}" on host ${this.name}`]
    const reply = new Promise<never>((resolve, reject) => {
      const settle = ({ value, error }: Omit<Reply, 'call'>): void => {
        this.#pending.delete(call)
        if (error === undefined) resolve(value as never)
        else reject(new Error(`${what} has failed: ${error}`))
      }
      this.#pending.set(call, settle)
      this.#child!.send([call, name, args], (error) => error && settle({ error: error.message }))
    })
    return withDeadline(what, this.settings.timeoutMs, reply)
  }

  kill(): Promise<void> {
    return stopChildren([this.#child!])
  }

  async stop(): Promise<void> {
    await this.#send('close')
    await this.kill()
  }

  /** Of all write calls of all threads: the consensus log, snapshots, and LevelDB's log and tables. */
  writtenBytes(): number {
    return this.#field('io', 'wchar')
  }

  /** LevelDB maps its files, and the system reclaims those pages when it needs them. */
  resident(): { residentMiB: number; withFilesMiB: number } {
    const of = (field: string): number => Math.round(this.#field('status', field) / 1_024)
    return { residentMiB: of('RssAnon'), withFilesMiB: of('VmRSS') }
  }

  #field(file: string, name: string): number {
    const text = readFileSync(`/proc/${this.pid}/${file}`, 'utf8')
    return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1] ?? 0)
  }
}

/** Follows the orders of the parent process. Several orders can run at once. */
export function followOrders(host: object): void {
  const orders = host as Record<string, (...args: unknown[]) => unknown>
  process.on('disconnect', () => process.exit())
  process.on('message', ([call, name, args]: [number, string, unknown[]]) => {
    new Promise((resolve) => resolve(orders[name]!(...args))).then(
      (value) => process.send!({ call, value }),
      (error: Error & { code?: string }) =>
        process.send!({ call, error: `${error.code ?? ''} ${error.stack}` }),
    )
  })
}
