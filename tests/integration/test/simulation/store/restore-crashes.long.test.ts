// A restore closes the keys and custom stores that it writes. Whenever its client and hosts lose power, a reader finds the
// old data, a closed store or the whole backup.
import { defineStore, hostStore } from '@quorate/cluster'
import { whileClosed } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { BackupSource, HostedKv } from '@quorate/kv'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../../../../packages/kv/src/create-kv.ts'
import { MEMBERS, inWorld } from './reshard-world.ts'
import type { World } from './reshard-world.ts'
import { drawDatabases } from './simulated-database.ts'

const PATIENT = { timeoutMs: 60_000 }
const KEYS = ['a/1', 'a/2', 'a/3', 'b/1', 'b/2', 'b/3']
const CLOSED = { code: 'UNAVAILABLE', retryable: true, details: { reason: 'restoring' } }

const counters = defineStore({
  name: 'counters',
  shards: 2,
  perKey: { count: 0 },
  commands: {
    add: (record) => ++record.count,
    addLater() {
      this.schedule('later', 5_000, 'stamp')
    },
    stamp(record) {
      record.count = this.now()
    },
  },
  queries: { get: (record) => record.count },
})

function open(kv: HostedKv) {
  return { kv, counters: hostStore(kv.cluster, counters) }
}

type App = ReturnType<typeof open>

function inCluster(
  seed: number,
  run: (on: (host: string) => App, world: World) => Promise<void>,
): Promise<unknown> {
  const apps = new Map<string, App>()
  const onStart = (kv: HostedKv): void => void apps.set(kv.host, open(kv))
  return inWorld({ seed, shards: 2, onStart, databases: drawDatabases(seed, MEMBERS) }, (world) =>
    run((host) => apps.get(host)!, world),
  )
}

/** Gives every key and record the value 1, and backs them up. */
async function backUp({ kv, counters: store }: App): Promise<BackupSource> {
  for (const key of KEYS) await Promise.all([kv.put(key, '1'), store.key(key, PATIENT).add()])
  const chunks: Uint8Array[] = []
  for await (const chunk of kv.backup({ compress: false })) chunks.push(chunk.slice())
  return async function* () {
    yield* chunks
  }
}

async function ofAnotherCluster(): Promise<BackupSource> {
  let source!: BackupSource
  await inCluster(1, async (on) => void (source = await backUp(on('h1'))))
  return source
}

/** The distinct results of reading every key and record. */
async function readAll({ kv, counters: store }: App): Promise<string[]> {
  const reads = KEYS.flatMap((key) => [
    kv.get(key, PATIENT).then((entry) => entry?.text() ?? '0'),
    store.key(key, PATIENT).get().then(String),
  ])
  const closed = (error: unknown): string =>
    isQuorateError(error) && error.details['reason'] === 'restoring' ? 'closed' : String(error)
  return [...new Set(await Promise.all(reads.map((read) => read.catch(closed))))].sort()
}

/** Calls `hook` before each administrative request or write of a host, with the start of the request. */
function beforeRequests(kv: HostedKv, hook: (request: string) => unknown): void {
  const { router } = storeOf(kv)
  const [admin, transact] = [router.admin.bind(router), router.transact.bind(router)]
  vi.spyOn(router, 'admin').mockImplementation(async (...call) => {
    await hook(new TextDecoder().decode(call[1].subarray(0, 1_000)))
    return admin(...call)
  })
  vi.spyOn(router, 'transact').mockImplementation(async (...call) => {
    await hook('write')
    return transact(...call)
  })
}

/** Makes the restore fail once it has written everything, before it opens the store. */
async function interrupt({ kv }: App, ...restore: Parameters<HostedKv['restore']>): Promise<void> {
  let isArmed = true
  beforeRequests(kv, (request) => {
    if (isArmed && request.includes('"written"')) throw new Error('interrupted')
  })
  await expect(kv.restore(...restore)).rejects.toThrow('interrupted')
  isArmed = false
}

test('a power loss at any step of a restore leaves the old data, a closed store or the whole backup', async () => {
  const source = await ofAnotherCluster()
  const found: string[] = []
  for (let step = 0, hasFinished = false; !hasFinished; step++) {
    await inCluster(step, async (on, world) => {
      const victims = step % 2 === 0 ? MEMBERS : ['h1']
      const before = victims.map(on)
      let requests = 0
      const { promise: lost, resolve: lose } = deferred()
      beforeRequests(on('h1').kv, (request) => {
        if (!/^write|"op":"(restore|section|raise)/.test(request) || requests++ !== step) return
        // The power fails just before, during or just after the request.
        world.sleep((step % 3) * 4).then(lose, lose)
      })
      on('h1')
        .kv.restore(source)
        .then(lose, () => {})
      await lost
      hasFinished = requests <= step
      for (const host of victims) world.cluster.crash(host, true)
      await world.sleep(100)
      for (const host of victims) world.cluster.start(host)
      await world.until(() => victims.every((host, at) => on(host) !== before[at]))
      await world.sleep(3_000)
      const seen = (await readAll(on('h2'))).join()
      expect(['0', 'closed', '1'], `step ${step}`).toContain(seen)
      if (found.at(-1) !== seen) found.push(seen)
      if (seen !== '1') await on('h3').kv.restore(source)
      expect(await readAll(on('h1')), `the repeat after step ${step}`).toEqual(['1'])
    })
  }
  expect(new Set(found)).toEqual(new Set(['0', 'closed', '1']))
})

function deferred(): { promise: Promise<unknown>; resolve: (value: unknown) => void } {
  let resolve!: (value: unknown) => void
  return { promise: new Promise((settle) => (resolve = settle)), resolve }
}

test.each(['key', 'record'])(
  'a %s that is written after the first check refuses the restore, and the store opens again',
  async (kind) => {
    const source = await ofAnotherCluster()
    await inCluster(2, async (on) => {
      const { kv, counters: store } = on('h2')
      const confirm = async (): Promise<boolean> => {
        await (kind === 'key' ? kv.put('a/1', '1') : store.key('a/1').add())
        return true
      }
      await expect(on('h1').kv.restore(source, { confirm })).rejects.toMatchObject({
        code: 'CONFLICT',
      })
      expect(await readAll(on('h3'))).toEqual(['0', '1'])
    })
  },
)

test('an interrupted restore refuses calls and backups, and holds timers and watches until it is abandoned', () =>
  inCluster(3, async (on, world) => {
    const { kv, counters: store } = on('h2')
    await store.key('later', PATIENT).addLater()
    const source = await backUp(on('h2'))
    const watch = kv.watch({ prefix: 'a/' })
    await watch.ready
    let events = 0
    const next = watch[Symbol.asyncIterator]()
      .next()
      .then(() => events++)
    await interrupt(on('h1'), source, { overwrite: true, skip: ['versions'] })
    await world.sleep(30_000)
    const client = await world.client()
    const calls = [
      () => client.put('new', '1'),
      () => kv.get('a/1', { consistency: 'local' }),
      () => kv.count(),
      () => store.key('a/1').add(),
      () => store.keys(),
      () => client.backup()[Symbol.asyncIterator]().next(),
    ]
    for (const call of calls) await expect(call()).rejects.toMatchObject(CLOSED)
    expect(events).toBe(0)
    expect((await client.status()).restoring).toContain('quorate restore --abandon')
    expect(kv.cluster?.hasCaughtUp()).toBe(true)
    const abandonedAtMs = kv.cluster!.timeMs()!
    expect([await client.admin.abandonRestore(), await client.admin.abandonRestore()]).toEqual([
      true,
      false,
    ])
    await next
    await world.sleep(2_000)
    expect(await readAll(on('h3'))).toEqual(['1'])
    expect(await store.key('later').get()).toBeGreaterThan(abandonedAtMs - 1_000)
    await client.close()
  }))

test('a restore of a prefix closes only that prefix, and only its repeat may follow', async () => {
  const source = await ofAnotherCluster()
  await inCluster(4, async (on) => {
    const { kv, counters: store } = on('h2')
    await interrupt(on('h1'), source, { prefix: 'a/' })
    await expect(kv.get('a/1')).rejects.toMatchObject(CLOSED)
    await expect(kv.count()).rejects.toMatchObject(CLOSED)
    await Promise.all([kv.put('c', '1'), store.key('a/1').add(), kv.count({ prefix: 'c' })])
    await expect(kv.restore(source, { prefix: 'b/' })).rejects.toThrow('is unfinished')
    await kv.restore(source, { prefix: 'a/' })
    expect(await kv.count()).toBe(4)
  })
})

test('a restore of records with a prefix closes only those records', () =>
  inCluster(8, async (on) => {
    const { kv, counters: store } = on('h2')
    const { ask } = storeOf(kv).restores
    const attempt = { ask, id: 'records', found: await ask(undefined, PATIENT) }
    const scope = { backup: 0, sections: ['store-counters'], prefix: 'a/' }
    async function write(): Promise<void> {
      const closed = store.key('a/1')
      for (const call of [() => closed.add(), () => closed.get(), () => store.keys()])
        await expect(call()).rejects.toMatchObject(CLOSED)
      expect([await store.key('b/1').add(), await kv.count()]).toEqual([1, 0])
      expect(await store.keys({ prefix: 'b/' })).toMatchObject({ keys: ['b/1'] })
    }
    await whileClosed(attempt, scope, PATIENT, { check: () => Promise.resolve(), write })
    expect(await store.key('a/1').add()).toBe(1)
  }))

test('a restore that another has replaced fails, and overwrites nothing afterwards', async () => {
  const source = await ofAnotherCluster()
  await inCluster(5, async (on) => {
    const { kv } = on('h2')
    let second: Promise<unknown> | undefined
    beforeRequests(on('h1').kv, (request) =>
      request === 'write'
        ? (second ??= kv.restore(source).then(() => kv.put('a/1', '2')))
        : undefined,
    )
    await expect(on('h1').kv.restore(source)).rejects.toMatchObject({ code: 'CONFLICT' })
    expect(await readAll(on('h3'))).toEqual(['1', '2'])
  })
})

test('a host that was down when the store was closed refuses local reads after its restart', async () => {
  const source = await ofAnotherCluster()
  await inCluster(6, async (on, world) => {
    const before = on('h3')
    await world.sleep(5_000)
    world.cluster.crash('h3', true)
    await interrupt(on('h1'), source)
    world.cluster.start('h3')
    await world.until(() => on('h3') !== before)
    await world.sleep(5_000)
    await expect(on('h3').kv.get('a/1', { consistency: 'local' })).rejects.toMatchObject(CLOSED)
  })
})

test('a backup fails if a restore runs while it is read', () =>
  inCluster(7, async (on) => {
    const { kv } = on('h1')
    const source = await backUp(on('h1'))
    let restored: Promise<unknown> | undefined
    const read = async (): Promise<void> => {
      for await (const _ of kv.backup({ compress: false }))
        await (restored ??= kv.restore(source, { overwrite: true }))
    }
    await expect(read()).rejects.toMatchObject(CLOSED)
  }))
