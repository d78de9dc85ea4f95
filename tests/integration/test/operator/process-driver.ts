// Runs the operator test on processes of `quorate serve`, each with its own data directory.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Clock, NodeId } from '@quorate/core'
import { QuorateError, systemClock } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { freePorts, runCommand, startCommand } from '../support/processes.ts'
import type { Algorithm, Deviation, Driver, HostState } from './driver.ts'
import { settingsOf } from './driver.ts'
import { runSchedule } from './operator.ts'
import type { Schedule } from './schedule.ts'
import { HOSTS } from './schedule.ts'

const EXIT = { conflict: 4, unavailable: 6, config: 8 }

export async function runOnProcesses(algorithm: Algorithm, schedule: Schedule): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-operator-'))
  const driver = new ProcessDriver(
    algorithm,
    schedule,
    directory,
    await freePorts(2 * HOSTS.length),
  )
  try {
    await runSchedule(driver, schedule)
  } finally {
    await driver.close()
    await rm(directory, { recursive: true, force: true })
  }
}

class ProcessDriver implements Driver {
  readonly clock: Clock = systemClock()
  readonly #algorithm: Algorithm
  readonly #schedule: Schedule
  readonly #directory: string
  readonly #ports: readonly number[]
  readonly #processes = new Map<NodeId, { readonly child: ChildProcess; isListening: boolean }>()
  #log = ''
  #isClosed = false

  constructor(
    algorithm: Algorithm,
    schedule: Schedule,
    directory: string,
    ports: readonly number[],
  ) {
    this.#algorithm = algorithm
    this.#schedule = schedule
    this.#directory = directory
    this.#ports = ports
  }

  start(host: NodeId, deviation?: Deviation): void {
    if (this.#isClosed) return
    const { consensus, shards, replicas, peers, joins } = settingsOf(
      this.#algorithm,
      this.#schedule,
      host,
      deviation,
    )
    const flags = {
      id: host,
      data: join(this.#directory, host),
      'client-port': this.#port(host, 'client'),
      'peer-port': this.#port(host, 'peer'),
      consensus,
      shards,
      replicas,
      ...(joins
        ? { join: this.#addresses(HOSTS.filter((id) => id !== host)).join() }
        : { peers: peers.map((id) => `${id}=ws://127.0.0.1:${this.#port(id, 'peer')}`).join() }),
    }
    const child = startCommand(
      'serve',
      '--json',
      ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    )
    const started = { child, isListening: false }
    this.#processes.set(host, started)
    child.stdout.on('data', () => (started.isListening = true))
    child.stderr.on('data', (chunk: Buffer) => {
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

  logs(): string {
    return this.#log
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(HOSTS.map((host) => this.kill(host)))
  }

  #port(host: NodeId, kind: 'client' | 'peer'): number {
    return this.#ports[2 * HOSTS.indexOf(host) + (kind === 'peer' ? 1 : 0)] as number
  }

  #addresses(hosts: readonly NodeId[]): string[] {
    return hosts.map((host) => `ws://127.0.0.1:${this.#port(host, 'client')}/client`)
  }
}
