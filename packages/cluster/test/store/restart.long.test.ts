// Snapshots at a close, and calls that wait while a restarted host rebuilds its state.
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { ProgramMachine, drainBeforeSnapshots } from '@quorate/runtime/internal'
import { afterEach, expect, test, vi } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { RestorableMachine } from '../../src/store/restorable-machine.ts'
import { listenerOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const LONG = 1_100_000
const HOSTS = ['a', 'b', 'c']

const define = (name: string, snapshots = {}) =>
  defineStore({
    name,
    shards: 6,
    snapshots,
    initial: { text: '' },
    commands: { fill: (state, length: number) => void (state.text = 'x'.repeat(length)) },
    queries: { size: ({ text }) => text.length },
  })
const notes = define('notes')

async function open(cluster: Cluster) {
  const stores = {
    notes: hostStore(cluster, notes),
    other: hostStore(cluster, define('other')),
    manual: hostStore(cluster, define('manual', { everyBytes: Infinity })),
  }
  await serveStores({ cluster, stores: [stores.notes], listener: listenerOf(cluster) })
  return stores
}
type Stores = World<Awaited<ReturnType<typeof open>>>

/** The groups of host a that take a snapshot from now on. */
async function watchSnapshots({ on, pass }: Stores): Promise<string[]> {
  await pass(1_000)
  const groups: string[] = []
  for (const replica of on('a').cluster.host.replicas())
    replica.on('snapshot', () => groups.push(replica.group))
  return groups
}

async function restart({ sim, start }: Stores): Promise<void> {
  for (const id of HOSTS) sim.crash(id)
  await start(...HOSTS)
}

async function snapshotAll({ on, pass }: Stores): Promise<void> {
  await pass(1_000)
  for (const id of HOSTS)
    for (const replica of on(id).cluster.host.replicas()) await replica.takeSnapshot()
}

afterEach(() => vi.restoreAllMocks())

test.each(['cluster', 'host'])(
  'closing a %s snapshots only long logs with the default policy',
  (what) =>
    simulated(open, async (world) => {
      const { cluster, part } = world.on('a')
      await part.notes.shard(0).fill(LONG)
      await part.notes.shard(1).fill(1_000)
      await part.manual.shard(0).fill(LONG)
      const taken = await watchSnapshots(world)
      await (what === 'host' ? cluster.host : cluster).close()
      expect(taken).toHaveLength(1)
      const restore = vi.spyOn(ProgramMachine.prototype, 'restore')
      await restart(world)
      expect(await world.on('a').part.notes.shard(0).size()).toBe(LONG)
      await world.eventually(() => expect(restore).toHaveBeenCalledOnce())
    }),
)

test('a close with an aborted signal takes no snapshot', () =>
  simulated(open, async (world) => {
    const { part } = world.on('a')
    await part.notes.shard(0).fill(LONG)
    const taken = await watchSnapshots(world)
    await part.notes.close({ signal: AbortSignal.abort() })
    await world.pass(1_000)
    expect(taken).toEqual([])
  }))

test('stores with endless snapshots close within one timeout, and the host leads nothing meanwhile', () =>
  simulated(open, async ({ sim, on, pass }) => {
    const { part, cluster } = on('a')
    const leads = (): boolean =>
      cluster.host.replicas().some((replica) => replica.consensus().role === 'leader')
    for (const store of [part.notes, part.other]) await store.shard(0).fill(LONG)
    await pass(1_000)
    const snapshot = vi
      .spyOn(RestorableMachine.prototype, 'snapshot')
      .mockImplementation(async function* () {
        for (; ; await pass(50)) yield new Uint8Array(1)
      })
    expect(leads()).toBe(true)
    await drainBeforeSnapshots(cluster.host)
    expect(leads()).toBe(false)
    const beganMs = sim.nowMs
    for (const closing of [part.notes, part.other, cluster]) await closing.close()
    expect(snapshot).toHaveBeenCalledOnce()
    expect(sim.nowMs - beganMs).toBeLessThan(5_000)
  }))

test.each([
  ['replaying the log', 'apply'],
  ['loading the data', 'restore'],
] as const)('calls that time out say that the host was %s', (work, method) =>
  simulated(open, async (world) => {
    await world.on('a').part.notes.shard(0).fill(10)
    await (method === 'restore' ? snapshotAll(world) : world.pass(1_000))
    vi.spyOn(RestorableMachine.prototype, method).mockReturnValue(new Promise<never>(() => {}))
    await restart(world)
    await world.pass(2_000)
    const { clock, random, dialer } = world.sim.client('client')
    const remote = await connectStore(notes, HOSTS, { clock, random, dialer })
    const embedded = world.on('a').part.notes
    const options = { timeoutMs: 3_000 }
    const calls = [embedded, remote].flatMap((store) => [
      store.shard(0, options).size(),
      store.shard(0, options).fill(1),
    ])
    const outcomes = await Promise.allSettled([
      ...calls,
      embedded.watch.shard(0, options).size().next(),
    ])
    for (const { reason } of outcomes as PromiseRejectedResult[]) {
      expect(reason.code).toBe('TIMEOUT')
      expect(reason.message).toContain(`was still ${work}`)
      expect(reason.message).not.toContain('majority')
    }
  }),
)

test('a restarted host first loads the shard that a call waits for', () =>
  simulated(open, async (world) => {
    for (let shard = 0; shard < 6; shard++) await world.on('a').part.notes.shard(shard).fill(10)
    await snapshotAll(world)
    const loaded = new Set<number>()
    const restore = Reflect.get(ProgramMachine.prototype, 'restore')
    vi.spyOn(ProgramMachine.prototype, 'restore').mockImplementation(async function (
      this: ProgramMachine,
      chunks,
    ) {
      await world.pass(2_000)
      loaded.add(this.shard)
      return restore.call(this, chunks)
    })
    await restart(world)
    expect(await world.on('a').part.notes.shard(2).size()).toBe(10)
    // One shard was already being loaded when the call began.
    expect([...loaded].indexOf(2)).toBe(1)
    await world.eventually(() => expect(loaded.size).toBe(6))
  }))

test('calls of replicate that time out say that the host was replaying the log', () =>
  simulated(
    ({ host }) =>
      replicate(host, {
        group: 'counter',
        consensus: raft(),
        voters: HOSTS,
        initial: { count: 0 },
        commands: { add: (state) => ++state.count },
      }),
    async ({ sim, on, start, pass }) => {
      await on('a').part.add()
      await pass(1_000)
      vi.spyOn(ProgramMachine.prototype, 'apply').mockReturnValue(new Promise(() => {}) as never)
      for (const id of HOSTS) sim.crash(id)
      await start(...HOSTS)
      const { part } = on('a')
      await expect(part.add()).rejects.toThrow('was still replaying the log')
      await expect(part.read(({ count }) => count)).rejects.toThrow('was still replaying the log')
    },
  ))

test('a timeout on a sole voter does not blame the majority', () => {
  const lone = defineStore({
    name: 'lone',
    shards: 1,
    replicas: 1,
    initial: { count: 0 },
    commands: { add: (state) => ++state.count },
  })
  return simulated(
    (cluster) => hostStore(cluster, lone),
    async ({ on }) => {
      await on('a').part.shard(0).add()
      vi.spyOn(RestorableMachine.prototype, 'apply').mockReturnValue(new Promise<never>(() => {}))
      const messages = await Promise.all(
        HOSTS.map((id) => on(id).part.shard(0, { timeoutMs: 500 }).add().then(String, String)),
      )
      expect(messages.filter((message) => !message.includes('majority'))).toEqual([
        expect.stringContaining('may still be starting'),
      ])
    },
  )
})
