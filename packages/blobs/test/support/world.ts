// Blob stores over a real kv in the simulator. A test can hold or crash a host at any step of its disk or its calls.
import type { Random } from '@quorate/core'
import { createRandom, defined } from '@quorate/core'
import type { HostedKv, ManagedOptions } from '@quorate/kv'
import { createKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import type { CrashFs, SimCluster } from '@quorate/sim'
import { crashFs, simCluster } from '@quorate/sim'
import type {
  BlobBody,
  BlobInfo,
  BlobPutOptions,
  BlobsOptions,
  HostedBlobs as Blobs,
} from '../../src/index.ts'
import { createBlobs } from '../../src/index.ts'
import { readDigest } from './content.ts'

export const LEASE_MS = 4000
type Overrides = Partial<BlobsOptions>

export interface WorldOptions {
  readonly seed?: number
  /** A host such as `x1` is in zone `x`. */
  readonly hosts?: readonly string[]
  /** The hosts of kv. Default: the first three. */
  readonly metadata?: readonly string[]
  readonly blobs?: Overrides
  /** Makes kv a managed cluster, of which only the initial members are started. */
  readonly managed?: ManagedOptions
}

export async function startWorld(options: WorldOptions = {}): Promise<World> {
  const world = new World(options)
  await world.begin()
  return world
}

export class World {
  readonly ids: readonly string[]
  readonly random: Random
  sim!: SimCluster
  /** Awaited before each step of a disk and each call of kv, and after each scan. */
  onStep: (host: string, step: string) => Promise<void> | void = () => {}
  readonly #options: WorldOptions
  readonly #disks: ReadonlyMap<string, CrashFs>
  readonly #parts = new Map<string, { host: Host; kv: HostedKv }>()
  readonly #stores = new Map<string, Blobs>()
  #lastId = 0

  constructor(options: WorldOptions) {
    this.#options = options
    this.ids = options.hosts ?? ['a', 'b', 'c']
    this.random = createRandom(options.seed ?? 1)
    this.#disks = new Map(this.ids.map((id) => [id, crashFs()]))
  }

  async begin(): Promise<void> {
    const members = this.#options.metadata ?? this.ids.slice(0, 3)
    const { managed } = this.#options
    this.sim = await simCluster({
      seed: this.random.seed,
      hosts: this.ids,
      rightDates: true,
      // Two chunks for each block.
      limits: managed ? {} : { messageBytesMax: 700 },
      program: async (host) => {
        const partitioner = hashRing({ members, shards: 2, replicas: members.length })
        const consensus = raft({ electionTimeoutMs: 600, heartbeatIntervalMs: 200 })
        this.#parts.set(host.id, {
          host,
          kv: await createKv({
            host,
            consensus,
            partitioner,
            managed,
            bootstrap: !host.stores('kv-map'),
          }),
        })
        this.open(host.id).catch((error: unknown) => this.sim.fail(error))
      },
    })
    await this.start(...(managed ? members : this.ids))
  }

  hostOf(id: string): Host {
    return defined(this.#parts.get(id), id).host
  }

  async open(id: string, own: Overrides = {}): Promise<Blobs> {
    const { host, kv } = defined(this.#parts.get(id), id)
    const before = async (step: string): Promise<void> => {
      await new Promise<void>((resolve) => host.clock.setTimer(this.random.fraction(), resolve))
      await this.onStep(id, step)
      if (this.#parts.get(id)?.host !== host) await new Promise(() => {})
    }
    const options: BlobsOptions = {
      host,
      kv: gated(kv, before),
      simulation: {
        fs: this.disk(id),
        pace: (_, step) => before(step),
        newId: () => `id${++this.#lastId}`,
      },
      directory: '/blobs',
      zone: id.length > 1 ? id[0] : undefined,
      blockBytes: 1024,
      reserveBytes: 2048,
      leaseMs: LEASE_MS,
      stepTimeoutMs: 3000,
      maintainEveryMs: 0,
      scrubBytesPerSecond: 0,
      ...this.#options.blobs,
      ...own,
    }
    const blobs = await createBlobs(options)
    this.#stores.set(id, blobs)
    return blobs
  }

  reopen(id: string, own?: Overrides): Promise<Blobs> {
    return this.run(
      this.on(id)
        .close()
        .then(() => this.open(id, own)),
    )
  }

  on(id: string): Blobs {
    return defined(this.#stores.get(id), `${id} is down`)
  }

  kv(id = 'a'): HostedKv {
    return defined(this.#parts.get(id), id).kv
  }

  disk(id: string): CrashFs {
    return defined(this.#disks.get(id), id)
  }

  get up(): readonly string[] {
    return this.ids.filter((id) => this.#stores.has(id))
  }

  async start(...ids: readonly string[]): Promise<void> {
    // The simulated network reports a lost connection only if its host stays down for a moment.
    const down = ids.filter((id) => !this.sim.isOn(id))
    await this.until(() =>
      this.up.every((peer) => !down.some((id) => this.sim.host(peer)?.reachable(id))),
    )
    for (const id of ids) if (!this.sim.isOn(id)) this.sim.start(id)
    await this.until(() => ids.every((id) => this.#stores.has(id)))
  }

  crash(id: string, power = true): void {
    this.#parts.delete(id)
    this.#stores.delete(id)
    this.sim.crash(id, power)
    if (power) this.disk(id).losePower(this.random)
    this.disk(id).endProcess()
  }

  async until(isDone: () => boolean): Promise<void> {
    await this.pass(300_000, isDone)
    if (!isDone()) throw new Error('five simulated minutes were not enough')
  }

  async pass(ms: number, isDone?: () => boolean): Promise<void> {
    await this.sim.run(this.sim.nowMs + ms, isDone)
    if (this.sim.failure !== undefined) throw this.sim.failure.error
  }

  /** Lets simulated time pass until a call has ended. */
  async run<T>(call: Promise<T>): Promise<T> {
    let isDone = false
    void Promise.allSettled([call]).then(() => (isDone = true))
    await this.until(() => isDone)
    return call
  }

  put(name: string, body: BlobBody, options?: BlobPutOptions): Promise<BlobInfo> {
    return this.run(this.on(this.up[0] as string).put(name, body, options))
  }

  read(name: string, id = this.up.at(-1) as string): Promise<string | undefined> {
    return this.run(readDigest(this.on(id), name))
  }

  /** One pass on each host in turn. */
  async maintain(ids = this.up): Promise<void> {
    for (const id of ids) await this.run(this.on(id).maintain())
  }

  /** Lets leases expire, then collects. */
  async collect(ids = this.up): Promise<void> {
    await this.pass(LEASE_MS + 1500)
    await this.maintain(ids)
  }

  /** Holds the matching steps of a host until they are released. */
  hold(id: string, steps: RegExp): { reached(): Promise<void>; release(): void } {
    const waiting: (() => void)[] = []
    const others = this.onStep
    let isHeld = true
    this.onStep = (host, step) =>
      isHeld && host === id && steps.test(step)
        ? new Promise((resolve) => waiting.push(resolve))
        : others(host, step)
    return {
      reached: () => this.until(() => waiting.length > 0),
      release() {
        isHeld = false
        for (const resume of waiting) resume()
      },
    }
  }

  /** The files of blocks on some disks, temporary ones included. */
  files(ids = this.ids): string[] {
    return ids.flatMap((id) => {
      const buckets = this.disk(id)
        .readdir('/blobs')
        .filter((name) => name.length === 2)
      return buckets.flatMap((bucket) => this.disk(id).readdir(`/blobs/${bucket}`)).sort()
    })
  }

  holders(hash: string, ids = this.ids): string[] {
    return ids.filter((id) => this.files([id]).includes(hash))
  }

  /** Denies access to a directory and its files, until the returned function is called. */
  deny(id: string, directory: string): () => void {
    const disk = this.disk(id)
    const [readdir, open] = [disk.readdir.bind(disk), disk.open.bind(disk)]
    const allowed = (path: string): string => {
      if (!path.startsWith(directory)) return path
      throw Object.assign(new Error('permission denied'), { code: 'EACCES' })
    }
    disk.readdir = (path) => readdir(allowed(path))
    disk.open = (path, flags) => open(allowed(path), flags)
    return () => void Object.assign(disk, { readdir, open })
  }

  damage(id: string, hash: string, how: 'overwrite' | 'truncate' | 'append' = 'overwrite'): void {
    const file = this.disk(id).open(`/blobs/${hash.slice(0, 2)}/${hash}`, 'r+')
    if (how === 'truncate') file.truncate(0)
    else file.writev([Buffer.from('rot')], how === 'append' ? file.size() : 0)
    file.sync()
    file.close()
  }

  [Symbol.dispose](): void {
    this.sim.close()
  }
}

function gated(kv: HostedKv, before: (step: string) => Promise<void>): HostedKv {
  const scan: HostedKv['scan'] = async function* (options) {
    yield* kv.scan(options)
    await before(`scanned ${Buffer.from(options?.start as Uint8Array).toString()}`)
  }
  return new Proxy(kv, {
    get: (target, method: string) =>
      method === 'scan'
        ? scan
        : ['cluster', 'identity', 'name'].includes(method)
          ? (Reflect.get(target, method) as unknown)
          : async (...args: unknown[]) => {
              await before(`${method} ${args.filter((arg) => typeof arg === 'string').join(' ')}`)
              return Reflect.apply(
                Reflect.get(target, method) as () => unknown,
                target,
                args,
              ) as unknown
            },
  })
}
