// Hosts in one process on a manual clock. As over WebSockets, two hosts connect only if each has the other's address,
// and a host can fall silent while its connections stay open.
import { createRandom, silentLogger } from '@quorate/core'
import type { ConsensusFactory, HostStorage, Transport, TransportHandlers } from '@quorate/core'
import { createHost, replicate } from '@quorate/runtime'
import type { Host, HostOptions, ReplicatedGroup } from '@quorate/runtime'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import type { SettlingClock } from '@quorate/test-support/time/settling-clock'
import { onTestFailed } from 'vitest'

const SEED = Number(process.env['SOAK_SEED'] ?? 1)
export const VOTERS: readonly string[] = ['a', 'b', 'c']

interface State {
  total: number
}
type Commands = { add(state: State, by: number): number }
export type Counter = ReplicatedGroup<State, Commands>
export const counter: { initial: State; commands: Commands } = {
  initial: { total: 0 },
  commands: { add: (state, by) => (state.total += by) },
}

export class ManualHosts {
  readonly clock: SettlingClock = settlingClock()
  readonly hosts: Record<string, Host> = {}
  readonly counters: Record<string, Counter> = {}
  /** The peers of each host's transport, with their addresses. */
  readonly peers: Record<string, Map<string, string>> = {}
  /** Frames from and to these hosts are lost. */
  readonly silent: Set<string> = new Set()
  /** Further options of the hosts that start from now on. */
  options: Partial<HostOptions> = {}
  /** The release of the hosts that start from now on. */
  release: { createHost: typeof createHost; replicate: typeof replicate } = {
    createHost,
    replicate,
  }
  /** Whether the hosts that start from now on have fast failover. See {@link ManualHosts.refuse}. */
  reportsGonePeers = false
  delayMs = 0
  bytesSent = 0
  /** The algorithm of the counters that start from now on. */
  consensus: ConsensusFactory
  readonly #network = memoryNetwork({ clock: this.clock })
  readonly #handlers: Record<string, TransportHandlers> = {}
  readonly #disks: Record<string, ReturnType<typeof memoryDisk>> = {}

  constructor(consensus: ConsensusFactory) {
    this.consensus = consensus
    onTestFailed(() => console.error(`SOAK_SEED=${SEED}`))
  }

  /** Starts a host, on its previous disk if it has one. */
  async host(id: string, peers: readonly string[] = VOTERS): Promise<Host> {
    const storage: HostStorage = memoryStorage({ disk: (this.#disks[id] ??= memoryDisk()) })
    const [transport, random] = [this.#transport(id, peers), createRandom(SEED).fork(id)]
    const { clock } = this
    return (this.hosts[id] = await this.run(
      this.release.createHost({
        id,
        clock,
        random,
        storage,
        transport,
        logger: silentLogger,
        ...this.options,
      }),
    ))
  }

  /** Starts hosts with a counter. Those that are not among the initial `voters` wait to be added. */
  async start(ids: readonly string[], voters: readonly string[] = VOTERS): Promise<void> {
    for (const id of ids) {
      const options = { group: 'g', consensus: this.consensus, ...counter }
      const host = await this.host(id, voters)
      this.counters[id] = await this.run(
        this.release.replicate(host, {
          ...options,
          voters: voters.includes(id) ? voters : undefined,
        }),
      )
    }
  }

  async stop(ids: readonly string[]): Promise<void> {
    await this.run(Promise.all(ids.map((id) => this.hosts[id]!.close())))
  }

  /** Gives stopped hosts empty disks. */
  wipe(ids: readonly string[]): void {
    for (const id of ids) delete this.#disks[id]
  }

  /** Cuts off a live host, whose peers find its port refusing. */
  refuse(id: string): void {
    this.silent.add(id)
    for (const [peer, handlers] of Object.entries(this.#handlers)) {
      if (this.silent.has(peer)) continue
      handlers.onPeer(id, 'unreachable')
      handlers.onGone?.(id)
    }
  }

  /** Undoes {@link ManualHosts.refuse}. */
  reconnect(id: string): void {
    this.silent.delete(id)
    for (const [peer, handlers] of Object.entries(this.#handlers))
      if (peer !== id && !this.silent.has(peer)) handlers.onPeer(id, 'reachable')
  }

  /** Waits for a leader that is not silent. */
  async leader(group: string = 'g'): Promise<string> {
    const find = (): Host | undefined =>
      Object.values(this.hosts).find(
        (host) => !this.silent.has(host.id) && host.replica(group)?.consensus().role === 'leader',
      )
    await this.until(() => find() !== undefined)
    return find()!.id
  }

  async elect(id: string): Promise<void> {
    const leader = await this.leader()
    await this.clock.advance(300)
    if (leader !== id) await this.run(this.hosts[leader]!.replica('g')!.transferLeadership(id))
    await this.clock.advance(300)
  }

  /** Moves the clock until `work` has settled. */
  async run<T>(work: Promise<T>): Promise<T> {
    let isSettled = false
    const settle = (): void => void (isSettled = true)
    work.then(settle, settle)
    await this.until(() => isSettled)
    return work
  }

  async until(isDone: () => boolean): Promise<void> {
    const deadline = this.clock.now() + 30_000
    for (await this.clock.settle(); !isDone(); await this.clock.advance(50))
      if (this.clock.now() > deadline) throw new Error('not done after 30 simulated seconds')
  }

  #transport(id: string, peers: readonly string[]): Transport {
    const transport = this.#network.transport()
    const [send, setPeer] = [transport.send.bind(transport), transport.setPeer.bind(transport)]
    const known = (this.peers[id] = new Map(peers.map((peer) => [peer, 'configured'])))
    for (const peer of [...VOTERS, 'd', 'e']) if (!known.has(peer)) setPeer(peer, undefined)
    const start = transport.start.bind(transport)
    transport.start = (context, handlers) => start(context, (this.#handlers[id] = handlers))
    if (this.reportsGonePeers)
      Object.assign(transport, { supports: { ...transport.supports, gonePeers: true } })
    transport.knowsPeer = (peer) => known.has(peer)
    transport.setPeer = (peer, address) => {
      if (address === undefined) known.delete(peer)
      else known.set(peer, address)
      setPeer(peer, address)
    }
    transport.send = (to, frame, lane) => {
      this.bytesSent += frame.length
      if (this.silent.has(id) || this.silent.has(to)) return 'queued'
      if (this.delayMs === 0) return send(to, frame, lane)
      this.clock.setTimer(this.delayMs, () => send(to, frame, lane))
      return 'queued'
    }
    return transport
  }
}
