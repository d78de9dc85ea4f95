// Three host processes that can be killed, frozen and started again.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { stopChildren } from '../durable-puts/etcd.ts'
import { quorateHosts } from '../durable-puts/quorate.ts'

export const CALL = { timeoutMs: 30_000 }

/** Where and how a cluster runs. It uses up to 30 ports from `port`. */
export interface Setup {
  readonly consensus: string
  readonly directory: string
  readonly port: number
}

/** The JSON argument `--host` of a host's process. */
export interface HostSettings extends Setup {
  readonly kind: 'election' | 'store'
  readonly at: number
}

/** Milliseconds, by the name of the measurement. */
export type Times = Readonly<Record<string, number>>

/** The time on a clock that all processes of the machine share. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

export function peersOf({ port }: Setup): Record<string, string> {
  return Object.fromEntries(quorateHosts.map((id, at) => [id, `ws://127.0.0.1:${port + 10 + at}`]))
}

/** Runs this suite's bundle as a host. */
export function forkHost(settings: HostSettings): ChildProcess {
  return fork(process.argv[1]!, ['--host', JSON.stringify(settings)])
}

export class Processes implements AsyncDisposable {
  readonly children: ChildProcess[] = []
  readonly #fork: (at: number) => ChildProcess
  #startedMs = 0

  /** @param forkAt - starts a host, whose first message says that it is up */
  constructor(forkAt: (at: number) => ChildProcess) {
    this.#fork = forkAt
  }

  /** Starts the hosts that do not run. */
  async start(): Promise<void> {
    const starts = quorateHosts.map(async (id, at) => {
      if (this.children[at]?.signalCode === null) return
      const child = (this.children[at] = this.#fork(at))
      const exited = new AbortController()
      child.once('exit', () => exited.abort(`host ${id} has ended`))
      await once(child, 'message', { signal: exited.signal })
    })
    await Promise.all(starts)
    this.#startedMs = nowMs()
  }

  /** Waits until `ms` have passed since the last start. */
  rest(ms: number): Promise<void> {
    return sleep(Math.max(0, this.#startedMs + ms - nowMs()))
  }

  /** Sends a signal to a host, and returns the time. */
  signal(at: number, signal: NodeJS.Signals): number {
    this.children[at]!.kill(signal)
    return nowMs()
  }

  /** Kills a host, unless it has ended, and starts it on its data. */
  async restart(at: number): Promise<void> {
    await stopChildren([this.children[at]!])
    await this.start()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return stopChildren(this.children)
  }
}
