// Scheduled backups on three simulated hosts.
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { expect, test, vi } from 'vitest'
import { defineStore, hostStore, operate } from '../../src/index.ts'
import type { BackupSchedule, StandaloneCluster } from '../../src/index.ts'
import { simulated } from '../support/world.ts'

const EVERY_MS = 10_000
const HOSTS = ['a', 'b', 'c']
const notes = defineStore({
  name: 'notes',
  shards: 2,
  perKey: { text: '' },
  commands: { set: (note, text: string) => void (note.text = text) },
  queries: { text: (note) => note.text },
})

interface Stored {
  readonly host: string
  readonly name: string
  readonly atMs: number
  readonly chunks: readonly Uint8Array[]
}

/** Stands for a bucket. `intercept` runs before a backup is read, and may return `false` to skip it. */
function bucket(
  intercept: (host: string, signal: AbortSignal) => unknown = () => true,
  options: Partial<BackupSchedule> = {},
) {
  const stored: Stored[] = []
  const open = (cluster: StandaloneCluster) => {
    const { id: host, clock } = cluster.host
    const write: BackupSchedule['write'] = async (stream, { name, signal }) => {
      if ((await intercept(host, signal)) === false) return
      const chunks = []
      for await (const chunk of stream) chunks.push(chunk)
      stored.push({ host, name, atMs: clock.wallNow(), chunks })
    }
    const store = hostStore(cluster, notes)
    operate({ cluster, stores: [store], backup: { everyMs: EVERY_MS, write, ...options } })
    return store
  }
  return { stored, open }
}

const gapsOf = (stored: readonly Stored[]): number[] =>
  stored.slice(1).map(({ atMs }, at) => atMs - stored[at]!.atMs)

test('one backup is taken in each period, also across a failover and a restart of all hosts', async () => {
  const { stored, open } = bucket()
  await simulated(open, async ({ on, sim, start, pass, eventually }) => {
    await on('a').part.key('k').set('text')
    await eventually(() => expect(stored).toHaveLength(2))
    await pass(1_000)
    const failed = stored[1]!.host
    sim.crash(failed)
    await eventually(() => expect(stored).toHaveLength(3))
    expect(stored[2]!.host).not.toBe(failed)
    await start(failed)
    await pass(1_000)
    for (const id of HOSTS) sim.crash(id)
    await start(...HOSTS)
    await eventually(() => expect(stored).toHaveLength(5))
  })
  expect(Math.min(...gapsOf(stored))).toBeGreaterThan(0.95 * EVERY_MS)
  expect(Math.max(...gapsOf(stored))).toBeLessThan(1.5 * EVERY_MS)
  expect(stored.map(({ name }) => name)).toEqual(stored.map(({ name }) => name).sort())
  expect(stored[0]!.name).toMatch(/^\d{8}T\d{6}Z-[\w-]+\.qbk$/)
})

test('new hosts store no backup while they are empty, and restore one without overwrite', async () => {
  const [old, fresh] = [bucket(), bucket()]
  await simulated(old.open, async ({ on, eventually }) => {
    await on('a').part.key('k').set('text')
    await eventually(() => expect(old.stored).toHaveLength(1))
  })
  await simulated(fresh.open, async ({ on, pass, eventually }) => {
    expect(await on('a').part.key('k').text()).toBe('')
    await pass(4 * EVERY_MS)
    expect(fresh.stored).toEqual([])
    await on('b').cluster.restore(async function* () {
      yield* old.stored[0]!.chunks
    })
    expect(await on('c').part.key('k').text()).toBe('text')
    await eventually(() => expect(fresh.stored).toHaveLength(1))
  })
})

test.for([
  [
    'throws',
    (): boolean => {
      throw new Error('the bucket is down')
    },
  ],
  ['does not read the stream', (): boolean => false],
] as const)(
  'a write that %s is logged, and retried with backoff on each host',
  async ([, fail]) => {
    let attempts = 0
    const { stored, open } = bucket(() => ++attempts > 9 || fail())
    await simulated(open, async ({ on, eventually }) => {
      const logs = HOSTS.map((id) => vi.spyOn(on(id).cluster.host.logger, 'error'))
      await on('a').part.key('k').set('text')
      await eventually(() => expect(stored).toHaveLength(1))
      expect(logs.flatMap(({ mock }) => mock.calls)).toMatchObject(
        HOSTS.flatMap(() => [1_000, 2_000, 4_000]).map((retryMs) => [
          { retryMs },
          'a backup has failed',
        ]),
      )
    })
  },
)

test('a write that hangs is aborted and repeated after ten minutes, although the period is a day', async () => {
  const signals: AbortSignal[] = []
  const hangOnce = (_: string, signal: AbortSignal): unknown =>
    signals.push(signal) > 1 || new Promise(() => {})
  const { stored, open } = bucket(hangOnce, { everyMs: 86_400_000 })
  await simulated(
    open,
    async ({ on, pass, eventually }) => {
      await on('a').part.key('k').set('text')
      await pass(600_000)
      expect(signals.map(({ aborted }) => aborted)).toEqual([false])
      await eventually(() => expect(stored).toHaveLength(1))
      expect(signals.map(({ reason }) => reason as unknown)).toMatchObject([
        { code: 'TIMEOUT' },
        undefined,
      ])
    },
    'raft',
    {},
    undefined,
    { runMs: 700_000 },
  )
})

test.for([1, 2])(
  'with %i broken destinations, another host stores one backup in each period',
  async (count) => {
    const broken = new Set<string>()
    const { stored, open } = bucket((host) => {
      if (broken.size < count) broken.add(host)
      return !broken.has(host)
    })
    await simulated(open, async ({ on, eventually }) => {
      await on('a').part.key('k').set('text')
      await eventually(() => expect(stored).toHaveLength(1))
      await eventually(() => expect(stored).toHaveLength(3))
    })
    expect(broken.size).toBe(count)
    expect(Math.min(...gapsOf(stored))).toBeGreaterThan(0.95 * EVERY_MS)
  },
)

test.for([
  [[], false],
  [['store-removed'], true],
] as const)(
  'without a removed store, skip %j stores backups that are complete: %s',
  async ([skip, isComplete]) => {
    const { stored, open } = bucket(undefined, { skip })
    const removed = defineStore({
      name: 'removed',
      shards: 1,
      perKey: { count: 0 },
      commands: { add: (item) => ++item.count },
    })
    let isRemoved = false
    const openBoth = (cluster: StandaloneCluster) => ({
      notes: open(cluster),
      removed: isRemoved ? undefined : hostStore(cluster, removed),
    })
    await simulated(openBoth, async ({ on, sim, start, eventually }) => {
      await on('a').part.removed!.key('k').add()
      await on('a').part.notes.key('k').set('text')
      isRemoved = true
      for (const id of HOSTS) sim.crash(id)
      await start(...HOSTS)
      stored.length = 0
      const logs = HOSTS.map((id) => vi.spyOn(on(id).cluster.host.logger, 'warn'))
      await eventually(() => expect(stored).toHaveLength(2))
      const warnings = ['the backup skipped store-removed, as requested']
      expect(logs.flatMap(({ mock }) => mock.calls)).toContainEqual([
        expect.objectContaining({ warnings, isComplete }),
        'a backup has warnings',
      ])
    })
    expect(Math.min(...gapsOf(stored))).toBeGreaterThan(0.95 * EVERY_MS)
  },
)

test.for([
  [[], false],
  [['invoices', 'absent'], true],
] as const)(
  'beside a group of replicate, skip %j lets the schedule store backups: %s',
  async ([skip, isStored]) => {
    const { stored, open } = bucket(undefined, { skip })
    await simulated(open, async ({ on, pass }) => {
      const group = {
        group: 'invoices',
        consensus: raft(),
        voters: ['b'],
        initial: {},
        commands: {},
      }
      await replicate(on('b').cluster.host, group)
      await on('a').part.key('k').set('text')
      await pass(1.5 * EVERY_MS)
      expect(stored.length > 0).toBe(isStored)
    })
  },
)

test('a reader that outlives its write gets an error instead of a truncated stream', async () => {
  let abandoned: AsyncIterator<Uint8Array> | undefined
  const write: BackupSchedule['write'] = async (stream) => {
    if (abandoned === undefined) await (abandoned = stream[Symbol.asyncIterator]()).next()
    throw new Error('a timeout of the application')
  }
  const open = (cluster: StandaloneCluster) => {
    operate({ cluster, backup: { everyMs: EVERY_MS, write } })
    return hostStore(cluster, notes)
  }
  await simulated(open, async ({ on, pass }) => {
    await on('a').part.key('k').set('text')
    await pass(3 * EVERY_MS)
    await expect(abandoned!.next()).rejects.toMatchObject({ code: 'ABORTED' })
  })
})

test('restarts within each period do not prevent the first backup', async () => {
  const { stored, open } = bucket()
  await simulated(open, async ({ on, sim, start, pass }) => {
    await on('a').part.key('k').set('text')
    for (const id of HOSTS) sim.crash(id)
    await start(...HOSTS)
    await pass(0.8 * EVERY_MS)
    expect(stored).toHaveLength(1)
  })
})

test('backups continue at a full quota', async () => {
  const { stored, open } = bucket()
  const quotas = { a: 2 ** 20, b: 2 ** 20, c: 2 ** 20 }
  await simulated(
    open,
    async ({ on, eventually }) => {
      const fill = (at: number): Promise<unknown> =>
        on('a')
          .part.key(`k${at}`)
          .set('x'.repeat(20_000))
          .then(() => fill(at + 1))
      await expect(fill(0)).rejects.toMatchObject({ code: 'NO_SPACE' })
      await eventually(() => expect(stored).toHaveLength(2))
      await expect(fill(1_000)).rejects.toMatchObject({ code: 'NO_SPACE' })
    },
    'raft',
    quotas,
  )
})

test.for([
  null,
  {},
  { everyMs: 1_000, write() {}, skip: 'blobs' },
  { everyMs: 999, write() {} },
  { everyMs: 1_000, write() {}, keep: 3 },
])('operate refuses the schedule %j', (backup) =>
  simulated(
    () => {},
    async ({ on }) =>
      expect(() => operate({ cluster: on('a').cluster, backup: backup as never })).toThrow(
        expect.objectContaining({ code: 'INVALID_OPTIONS' }),
      ),
  ),
)
