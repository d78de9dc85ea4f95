// Stores with `perKey` on simulated hosts: the background migration, its status, slow functions and a change of the form.
import { Blocking } from '@quorate/test-support/cluster/blocking'
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { CommandContext, StoreDefinition } from '../../src/index.ts'
import { machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const ENDLESS = 1e9
type State = { count: number }
type Calls = Record<'add' | 'plan' | 'count', (...args: unknown[]) => Promise<number>>

interface Scene extends World<object> {
  readonly blocking: Blocking
  readonly conflicts: readonly string[]
  readonly key: (key: string, host?: string) => Calls
  readonly deploy: (hosts: string, changes: object) => Promise<void>
  /** Waits until the status has these numbers of records. */
  readonly counts: (total: number, migrating: number, failed: number) => Promise<void>
}

function scene(scenario: (scene: Scene) => Promise<void>): Promise<void> {
  const [blocking, changes, conflicts] = [new Blocking(), new Map<string, object>(), [] as string[]]
  const options = {
    name: 'rooms',
    shards: 1,
    functionTimeoutMs: 2_000,
    perKey: { count: 0 },
    commands: {
      add: (state: State, amount: number = 1) => (state.count += amount),
      hang: () => blocking.spend('hang', ENDLESS),
      plan(this: CommandContext, _: State, name: string) {
        this.schedule('id', 100, name)
      },
    },
    queries: { count: (state: State) => state.count },
  }
  return simulated(
    (cluster) => {
      blocking.install(cluster.host)
      const definition = defineStore({ ...options, ...changes.get(cluster.host.id) } as never)
      return hostStore(cluster, definition as unknown as StoreDefinition, {
        onConflict: ({ message }) => conflicts.push(message),
      })
    },
    (world) => {
      blocking.sim = world.sim
      return scenario({
        ...world,
        blocking,
        conflicts,
        key: (key, host = 'a') => world.on(host).part.key(key, { timeoutMs: 40_000 }) as Calls,
        async deploy(hosts, next) {
          for (const id of hosts) {
            changes.set(id, next)
            world.sim.crash(id)
            await world.start(id)
          }
        },
        counts: (total, migrating, failed) =>
          world.eventually(async () =>
            expect((await world.status('a'))?.store?.records).toEqual({ total, migrating, failed }),
          ),
      })
    },
  )
}

const migrating = (migration: (state: State) => unknown): object => ({
  version: 2,
  migrations: { 2: migration },
})

test('unused records migrate once through a failover and after a restore, and a release repairs a failed one', () =>
  scene(async ({ on, key, deploy, counts, status, pass, eventually }) => {
    await Promise.all(
      Array.from({ length: 1_500 }, (_, at) => key(`k${at}`).add(at === 7 ? -1 : 1)),
    )
    /** Resolves with a function that restores the backup. */
    async function backUp(): Promise<() => Promise<unknown>> {
      const chunks: Uint8Array[] = []
      for await (const chunk of on('a').cluster.backup({ compress: false })) chunks.push(chunk)
      return () =>
        on('a').cluster.restore(
          async function* () {
            yield* chunks
          },
          { overwrite: true },
        )
    }
    const restoreOldVersion = await backUp()
    let runs = 0
    const strict = migrating((state) => {
      runs++
      if ((state.count *= 10) < 0) throw new Error('negative')
    })
    await deploy('ab', { ...strict, migrationFailuresMax: 1 })
    const machine = () => machineOf(on('a').part)
    const hasPassedFirstPage = (): boolean => runs > 600
    while (!hasPassedFirstPage()) await pass(2)
    expect(machine().records.countBehind(2)).toBeGreaterThan(1)
    await deploy('cab', { ...strict, migrationFailuresMax: 1 })
    await counts(1_500, 0, 1)
    expect((await status('a'))?.store?.problems).toEqual([
      expect.stringContaining('key "k7": Error: negative'),
    ])
    await expect(key('k7').add()).rejects.toThrow('(Error: negative)')
    const before = runs
    await pass(5_000)
    expect(runs).toBe(before)
    const restoreFailedRecord = await backUp()

    await deploy(
      'abc',
      migrating((state) => (state.count = Math.abs(state.count) * 10)),
    )
    /** The stored counts. A query would migrate its own copy of a record. */
    async function values(): Promise<Set<unknown>> {
      const [{ records }, found] = [machine(), new Set()]
      for (const each of records.scan()) {
        if (typeof each !== 'string') await each
        else found.add(records.get(each)?.state?.['count'])
      }
      return found
    }
    await counts(1_500, 0, 0)
    for (const restore of [restoreFailedRecord, restoreOldVersion]) {
      await key('k0').add()
      await eventually(async () => expect(await values()).toEqual(new Set([10, 11])))
      await restore()
      await eventually(async () => expect(await values()).toEqual(new Set([10])))
    }
    expect(await on('a').cluster.admin.verify()).toMatchObject([{ problems: [] }])
  }))

test('a migration that fails for all records keeps the old version serving, and can be rolled back', () =>
  scene(async ({ on, key, deploy, status, counts, eventually }) => {
    for (const each of 'wxyz') await key(each).add()
    const passingOnly = (count: number): object =>
      migrating(function (this: CommandContext, state) {
        if (state.count !== count) throw new Error('typo')
        this.schedule('id', ENDLESS, 'add')
      })
    await deploy('ab', passingOnly(0))
    await eventually(async () =>
      expect((await status('a'))?.store?.problems.join()).toContain('typo'),
    )
    expect(await key('z').add()).toBe(2)
    await deploy('ab', {})
    expect([await key('z').add(), machineOf(on('a').part).version]).toEqual([3, 1])
    await deploy('abc', { ...passingOnly(3), migrationFailuresMax: 3 })
    await counts(4, 0, 3)
  }))

test('a query migrates its copy of a record before the hosts agree on the time', () =>
  scene(async ({ on, key, deploy, eventually }) => {
    await key('x').add()
    function remind(this: CommandContext, state: State): void {
      state.count *= 10
      this.schedule('id', ENDLESS, 'add')
    }
    for (const id of 'abc') {
      await deploy(id, migrating(remind))
      on(id).cluster.timeMs = () => undefined
    }
    await eventually(() => expect(machineOf(on('a').part).isOld('x')).toBe(true))
    expect(await key('x').count()).toBe(10)
  }))

test('an endless timer or migration fails only its key, and starts once', () =>
  scene(async ({ on, key, deploy, counts, blocking, eventually, pass }) => {
    await Promise.all([key('x').plan('hang'), key('y').plan('add')])
    await eventually(() =>
      expect([...machineOf(on('a').part).failureCounts.timer]).toEqual([['hang', 1]]),
    )
    await eventually(async () => expect(await key('y').count()).toBe(1))
    const endless = {
      ...migrating(({ count }) => count === 0 && blocking.spend('migration', ENDLESS)),
      migrationFailuresMax: 1,
    }
    await deploy('abc', endless)
    await counts(2, 0, 1)
    await deploy('abc', endless)
    await expect(key('x').add()).rejects.toThrow('did not finish within 2000 ms')
    await pass(2_000)
    await expect(key('x').count()).rejects.toThrow('did not finish within 2000 ms')
    expect([await key('y').add(), blocking.long().map(({ label }) => label)]).toEqual([
      2,
      ['hang', 'migration'],
    ])
  }))

test('a new field is stored in unused records, and a change to initial is refused at the start', () =>
  scene(async ({ on, key, deploy, conflicts, eventually }) => {
    await key('x').add()
    await deploy('abc', { perKey: { count: 0, tags: [] } })
    await eventually(() =>
      expect(machineOf(on('a').part).records.get('x')?.state).toEqual({ count: 1, tags: [] }),
    )
    await deploy('c', { perKey: undefined, initial: { count: 0 } })
    await eventually(() =>
      expect(conflicts).toEqual([expect.stringContaining('created with perKey')]),
    )
    await expect(key('x', 'c').add()).rejects.toThrow('created with perKey')
    expect(await key('x').add()).toBe(2)
  }))
