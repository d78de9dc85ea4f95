// The progress and the remaining time of long operations, as the status of a simulated cluster shows them.
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { BackupProgress, Cluster, ClusterOptions, OperationStatus } from '../../src/index.ts'
import { simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

const POLL_MS = 4

const release = (changes: object = {}) =>
  defineStore({
    name: 'notes',
    shards: 2,
    perKey: { text: '' },
    commands: { set: (note, text: string) => void (note.text = text) },
    snapshots: { everyEntries: 10, keepEntries: 2 },
    ...changes,
  })

interface Scene extends World<object> {
  readonly operations: (host: string) => Promise<readonly OperationStatus[]>
  /** Polls the status of a host until it lists a matching operation. */
  readonly until: (host: string, expected: object) => Promise<OperationStatus>
  readonly deploy: (changes: object) => void
}

function scene(
  { records = 0, bytes = 1, options = {} as Partial<ClusterOptions> },
  scenario: (scene: Scene) => Promise<void>,
): Promise<void> {
  let current = release()
  return simulated(
    (cluster: Cluster) => hostStore(cluster, current),
    async (world) => {
      for (let n = 0; n < records; n++) await world.on('a').part.key(`${n}`).set('x'.repeat(bytes))
      const operations: Scene['operations'] = async (host) =>
        (await world.on(host).cluster.status()).operations ?? []
      await scenario({
        ...world,
        operations,
        deploy: (changes) => (current = release(changes)),
        async until(host, expected) {
          const matcher = expect.objectContaining(expected)
          const seen: OperationStatus[] = []
          // The requests overlap, because one that waits for a starting host could miss a short operation.
          const requests: Promise<unknown>[] = []
          for (; seen.length === 0; await world.pass(POLL_MS)) {
            if (requests.length * POLL_MS >= 20_000)
              throw new Error(`no operation matches ${JSON.stringify(expected)}`)
            requests.push(
              operations(host).then((all) =>
                seen.push(...all.filter((one) => matcher.asymmetricMatch(one))),
              ),
            )
          }
          await Promise.all(requests)
          return seen[0]!
        },
      })
    },
    'raft',
    {},
    () => options,
    { onDisk: ['b'] },
  )
}

test('a reshard of one step has a remaining time on the first request, and none while it is paused', () =>
  scene(
    { records: 400, bytes: 20_000, options: { moveBytesPerSecond: 400_000 } },
    async ({ sim, on, pass, operations, eventually, status }) => {
      const { admin } = on('a').cluster
      await admin.reshard(3, { store: 'notes' })
      await pass(10_000)
      const [reshard] = await operations('c')
      expect(reshard).toMatchObject({ kind: 'reshard', subject: 'store "notes"', step: 'copying' })
      expect(reshard!.progress).toBeCloseTo(0.5, 0.3)
      const askedMs = sim.nowMs
      await admin.pause()
      await pass(2_000)
      expect(await operations('c')).toEqual([
        { ...reshard, step: 'paused', progress: 0, remainingMs: undefined },
      ])
      await admin.resume()
      await eventually(async () => expect((await status('c'))?.reshard).toBeUndefined())
      expect(reshard!.remainingMs! / (sim.nowMs - askedMs)).toBeCloseTo(1, 0)
      await eventually(async () => expect(await operations('c')).toEqual([]))
    },
  ))

test('a wiped host reports the copying of its replicas until it is rebuilt', () =>
  scene({ records: 200, bytes: 20_000 }, async ({ sim, until, eventually, operations }) => {
    const rebuild = { kind: 'rebuild', subject: 'replicas', host: 'c' }
    sim.wipe('c')
    sim.start('c')
    const between = expect.toSatisfy((progress: number) => progress > 0 && progress < 1)
    await until('a', { ...rebuild, step: 'copying', progress: between })
    await eventually(async () => expect(await operations('a')).toEqual([]))
  }))

test('a new host reports the replicas that move to it', () =>
  scene({ records: 200, bytes: 20_000 }, async ({ on, start, until }) => {
    await start('d')
    await on('a').cluster.admin.join('d')
    await on('a').cluster.admin.drain('c')
    const move = await until('a', { kind: 'move', host: 'd' })
    expect(move.progress).toBeLessThan(1)
  }))

test('each host reports its part of a migration until all records are migrated', () =>
  scene(
    { records: 600, bytes: 5_000 },
    async ({ sim, deploy, until, eventually, operations, pass }) => {
      deploy({ version: 2, migrations: { 2: (note: { text: string }) => void (note.text += '!') } })
      for (const id of ['a', 'b']) {
        await pass(5_000)
        sim.crash(id)
        sim.start(id)
      }
      const migration = await until('c', { kind: 'migration', step: 'migrating', host: 'a' })
      expect(migration).toMatchObject({ subject: 'store "notes"' })
      expect(migration.progress).toBeLessThan(1)
      await eventually(async () => expect(await operations('c')).toEqual([]))
    },
  ))

test("a client's operation appears on every host, and disappears without further reports", () =>
  scene({}, async ({ on, pass, operations }) => {
    const { admin } = on('a').cluster
    const work = { kind: 'export', subject: 'store "notes"', step: 'reading' } as const
    await expect(admin.reportProgress({ ...work, progress: 40 })).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
    })
    for (const progress of [0.1, 0.2, 0.3, 0.4, 0.5]) {
      await admin.reportProgress({ ...work, progress })
      await pass(1_000)
    }
    const remainingMs = expect.closeTo(5_000, -3.5)
    for (const host of ['a', 'b', 'c'])
      expect(await operations(host)).toEqual([{ ...work, progress: 0.5, remainingMs }])
    await pass(5_000)
    expect(await on('b').cluster.status()).not.toHaveProperty('operations')
  }))

test('a backup reports its progress through the shards of a store, but not in its last report', () =>
  scene({ records: 200, bytes: 20_000 }, async ({ on }) => {
    const reports: BackupProgress['current'][] = []
    for await (const _ of on('a').cluster.backup({
      onProgress: ({ current }) => reports.push(current),
    }));
    const parts = reports.flatMap((current) =>
      current?.section === 'store-notes' ? current.progress! : [],
    )
    expect(parts).toEqual(parts.toSorted((a, b) => a - b))
    expect([parts[0], parts.some((part) => part > 0.5 && part < 1), reports.at(-1)]).toEqual([
      0,
      true,
      undefined,
    ])
  }))
