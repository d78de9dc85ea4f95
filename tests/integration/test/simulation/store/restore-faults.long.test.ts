// A closed store stays closed, and opens again, while hosts fail, join and leave, and while shards change.
import { defineStore, hostStore } from '@quorate/cluster'
import type { RestoreChange } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { BackupSource, HostedKv, KvClient } from '@quorate/kv'
import { storeOf } from '@quorate/test-support/kv/internals'
import { expect, test, vi } from 'vitest'
import { MEMBERS, inWorld, keysOf, putAll } from './reshard-world.ts'
import type { World } from './reshard-world.ts'

const PATIENT = { timeoutMs: 60_000 }
const LOCAL = { consistency: 'local' } as const
const KEYS = keysOf(900)
const CLOSED = { code: 'UNAVAILABLE', details: { reason: 'restoring' } }
const FIVE = [...MEMBERS, 'h4', 'h5']

const counters = defineStore({
  name: 'counters',
  shards: 2,
  perKey: { count: 0 },
  commands: { add: (record) => ++record.count },
  queries: { get: (record) => record.count },
})

function open(kv: HostedKv) {
  return hostStore(kv.cluster, counters)
}

const stores = new Map<string, ReturnType<typeof open>>()
const onStart = (kv: HostedKv): void => void stores.set(kv.host, open(kv))

/** The first step of a restore. */
function closing(section: string): RestoreChange {
  const restore = { backup: 0, sections: [section], id: 'a', pass: 1, stage: 'closed' } as const
  return { from: { version: 0 }, to: { version: 1, restore } }
}

async function backUp(kv: Pick<KvClient, 'backup'>): Promise<BackupSource> {
  const chunks: Uint8Array[] = []
  for await (const chunk of kv.backup({ compress: false })) chunks.push(chunk.slice())
  return async function* () {
    yield* chunks
  }
}

let source!: BackupSource
await inWorld({}, async (world) => {
  await putAll(world.kv(), KEYS, 'x'.repeat(50))
  source = await backUp(world.kv())
})

/** Calls `hook` before each write of keys. */
function beforeWrites(kv: HostedKv, hook: (count: number) => unknown): () => void {
  const { router } = storeOf(kv)
  const transact = router.transact.bind(router)
  let count = 0
  const spy = vi.spyOn(router, 'transact').mockImplementation(async (...call) => {
    await hook(++count)
    return transact(...call)
  })
  return () => spy.mockRestore()
}

/** Leaves a part of the keys behind. */
async function interrupt(kv: HostedKv): Promise<void> {
  const stop = beforeWrites(kv, (count) => {
    if (count > 2) throw new Error('interrupted')
  })
  await expect(kv.restore(source)).rejects.toThrow('interrupted')
  stop()
}

function isolate(world: World, host: string, hosts: readonly string[], cut = true): void {
  for (const other of hosts.filter((id) => id !== host)) {
    world.cluster.setCut(host, other, cut)
    world.cluster.setCut(other, host, cut)
  }
}

async function expectWhole(world: World, hosts: readonly string[]): Promise<void> {
  await world.sleep(3_000)
  for (const host of hosts) expect(await world.kv(host).count(PATIENT)).toBe(KEYS.length)
}

test('ranges split while they are restored', () => {
  const ranges = { splits: [], tagsStay: false, automatic: { splitBytes: 8_000 } }
  return inWorld({ ranges }, async (world) => {
    const stop = beforeWrites(world.kv(), (count) => count <= 4 && world.sleep(count * 3_000))
    await world.kv().restore(source)
    stop()
    expect(storeOf(world.kv()).routes.serving.length).toBeGreaterThan(1)
    await expectWhole(world, MEMBERS)
  })
})

test('new shards are closed too', () =>
  inWorld({}, async (world) => {
    await interrupt(world.kv())
    await world.reshard(7)
    await expect(world.kv('h2').count()).rejects.toMatchObject(CLOSED)
    await world.kv().restore(source)
    await expectWhole(world, MEMBERS)
  }))

test('a wiped host and a new host find the store closed, and a host can leave it', () =>
  inWorld({ spares: ['h4'], mapHosts: undefined }, async (world) => {
    const { admin } = world.kv()
    await interrupt(world.kv())
    world.cluster.crash('h2', true)
    world.cluster.wipe('h2')
    world.cluster.start('h2')
    await world.sleep(10_000)
    world.cluster.start('h4')
    await admin.join('h4', PATIENT)
    await admin.drain('h3', PATIENT)
    await world.sleep(30_000)
    await admin.leave('h3', PATIENT)
    world.cluster.crash('h3')
    for (const host of ['h2', 'h4'])
      await expect(world.kv(host).count(LOCAL)).rejects.toMatchObject(CLOSED)
    await world.kv('h4').restore(source)
    await expectWhole(world, ['h1', 'h2', 'h4'])
  }))

test('a host that was cut off in the middle of a restore never reads a part of it', () =>
  inWorld({}, async (world) => {
    let cut: Promise<void> | undefined
    const stop = beforeWrites(world.kv(), (count) =>
      count > 2 ? (cut ??= world.sleep(500).then(() => isolate(world, 'h3', MEMBERS))) : undefined,
    )
    await world.kv().restore(source)
    stop()
    isolate(world, 'h3', MEMBERS, false)
    const seen = new Set<unknown>()
    await world.until(async () => {
      const counting = world.kv('h3').count(LOCAL)
      seen.add(await counting.catch((error) => isQuorateError(error) && error.details['reason']))
      return seen.has(KEYS.length)
    })
    expect([...seen].filter((one) => typeof one === 'number')).toEqual([KEYS.length])
  }))

test.each(['keys', 'store-counters'])(
  'closed %s are not backed up through a host that has missed the closing',
  (section) =>
    inWorld({ onStart }, async (world) => {
      await stores.get('h1')!.key('a', PATIENT).add()
      const client = await world.client()
      isolate(world, 'h3', MEMBERS)
      await world.sleep(10_000)
      await storeOf(world.kv()).restores.ask(closing(section), PATIENT)
      // The client asks any host for the state.
      for (const host of ['h1', 'h2'])
        vi.spyOn(storeOf(world.kv(host)).restores, 'ask').mockImplementation(
          storeOf(world.kv('h3')).restores.ask,
        )
      await expect(backUp(client)).rejects.toThrow(`a restore has closed ${section}`)
      isolate(world, 'h3', MEMBERS, false)
      await client.close()
    }),
)

test('a restore records its origin before it opens the store', () =>
  inWorld({ seed: 2 }, async (world) => {
    const store = storeOf(world.kv())
    const admin = store.router.admin.bind(store.router)
    const steps: string[] = []
    vi.spyOn(store.router, 'admin').mockImplementation((...call) => {
      steps.push(...(/restore-origin|written/.exec(new TextDecoder().decode(call[1])) ?? []))
      return admin(...call)
    })
    await world.kv().restore(source)
    expect([...new Set(steps)]).toEqual(['restore-origin', 'written'])
  }))

test('a closing that has reached only a failed host does not outlast the abandoning', () =>
  inWorld({}, async (world) => {
    const { host, restores } = storeOf(world.kv())
    const call = host.call.bind(host)
    vi.spyOn(host, 'call').mockImplementation((...given) => {
      if (new TextDecoder().decode(given[2]).includes('"stage":"closed"'))
        isolate(world, 'h1', MEMBERS)
      return call(...given)
    })
    await expect(restores.ask(closing('keys'), { timeoutMs: 1_000 })).rejects.toThrow('restore')
    world.cluster.crash('h1')
    await world.sleep(5_000)
    await world.kv('h2').admin.abandonRestore()
    isolate(world, 'h1', MEMBERS, false)
    world.cluster.start('h1')
    await world.sleep(10_000)
    expect(await world.kv('h2').count()).toBe(0)
  }))

test('a restore finishes without two of five hosts, which then open', () =>
  inWorld({ members: FIVE }, async (world) => {
    let cut: Promise<void> | undefined
    const stop = beforeWrites(world.kv(), () => {
      cut ??= world.sleep(1).then(() => {
        isolate(world, 'h4', FIVE)
        world.cluster.crash('h5', true)
      })
      return cut
    })
    await world.kv().restore(source)
    stop()
    isolate(world, 'h4', FIVE, false)
    world.cluster.start('h5')
    await world.sleep(10_000)
    await expectWhole(world, FIVE)
  }))

test('a custom store is resharded while it is closed', () => {
  return inWorld({ onStart }, async (world) => {
    const [kv, store] = [world.kv(), stores.get('h2')!]
    await kv.put('a', '1')
    for (const key of 'abcdef') await store.key(key, PATIENT).add()
    const own = await backUp(kv)
    await store.key('a').add()
    const stop = beforeWrites(kv, () => Promise.reject(new Error('interrupted')))
    await expect(kv.restore(own, { overwrite: true })).rejects.toThrow('interrupted')
    stop()
    await kv.admin.reshard(5, { store: 'counters' })
    await world.sleep(30_000)
    await expect(store.key('a').add()).rejects.toMatchObject(CLOSED)
    await kv.restore(own)
    for (const key of 'abcdef') expect(await store.key(key, PATIENT).get()).toBe(1)
  })
})
