// Runs the operator test on processes of `quorate serve` or, with services, of `openStore`, each with its own data directory.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Clock, ErrorCode, NodeId } from '@quorate/core'
import { QuorateError, systemClock } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { build } from 'esbuild'
import { assert } from 'vitest'
import { freePorts, runCommand, startCommand } from '../support/processes.ts'
import type { Deviation, Driver, HostState, Settings, Setup, WithCluster } from './driver.ts'
import { PendingCalls, settingsOf } from './driver.ts'
import { EXIT } from './exits.ts'
import { ALL_HOSTS } from './schedule.ts'
import type { CallService } from './services.ts'

const PROGRAM = 'embedded-host.mjs'

interface HostProcess {
  readonly child: ChildProcess
  readonly calls: PendingCalls
  isListening: boolean
}

interface Response {
  readonly id: number
  /** Set for an error, whose message is then the result. */
  readonly code?: ErrorCode
  readonly result: unknown
}

export const onProcesses: WithCluster = async (setup, work) => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-operator-'))
  const driver = new ProcessDriver(setup, directory, await freePorts(2 * ALL_HOSTS.length))
  try {
    if (setup.hasServices) await buildProgram(directory)
    return await work(driver)
  } finally {
    await driver.close()
    await rm(directory, { recursive: true, force: true })
  }
}

/** Compiles the host program, which imports the built packages. */
async function buildProgram(directory: string): Promise<void> {
  const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
  await symlink(pathOf('../../node_modules'), join(directory, 'node_modules'), 'junction')
  await build({
    entryPoints: [pathOf('embedded-host.ts')],
    outfile: join(directory, PROGRAM),
    bundle: true,
    format: 'esm',
    packages: 'external',
  })
}

class ProcessDriver implements Driver {
  disablesBootstrap = false
  readonly clock: Clock = systemClock()
  /** On a busy machine, a drain with blobs takes over a minute. Simulated runs keep the strict limit. */
  readonly stepMs: number = 240_000
  readonly #setup: Setup
  readonly #directory: string
  readonly #ports: readonly number[]
  readonly #processes = new Map<NodeId, HostProcess>()
  readonly #waiting = new Map<number, (response: Response) => void>()
  #calls = 0
  #log = ''
  #isClosed = false

  constructor(setup: Setup, directory: string, ports: readonly number[]) {
    this.#setup = setup
    this.#directory = directory
    this.#ports = ports
  }

  start(host: NodeId, deviation?: Deviation): void {
    if (this.#isClosed) return
    const settings = settingsOf(this.#setup, this, host, deviation)
    const child = this.#setup.hasServices
      ? this.#embed(host, settings)
      : this.#serve(host, settings)
    const started = { child, calls: new PendingCalls(), isListening: false }
    child.on('message', (response: Response) => this.#waiting.get(response.id)?.(response))
    child.on('exit', () => started.calls.hostStopped())
    this.#processes.set(host, started)
    child.stdout?.on('data', () => (started.isListening = true))
    child.stderr?.on('data', (chunk: Buffer) => {
      this.#log =
        `${this.#log}${Math.round(this.clock.now())} ms ${host}: ${chunk.toString()}`.slice(-6_000)
    })
  }

  state(host: NodeId): HostState {
    if (this.#isClosed) throw new Error('the test has ended')
    const started = this.#processes.get(host)
    if (started === undefined) return 'stopped'
    const end = started.child.exitCode ?? started.child.signalCode
    if (end === null) return started.isListening ? 'running' : 'starting'
    if (end === EXIT.config) return 'refused'
    if (end === EXIT.unavailable) return 'unavailable'
    throw new Error(`host ${host} has crashed with ${end}`)
  }

  async kill(host: NodeId): Promise<void> {
    const child = this.#processes.get(host)?.child
    this.#processes.delete(host)
    if (child?.kill('SIGKILL') === true) await once(child, 'exit')
  }

  wipe(host: NodeId): Promise<void> {
    return rm(join(this.#directory, host), { recursive: true, force: true })
  }

  async leave(host: NodeId, through: readonly NodeId[]): Promise<boolean> {
    const { code, err } = await runCommand(
      'members',
      'leave',
      host,
      '--connect',
      this.#addresses(through).join(),
    )
    if (code === 0 || code === EXIT.conflict) return code === 0
    throw new QuorateError('UNAVAILABLE', err)
  }

  connect(hosts: readonly NodeId[]): Promise<KvClient> {
    return connect({
      addresses: this.#addresses(hosts),
      dialer: webSocketDialer(),
      timeoutMs: 2_000,
    })
  }

  readonly call = (async (host, name, ...args) => {
    if (this.state(host) !== 'running')
      throw new QuorateError('UNAVAILABLE', `host ${host} does not run`)
    const { child, calls } = this.#processes.get(host) as HostProcess
    const id = this.#calls++
    const response = new Promise<Response>((resolve) => this.#waiting.set(id, resolve))
    // A send fails only if the process has ended, which ends the call.
    child.send([id, name, args], () => {})
    const { code, result } = await calls
      .track(this.clock, response)
      .finally(() => this.#waiting.delete(id))
    if (code !== undefined) throw new QuorateError(code, String(result))
    return result
  }) as CallService

  async backUp(through: readonly NodeId[]): Promise<Uint8Array> {
    const file = join(this.#directory, 'backup')
    await this.#run(through, 'backup', file, '--yes')
    return readFile(file)
  }

  async restore(through: readonly NodeId[], backup: Uint8Array): Promise<void> {
    const file = join(this.#directory, 'backup')
    await writeFile(file, backup)
    await this.#run(through, 'restore', file)
  }

  logs(): string {
    return this.#log
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(ALL_HOSTS.map((host) => this.kill(host)))
  }

  async #run(through: readonly NodeId[], ...args: string[]): Promise<void> {
    const { code, err } = await runCommand(...args, '--connect', this.#addresses(through).join())
    assert.equal(code, 0, `quorate ${args[0]}: ${err}`)
  }

  #serve(id: NodeId, { peers, joins, bootstrap, ...layout }: Settings): ChildProcess {
    const flags = {
      ...layout,
      id,
      data: join(this.#directory, id),
      'client-port': this.#port(id, 'client'),
      'peer-port': this.#port(id, 'peer'),
      ...(joins
        ? { join: this.#joinAddresses(id).join() }
        : {
            peers: this.#peers(peers)
              .map((entry) => entry.join('='))
              .join(),
          }),
    }
    return startCommand(
      'serve',
      '--json',
      ...(bootstrap ? [] : ['--no-bootstrap']),
      ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    )
  }

  #embed(id: NodeId, { peers, joins, bootstrap, ...layout }: Settings): ChildProcess {
    const options = {
      ...layout,
      id,
      data: join(this.#directory, id),
      clients: this.#port(id, 'client'),
      peers: Object.fromEntries(this.#peers(joins ? [id] : peers)),
      join: joins ? this.#joinAddresses(id) : undefined,
      kv: { bootstrap },
    }
    return fork(join(this.#directory, PROGRAM), [JSON.stringify(options)], {
      execArgv: [],
      serialization: 'advanced',
      silent: true,
    })
  }

  #peers(hosts: readonly NodeId[]): [NodeId, string][] {
    return hosts.map((id) => [id, `ws://127.0.0.1:${this.#port(id, 'peer')}`])
  }

  #joinAddresses(host: NodeId): string[] {
    return this.#addresses(ALL_HOSTS.filter((id) => id !== host))
  }

  #port(host: NodeId, kind: 'client' | 'peer'): number {
    return this.#ports[2 * ALL_HOSTS.indexOf(host) + (kind === 'peer' ? 1 : 0)] as number
  }

  #addresses(hosts: readonly NodeId[]): string[] {
    return hosts.map((host) => `ws://127.0.0.1:${this.#port(host, 'client')}/client`)
  }
}
