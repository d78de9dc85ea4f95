// The processes of a chaos run. Unlike those of the demo they restart only on request, and an exit that was not
// requested is a finding.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import type { PlannedHost } from '../supervisor/local-cluster.ts'
import { hasEnded } from '../supervisor/local-cluster.ts'
import { CommandEnd, exitOfCode } from '../../process/exit-codes.ts'
import { LOOPBACK } from './proxy.ts'

/** What the processes are started with. */
export interface HostsOptions {
  /** The file of the command. */
  readonly cli: string
  /** The directory for data and logs. */
  readonly out: string
  /** The founding hosts, and a last one whose ports are free for a host that joins. */
  readonly planned: readonly PlannedHost[]
  readonly consensus: string
  readonly storage: string
  readonly shards: number | 'auto'
  readonly replicas: number
}

/** The hosts of a run. */
export class ChaosHosts implements AsyncDisposable {
  /** The hosts that faults can be aimed at. */
  readonly members: Set<string>
  /** Exits that were not requested. */
  readonly crashes: string[] = []
  readonly #options: HostsOptions
  readonly #proxy: string
  readonly #founders: readonly PlannedHost[]
  readonly #hosts: Map<string, PlannedHost>
  readonly #children = new Map<string, ChildProcess>()
  readonly #killed = new WeakSet<ChildProcess>()
  #joined = 0

  constructor(options: HostsOptions, proxy: string) {
    this.#options = options
    this.#proxy = proxy
    this.#founders = options.planned.slice(0, -1)
    this.#hosts = new Map(this.#founders.map((host) => [host.id, host]))
    this.members = new Set(this.#hosts.keys())
  }

  /** Every address at which a host may accept clients. */
  get addresses(): readonly string[] {
    return this.#options.planned.map(({ clientPort }) => `ws://${LOOPBACK}:${clientPort}/client`)
  }

  peerPort(id: string): number | undefined {
    return this.#hosts.get(id)?.peerPort
  }

  /** Names a new host. It gets the ports of the last one that left, as addresses of containers are reused. */
  add(): string {
    const used = new Set([...this.#hosts.values()].map(({ peerPort }) => peerPort))
    const free = this.#options.planned.find(({ peerPort }) => !used.has(peerPort)) as PlannedHost
    const id = `new-${++this.#joined}`
    this.#hosts.set(id, { ...free, id })
    return id
  }

  /** Ends a host for good. */
  async remove(id: string): Promise<void> {
    this.members.delete(id)
    this.#hosts.delete(id)
    await this.kill(id)
  }

  /**
   * Starts a host, unless it has been removed; resolves when it is ready or has been killed.
   *
   * @throws CommandEnd with the exit of a host that did not start
   */
  async start(id: string): Promise<void> {
    const host = this.#hosts.get(id)
    if (host === undefined) return
    const log = openSync(join(this.#options.out, `${id}.log`), 'a')
    const child = fork(this.#options.cli, this.#arguments(host), {
      stdio: ['ignore', 'ignore', log, 'ipc'],
    })
    closeSync(log)
    this.#children.set(id, child)
    const exit = (): string =>
      `(${child.signalCode ?? `exit code ${child.exitCode}`}); see ${id}.log`
    await Promise.race([once(child, 'message'), once(child, 'exit')])
    if (hasEnded(child) && !this.#killed.has(child)) {
      throw new CommandEnd(exitOfCode(child.exitCode), `host ${id} did not start ${exit()}`)
    }
    child.once('exit', () => {
      if (!this.#killed.has(child)) this.crashes.push(`host ${id} exited ${exit()}`)
    })
  }

  async kill(id: string): Promise<void> {
    const child = this.#children.get(id)
    if (child === undefined || hasEnded(child)) return
    this.#killed.add(child)
    child.kill('SIGKILL')
    await once(child, 'exit')
  }

  signal(id: string, signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#children.get(id)?.kill(signal)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#hosts.keys()].map((id) => this.remove(id)))
  }

  #arguments(host: PlannedHost): string[] {
    const { out, consensus, storage, shards, replicas } = this.#options
    const peers = this.#founders
      .filter((other) => other !== host)
      .map(({ id, peerPort }) => `${id}=ws://${LOOPBACK}:${peerPort}`)
    const given = {
      id: host.id,
      cluster: 'chaos',
      data: join(out, 'data'),
      storage,
      log: 'info',
      'peer-port': host.peerPort,
      'client-port': host.clientPort,
      'peer-proxy': this.#proxy,
      ...(this.#founders.includes(host)
        ? { peers: peers.join(','), consensus, shards, replicas }
        : { join: this.addresses.join(',') }),
    }
    return ['node', ...Object.entries(given).map(([name, value]) => `--${name}=${value}`)]
  }
}
