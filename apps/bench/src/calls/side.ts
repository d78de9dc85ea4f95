// One running system of a comparison: its server processes, and the process of its callers.
import { fork, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { cpuTicks } from '../watches/cpu.ts'
import type { Callers, Endpoints, LoadName } from './callers.ts'

const US_PER_TICK = 10_000

/** Where a system runs. It may use ten ports from `port`. */
export interface Place {
  readonly directory: string
  readonly port: number
}

export interface Setup {
  /** The program and the arguments of each server process. */
  readonly commands: readonly (readonly [string, ...string[]])[]
  readonly endpoints: Endpoints
  /** Runs after the first start. */
  deploy?(): Promise<unknown>
  /** Runs once the records exist, while the servers are stopped. */
  afterFill?(): void
  /** Deletes what the system has created outside its directory. */
  cleanUp?(): void
}

/** Writes the files of a system. */
export type System = (place: Place) => Setup

/** CPU times are per call, in microseconds. `totalUs` includes the callers. */
export type Slice = Record<'perSecond' | 'p50Ms' | 'p99Ms' | 'serverUs' | 'totalUs', number>

export class Side {
  readonly name: string
  readonly #directory: string
  readonly #setup: Setup
  readonly #callers: ChildProcess
  readonly #failure = new AbortController()
  #servers: readonly ChildProcess[] = []
  #tracer: ChildProcess | undefined

  /** Starts a system, and creates its records. */
  static async start(
    name: string,
    system: System,
    { records, seed, ...place }: Place & { readonly records: number; readonly seed: number },
  ): Promise<Side> {
    const setup = system(place)
    const target = JSON.stringify({ ...setup.endpoints, records, seed })
    const callers = fork(process.argv[1]!, ['--callers', target], { execArgv: [] })
    const side = new Side(name, place.directory, setup, callers)
    try {
      side.#startServers()
      await setup.deploy?.()
      await side.ask('fill')
      if (setup.afterFill !== undefined) await side.restart(() => setup.afterFill?.())
    } catch (error) {
      await side.stop()
      throw error
    }
    console.log(`${name} has ${records} records`)
    return side
  }

  private constructor(name: string, directory: string, setup: Setup, callers: ChildProcess) {
    this.name = name
    this.#directory = directory
    this.#setup = setup
    this.#callers = this.#watched(callers)
  }

  async ask<Name extends keyof Callers>(
    name: Name,
    ...args: Parameters<Callers[Name]>
  ): Promise<Awaited<ReturnType<Callers[Name]>>> {
    this.#callers.send([name, args])
    const [result] = await once(this.#callers, 'message', { signal: this.#failure.signal })
    return result as Awaited<ReturnType<Callers[Name]>>
  }

  async slice(load: LoadName, seconds: number): Promise<Slice> {
    const [ofServers, ofCallers] = [ticksOf(this.#servers), ticksOf([this.#callers])]
    const { calls, ...figures } = await this.ask('slice', load, seconds)
    const serverUs = (US_PER_TICK * (ticksOf(this.#servers) - ofServers)) / calls
    const callerUs = (US_PER_TICK * (ticksOf([this.#callers]) - ofCallers)) / calls
    return { ...figures, serverUs, totalUs: serverUs + callerUs }
  }

  /** Lets every sync of the servers take longer, until their next restart. Needs `strace`. */
  async delaySyncs(delayMs: number): Promise<void> {
    const calls = 'fsync,fdatasync'
    const rules = [`--trace=${calls}`, `--inject=${calls}:delay_exit=${1_000 * delayMs}`]
    const pids = this.#servers.map(({ pid }) => `--attach=${pid}`)
    const args = ['-fqq', '--output=/dev/null', ...rules, ...pids]
    this.#tracer = this.#watched(spawn('strace', args, { stdio: 'inherit' }))
    await sleep(1_000)
  }

  residentMiB(): number {
    const kiBOf = ({ pid }: ChildProcess): number =>
      Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1])
    return this.#servers.reduce((sum, server) => sum + kiBOf(server), 0) / 1_024
  }

  /** Kills all servers, and resolves with the seconds from their start to the first response. */
  async restart(whileStopped?: () => void): Promise<number> {
    await this.ask('disconnect')
    await kill([this.#tracer, ...this.#servers])
    whileStopped?.()
    const beganMs = performance.now()
    this.#startServers()
    await this.ask('firstResponse')
    return (performance.now() - beganMs) / 1_000
  }

  async stop(): Promise<void> {
    await kill([this.#tracer, this.#callers, ...this.#servers])
    this.#setup.cleanUp?.()
  }

  #startServers(): void {
    const cwd = this.#directory
    const log = openSync(join(cwd, 'output'), 'a')
    // Nothing is inherited. No server may report its usage, or look for the metadata service of a cloud.
    const env = {
      HOME: cwd,
      NODE_ENV: 'production',
      DO_NOT_TRACK: '1',
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_REGION: 'local',
      RESTATE_LOGGING: 'WARN',
    }
    this.#servers = this.#setup.commands.map(([file, ...args]) =>
      this.#watched(spawn(file, args, { cwd, env, stdio: ['ignore', log, log] })),
    )
    closeSync(log)
  }

  /** Fails the run if a process ends by itself. */
  #watched(child: ChildProcess): ChildProcess {
    const fail = (cause: unknown): void => {
      if (child.killed || this.#failure.signal.aborted) return
      const output = readFileSync(join(this.#directory, 'output'), 'utf8').slice(-2_000)
      this.#failure.abort(new Error(`a process of ${this.name} has ended\n${output}`, { cause }))
    }
    return child.once('error', fail).once('exit', fail)
  }
}

function ticksOf(children: readonly ChildProcess[]): number {
  return children.reduce((sum, { pid }) => sum + cpuTicks(pid!), 0)
}

async function kill(children: readonly (ChildProcess | undefined)[]): Promise<void> {
  const killed = children.filter((child) => child?.kill('SIGKILL') === true)
  await Promise.all(killed.map((child) => once(child!, 'exit')))
}
