// A store of automatic ranges on simulated hosts in three zones. It idles, loses the leader of its shard map, and then
// loses the zone of the next leader. Every shard gets a key before and after each repair, and all keys are read back.
import type { Transport } from '@quorate/core'
import { connect, createKv, serveKv } from '@quorate/kv'
import type { HostedKv, KvClient, ShardMap } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { simCluster } from '@quorate/sim'
import type { SimCluster } from '@quorate/sim'
import { round } from '../record.ts'

/** The default of five minutes would only add idle time. */
const REPLACE_AFTER_MS = 5_000
/** A shard that lacks a replica does not hibernate, and one process simulates all heartbeats. */
const TIMING = { heartbeatIntervalMs: 1_000, electionTimeoutMs: 4_000 }
/** Shards hibernate after ten seconds. */
const SETTLE_MS = 15_000
const IDLE_SECONDS = 10
/** A repair fails if the map does not change for this long. */
const PATIENCE_MS = 120_000
const CALLERS = 64
const MAP_GROUP = 'kv-map'

interface Size {
  readonly hosts: number
  readonly shards: number
  /** `managed.movesMax`. */
  readonly moves: number
  /** `managed.movesPerHostMax`. */
  readonly movesPerHost: number
  readonly seed: number
}

interface Traffic {
  frames: number
  bytes: number
}

const zoneOf = (id: string): string => `zone-${Number(id.slice('host-'.length)) % 3}`
const prefixOf = (shard: number): string => String(shard).padStart(5, '0')

/** Runs the scenario; rejects if the store does not converge or loses a key. Times are simulated. */
export async function loseHostAndZone(size: Size, log: (line: string) => void = () => {}) {
  const run = new Run(size, log)
  const cluster = await run.start()
  try {
    await run.converge()
    const mapBytes = JSON.stringify(run.map()).length
    await run.write()
    const idle = await run.idle()
    const host = await run.lose((id, leader) => id === leader)
    await run.write()
    const zone = await run.lose((id, leader) => zoneOf(id) === zoneOf(leader))
    await run.write()
    return { mapBytes, idle, host, zone, keysReadBack: await run.readBack() }
  } finally {
    cluster.close()
  }
}

class Run {
  readonly #size: Size
  readonly #log: (line: string) => void
  readonly #stores = new Map<string, HostedKv>()
  readonly #keys: string[] = []
  /** What each host has sent. */
  readonly #sent = new Map<Transport, Traffic>()
  #cluster!: SimCluster
  #client!: KvClient
  #map!: ShardMap

  constructor(size: Size, log: (line: string) => void) {
    this.#size = size
    this.#log = (line) => log(`${Math.round(this.#cluster.nowMs / 1_000)} s: ${line}`)
  }

  async start(): Promise<SimCluster> {
    const { seed, shards, moves, movesPerHost } = this.#size
    const hosts = Array.from({ length: this.#size.hosts }, (_, at) => `host-${at}`)
    const partitioner = rangeTable({
      members: hosts.map((id) => ({ id, zone: zoneOf(id) })),
      splits: Array.from({ length: shards - 1 }, (_, at) => prefixOf(at + 1)),
      shards,
      replicas: 3,
    })
    const cluster = await simCluster({
      seed,
      hosts,
      rightDates: true,
      wrapTransport: (transport) => this.#counted(transport),
      program: async (host, { listener }) => {
        const managed = {
          zone: zoneOf(host.id),
          movesMax: moves,
          movesPerHostMax: movesPerHost,
          replaceAfterMs: REPLACE_AFTER_MS,
        }
        // The default quota depends on the machine.
        const kv = await createKv({
          host,
          consensus: raft(TIMING),
          partitioner,
          managed,
          quotaBytes: 2 ** 30,
        })
        await serveKv({ kv, listener, advertise: host.id })
        this.#stores.set(host.id, kv)
      },
    })
    this.#cluster = cluster
    for (const id of hosts) cluster.start(id)
    await this.#pass(PATIENCE_MS, () => this.#stores.size === hosts.length)
    const { dialer, clock, random } = cluster.client('client')
    this.#client = await this.#finish(connect({ addresses: hosts, dialer, clock, random }))
    return cluster
  }

  #counted(transport: Transport): Transport {
    const send = transport.send.bind(transport)
    transport.send = (to, frame, lane) => {
      const { frames = 0, bytes = 0 } = this.#sent.get(transport) ?? {}
      this.#sent.set(transport, { frames: frames + 1, bytes: bytes + frame.length })
      return send(to, frame, lane)
    }
    return transport
  }

  map(): ShardMap {
    return this.#map
  }

  /** Waits until the map and all shards have their replicas on live hosts in all live zones, and nothing moves. */
  async converge(): Promise<void> {
    const zones = new Set([...this.#stores.keys()].map(zoneOf)).size
    const isPlaced = (voters: readonly string[]): boolean =>
      voters.length >= 3 &&
      voters.every((id) => this.#stores.has(id)) &&
      new Set(voters.map(zoneOf)).size === zones
    let changed = { version: 0, atMs: 0 }
    for (let second = 0; ; second++) {
      await this.#pass(1_000)
      this.#map = await this.#finish(this.#client.admin.placement())
      const { shards, map, version } = this.#map
      const groups = [...shards, { voters: map?.hosts ?? [], move: map?.move }]
      const left = groups.filter(({ voters, move }) => move !== undefined || !isPlaced(voters))
      if (left.length === 0) return this.#log('converged')
      if (second % 5 === 0) this.#log(`${left.length} groups are not in place`)
      if (version !== changed.version) changed = { version, atMs: this.#cluster.nowMs }
      if (this.#cluster.nowMs - changed.atMs > PATIENCE_MS)
        throw new Error(`${left.length} groups are stuck, such as ${JSON.stringify(left[0])}`)
    }
  }

  /** Writes a new key to every shard. */
  async write(): Promise<void> {
    const keys = Array.from(
      { length: this.#size.shards },
      (_, shard) => `${prefixOf(shard)}/${this.#keys.length}`,
    )
    await this.#forEach(keys, (key) => this.#client.put(key, key))
    this.#keys.push(...keys)
    this.#log('wrote to every shard')
  }

  async readBack(): Promise<number> {
    await this.#forEach(this.#keys.toSorted(), async (key) => {
      if ((await this.#client.get(key))?.text() !== key) throw new Error(`key ${key} is lost`)
    })
    return this.#keys.length
  }

  async idle() {
    await this.#pass(SETTLE_MS)
    this.#sent.clear()
    await this.#pass(IDLE_SECONDS * 1_000)
    const sent = [...this.#sent.values()]
    const mean = (of: keyof Traffic): number =>
      round(sent.reduce((sum, one) => sum + one[of], 0) / this.#size.hosts / IDLE_SECONDS)
    const figures = {
      messagesPerHostPerSecond: mean('frames'),
      bytesPerHostPerSecond: mean('bytes'),
      busiestHostMessagesPerSecond: round(
        Math.max(...sent.map(({ frames }) => frames)) / IDLE_SECONDS,
      ),
    }
    this.#log(JSON.stringify(figures))
    return figures
  }

  /** Destroys hosts, and waits for the repair. Its time excludes `replaceAfterMs`. */
  async lose(isLost: (id: string, mapLeader: string) => boolean) {
    const cluster = this.#cluster
    await this.converge()
    const leader = cluster.leaderOf(MAP_GROUP) as string
    const lost = [...this.#stores.keys()].filter((id) => isLost(id, leader))
    const voters = (): string[] => this.#map.shards.flatMap((shard) => shard.voters)
    const replicas = voters().filter((id) => lost.includes(id)).length
    for (const id of lost) {
      cluster.destroy(id)
      this.#stores.delete(id)
    }
    const startMs = cluster.nowMs + REPLACE_AFTER_MS
    this.#sent.clear()
    await this.converge()
    const all = voters()
    const loads = [...this.#stores.keys()].map((id) => all.filter((voter) => voter === id).length)
    const figures = {
      hosts: lost.length,
      replicas,
      repairSeconds: round((cluster.nowMs - startMs) / 1_000),
      replicasPerHost: [Math.min(...loads), Math.max(...loads)],
      mapBytes: JSON.stringify(this.#map).length,
      busiestHostSentBytes: round(Math.max(...[...this.#sent.values()].map(({ bytes }) => bytes))),
    }
    this.#log(JSON.stringify(figures))
    return figures
  }

  async #forEach(keys: readonly string[], call: (key: string) => Promise<unknown>): Promise<void> {
    const queue = keys.values()
    const caller = async (): Promise<void> => {
      for (const key of queue) await call(key)
    }
    await this.#finish(Promise.all(Array.from({ length: CALLERS }, caller)))
  }

  /** Lets time pass until a call, which has a deadline of its own, has ended. */
  async #finish<T>(call: Promise<T>): Promise<T> {
    let isOver = false
    const end = (): void => void (isOver = true)
    call.then(end, end)
    await this.#pass(Infinity, () => isOver)
    return call
  }

  async #pass(ms: number, isDone?: () => boolean): Promise<void> {
    const cluster = this.#cluster
    await cluster.run(cluster.nowMs + ms, isDone)
    if (cluster.failure !== undefined) throw cluster.failure.error
  }
}
