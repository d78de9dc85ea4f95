// A lab's hosts as child processes on this machine, with their data in a temporary directory.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { ConsensusStatus, GroupId, NodeId } from '@quorate/core'
import { QuorateError, createRandom, systemClock } from '@quorate/core'
import { webSocketDialer } from '@quorate/transport-ws'
import type { ClientPlatform, Cluster, Observer } from '../engine/cluster.ts'
import type { FaultName, NetworkName } from '../engine/commands.ts'
import { CLOCK_JUMP_MS, FAULT_MS } from '../engine/commands.ts'
import { Links } from '../engine/links.ts'
import type { LabSettings, Reads } from '../engine/settings.ts'
import { HOST_NAMES } from '../engine/settings.ts'
import type { FromHost, HostStart, ToHost } from './protocol.ts'

/** A process, and what it has reported. */
interface Running {
  readonly child: ChildProcess
  peer?: string
  client?: string
  replicas?: ReadonlyMap<GroupId, ConsensusStatus | undefined>
  /** Resolves each read by hand; a run has a bounded number of commands. */
  readonly reads: ((answer: string) => void)[]
}

/** The processes of one store. */
export class Processes implements Cluster {
  readonly traceHash = ''
  readonly faults: readonly FaultName[] =
    process.platform === 'win32' ? ['clock-jump'] : ['pause', 'clock-jump']
  failure: Cluster['failure']
  readonly #settings: LabSettings
  readonly #observer: Observer
  readonly #directory = mkdtempSync(join(tmpdir(), 'quorate-live-'))
  readonly #begunAt = performance.now()
  readonly #running = new Map<NodeId, Running>()
  /** Includes processes that were killed and have not ended yet. */
  readonly #children = new Set<ChildProcess>()
  /** The hosts that have ever been reachable by others. */
  readonly #known = new Set<NodeId>()
  readonly #dateOffsets = new Map<NodeId, number>()
  readonly #links = new Links()
  #network: NetworkName = 'calm'
  #isClosed = false

  constructor(settings: LabSettings, observer: Observer) {
    this.#settings = settings
    this.#observer = observer
  }

  get nowMs(): number {
    return performance.now() - this.#begunAt
  }

  run(untilMs: number): Promise<void> {
    return delay(Math.max(0, untilMs - this.nowMs))
  }

  perform(act: () => void): Promise<void> {
    act()
    return Promise.resolve()
  }

  start(id: NodeId): void {
    const start: HostStart = {
      id,
      cluster: basename(this.#directory),
      settings: this.#settings,
      directory: join(this.#directory, id),
      rejoin: this.#settings.storage === 'memory' && this.#known.has(id),
      originMs: performance.timeOrigin + this.#begunAt,
    }
    const child = fork(new URL('host.mjs', import.meta.url), [JSON.stringify(start)], {
      serialization: 'advanced',
    })
    const running: Running = { child, reads: [] }
    const isCurrent = (): boolean => this.#running.get(id) === running
    this.#running.set(id, running)
    this.#children.add(child)
    child.on('message', (message: FromHost) => isCurrent() && this.#received(id, running, message))
    child.on('error', (error) => this.fail(error))
    child.on('exit', () => {
      if (isCurrent()) this.kill(id)
      this.#children.delete(child)
      this.#removeFiles()
    })
  }

  kill(host: NodeId): void {
    this.#running.get(host)?.child.kill('SIGKILL')
    this.#running.delete(host)
    this.#announce()
  }

  stateOf(host: NodeId): 'up' | 'starting' | 'down' {
    const running = this.#running.get(host)
    if (running === undefined) return 'down'
    return running.client === undefined ? 'starting' : 'up'
  }

  statusOf(host: NodeId, group: GroupId): ConsensusStatus | undefined {
    return this.#running.get(host)?.replicas?.get(group)
  }

  setCut(from: NodeId, to: NodeId, cut: boolean): void {
    this.#links.set(from, to, cut)
    this.#announce()
  }

  setNetwork(name: NetworkName): void {
    this.#network = name
    this.#announce()
  }

  inject(host: NodeId, fault: FaultName): void {
    if (fault === 'clock-jump') {
      this.#dateOffsets.set(host, (this.#dateOffsets.get(host) ?? 0) + CLOCK_JUMP_MS)
      return this.#announce()
    }
    const { child } = this.#running.get(host) as Running
    child.kill('SIGSTOP')
    setTimeout(() => child.kill('SIGCONT'), FAULT_MS).unref()
  }

  read(host: NodeId, key: string, reads: Reads): Promise<string> {
    const running = this.#running.get(host) as Running
    return new Promise((resolve) => {
      send(running, { kind: 'read', id: running.reads.push(resolve) - 1, key, reads })
    })
  }

  client(name: string): ClientPlatform {
    const clock = systemClock()
    const dialer = webSocketDialer()
    return {
      name,
      random: createRandom(this.#settings.seed).fork(name),
      // Without timers, the clients of a closed lab stop, as they do on the simulator.
      clock: { ...clock, setTimer: (ms, run) => clock.setTimer(ms, () => this.#isClosed || run()) },
      dialer: {
        dial: async (host, handlers, options) => {
          const address = this.#running.get(host)?.client
          if (address === undefined) throw new QuorateError('UNAVAILABLE', `${host} does not run`)
          return await dialer.dial(address, handlers, options)
        },
      },
    }
  }

  fail(error: unknown): void {
    this.failure ??= { error }
  }

  close(): void {
    this.#isClosed = true
    for (const host of this.#running.keys()) this.kill(host)
    this.#removeFiles()
  }

  #removeFiles(): void {
    if (this.#isClosed && this.#children.size === 0)
      rmSync(this.#directory, { recursive: true, force: true })
  }

  #received(id: NodeId, running: Running, message: FromHost): void {
    switch (message.kind) {
      case 'peer':
      case 'client':
        this.#known.add(id)
        running[message.kind] = message.address
        return this.#announce()
      case 'event':
        return this.#observer.onEvent(...message.event)
      case 'read':
        return running.reads[message.id]?.(message.answer)
      case 'report':
        running.replicas = message.replicas
        for (const flight of message.flights) this.#observer.onFlight(flight)
    }
  }

  #announce(): void {
    const peers = Object.fromEntries(HOST_NAMES.map((id) => [id, this.#running.get(id)?.peer]))
    for (const [id, running] of this.#running) {
      const blocked = HOST_NAMES.filter((to) => this.#links.isCut(id, to))
      const dateOffsetMs = this.#dateOffsets.get(id) ?? 0
      const conditions = { peers, blocked, network: this.#network, dateOffsetMs }
      if (running.peer !== undefined) send(running, { kind: 'conditions', conditions })
    }
  }
}

function send({ child }: Running, message: ToHost): void {
  // This fails only if the process has ended, which its `exit` event handles.
  child.send(message, () => {})
}
