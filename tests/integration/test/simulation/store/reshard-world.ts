// A simulated store without random faults, in which a test gives orders and stops a reshard at any of its commands.
import { createRandom } from '@quorate/core'
import type { ClientDialer, NodeId } from '@quorate/core'
import { connect } from '@quorate/kv'
import type { ConnectOptions, HostedKv, KvClient, KvOptions } from '@quorate/kv'
import { hashRing } from '@quorate/ring'
import { storeOf } from '@quorate/test-support/kv/internals'
import type { TransferStep } from '@quorate/test-support/kv/internals'
import { storages } from '../hosts/storage.ts'
import { drawAlgorithm } from './plan.ts'
import { simKv } from './store.ts'
import type { SimKv, SimKvOptions } from './store.ts'

export const MEMBERS = ['h1', 'h2', 'h3']
const RUN_MS_MAX = 1_000_000
const WAIT_MS_MAX = 60_000

export interface WorldOptions extends Partial<SimKvOptions> {
  readonly onDisk?: boolean
}

/** Runs a test on three hosts with four shards, unless the options say otherwise. Spare hosts are not started. */
export async function inWorld(
  options: WorldOptions,
  test: (world: World) => Promise<void>,
): Promise<void> {
  const { members = MEMBERS, onDisk = false } = options
  const world: World = new World(
    await simKv({
      seed: 1,
      algorithm: drawAlgorithm('raft', createRandom(1), 300),
      members,
      spares: [],
      mapHosts: members,
      shards: 4,
      replicas: members.length,
      snapshots: { everyEntries: 1_000, keepEntries: 10 },
      intervalMs: 100,
      replaceAfterMs: 600_000,
      lagEntriesMax: 64,
      balanceLeaders: false,
      rightDates: true,
      ...(onDisk && {
        storage: storages.fs,
        databases: new Map(members.map((id) => [id, 50_000])),
      }),
      onStart: (kv) => world.intercept(kv),
      optionsOf: (id) => world.options.get(id) ?? {},
      ...options,
    }),
  )
  const { cluster } = world
  let isDone = false
  for (const id of members) cluster.start(id)
  cluster.after(1_000, () => {
    const isUp = (): boolean => members.every((id) => world.kv(id) !== undefined)
    world
      .until(isUp)
      .then(() => test(world))
      .then(
        () => (isDone = true),
        (error: unknown) => cluster.fail(error),
      )
  })
  await cluster.run(RUN_MS_MAX, () => isDone)
  if (isDone) await cluster.compareStates()
  const { failure } = cluster
  cluster.close()
  if (failure !== undefined) throw failure.error
  if (!isDone) throw new Error('the test has not ended')
}

/** What a test does to the store. */
export class World {
  readonly cluster: SimKv['cluster']
  /** Options for the next start of each host. */
  readonly options = new Map<NodeId, Partial<KvOptions>>()
  /** The leader of the map waits for this before it proposes a command of a handover. */
  beforeStep:
    | ((step: TransferStep, shard: number, host: NodeId) => Promise<unknown> | undefined)
    | undefined
  readonly #store: SimKv
  #clients = 0

  constructor(store: SimKv) {
    this.#store = store
    this.cluster = store.cluster
  }

  intercept(kv: HostedKv): void {
    const { router } = storeOf(kv)
    const propose = router.propose.bind(router)
    router.propose = async (step, route, options) => {
      await this.beforeStep?.(step, route.shard, kv.host)
      return propose(step, route, options)
    }
  }

  /** Resolves once a command is about to be proposed, with a function that lets it and its retries proceed. */
  stopAt(type: TransferStep['type'], shard: number): Promise<() => void> {
    return new Promise((onStop) => {
      let proceed = (): void => {}
      const gate = new Promise<void>((resolve) => (proceed = resolve))
      this.beforeStep = (step, at) => {
        if (step.type !== type || at !== shard) return undefined
        onStop(proceed)
        return gate
      }
    })
  }

  kv(id: NodeId = 'h1'): HostedKv {
    return this.#store.kv(id) as HostedKv
  }

  client(
    options: Partial<ConnectOptions> = {},
    wrap = (dialer: ClientDialer) => dialer,
  ): Promise<KvClient> {
    const { clock, random, dialer } = this.cluster.client(`c${++this.#clients}`)
    return connect({
      addresses: this.#store.options.members,
      dialer: wrap(dialer),
      clock,
      random,
      ...options,
    })
  }

  /** Orders a reshard, and waits until it is complete and its old shards are cleared. */
  async reshard(shards: number): Promise<void> {
    await this.kv().admin.reshard(shards)
    await this.untilResharded(shards)
  }

  untilResharded(shards: number): Promise<void> {
    const isDone = (kv: HostedKv): boolean => {
      const store = storeOf(kv)
      const { routes } = store
      const isCleared = store
        .served()
        .every(({ machine }) => machine.info().ownership.outgoing === undefined)
      return routes.layouts?.isRunning === false && routes.serving.length === shards && isCleared
    }
    return this.until(() =>
      this.#store.hosts.flatMap((id) => this.#store.kv(id) ?? []).every(isDone),
    )
  }

  /** Starts a host, after a crash if it is running, with a partitioner of so many shards. */
  async restart(id: NodeId, shards: number): Promise<void> {
    const { members, replicas } = this.#store.options
    const before = this.#store.kv(id)
    this.options.set(id, { partitioner: hashRing({ members, shards, replicas }) })
    if (this.cluster.isOn(id)) this.cluster.crash(id)
    this.cluster.start(id)
    await this.until(() => ![undefined, before].includes(this.#store.kv(id)))
  }

  async until(isSo: () => boolean | Promise<boolean>): Promise<void> {
    const untilMs = this.cluster.nowMs + WAIT_MS_MAX
    while (!(await isSo())) {
      if (this.cluster.nowMs > untilMs) throw new Error(`it has not happened: ${String(isSo)}`)
      await this.sleep(20)
    }
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.cluster.after(ms, resolve))
  }
}

export function keysOf(count: number, prefix = 'k'): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${String(at).padStart(3, '0')}`)
}

export async function putAll(
  kv: Pick<HostedKv, 'batch'>,
  keys: readonly string[],
  value: string,
): Promise<number[]> {
  const results = await kv.batch(keys.map((key) => ({ type: 'put', key, value })))
  return results.map(({ version }) => version)
}

/** The first key with a prefix that is in a shard now. */
export function keyIn(kv: Pick<HostedKv, 'shardOf'>, shard: number, prefix = 'k'): string {
  return keysOf(999, prefix).find((key) => kv.shardOf(key) === shard) as string
}

export function firstOf(items: AsyncIterable<unknown>): Promise<unknown> {
  return items[Symbol.asyncIterator]().next()
}
