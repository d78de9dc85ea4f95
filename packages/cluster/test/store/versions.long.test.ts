// Changing the program of a running store: edited and new commands, new fields, migrations and rollbacks.
import { expect, test } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { HostedStore } from '../../src/index.ts'
import { machineOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

type State = Record<string, unknown> & { score: number }

const commands = {
  add: (state: State, points: number) => (state.score += points),
  remove: (state: State, key: string) => delete state[key],
  reset: (state: State) => (state.score = 0),
}
const queries = { state: (state: State) => state }
const release = (changes: object = {}) =>
  defineStore({ name: 'board', initial: { score: 0 } as State, commands, queries, ...changes })
const migrating = (migration: (state: State) => unknown, more: object = {}) =>
  release({ version: 2, migrations: { 2: migration }, ...more })
const timesTen = migrating((state) => (state.score *= 10))

type Board = HostedStore<typeof commands, typeof queries>
interface Deployment extends World<Board> {
  readonly deploy: (next: ReturnType<typeof release>, hosts: string) => Promise<void>
  readonly shard: (id: string) => ReturnType<Board['shard']>
}

function deployed(
  first: ReturnType<typeof release>,
  scenario: (world: Deployment) => Promise<void>,
): Promise<void> {
  const releases = new Map<string, typeof first>()
  return simulated(
    (cluster) => hostStore(cluster, releases.get(cluster.host.id) ?? first),
    (world) =>
      scenario({
        ...world,
        shard: (id) => world.on(id).part.shard(0),
        async deploy(next, hosts) {
          for (const id of hosts) {
            releases.set(id, next)
            world.sim.crash(id)
            await world.start(id)
            await world.pass(3_000)
          }
        },
      }),
  )
}

test('an edited command leaves history alone, and a new command is refused until it runs', () =>
  deployed(release({ commands: { add: commands.add } }), async ({ shard, deploy }) => {
    const add = (state: State, points: number): number => (state.score += Math.min(points, 100))
    const next = release({ commands: { ...commands, add }, version: 2, migrations: { 2: null } })
    await shard('a').add(500)
    await deploy(next, 'a')
    await expect(shard('a').reset()).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    expect(await shard('a').add(500)).toBe(1_000)
    await deploy(next, 'b')
    expect([await shard('c').add(500), await shard('a').reset()]).toEqual([1_100, 0])
  }))

test('fields that are added to initial appear without a migration, and deleted ones do not return', () =>
  deployed(
    release({ initial: { score: 0, gone: 1, rules: { max: 1 } } }),
    async ({ shard, deploy }) => {
      await shard('a').remove('gone')
      await deploy(
        release({ initial: { score: 9, gone: 1, rules: { max: 2, min: 0 }, tags: [] } }),
        'abc',
      )
      expect(await shard('b').state()).toEqual({ score: 0, rules: { max: 1, min: 0 }, tags: [] })
    },
  ))

test('a new nested field returns after old code has replaced its object', () => {
  const replacing = { ...commands, reset: (state: State) => void (state['stats'] = { count: 5 }) }
  const withStats = (stats: object) =>
    release({ initial: { score: 0, stats }, commands: replacing })
  const [old, next] = [withStats({ count: 0 }), withStats({ count: 0, max: 9 })]
  return deployed(next, async ({ shard, deploy }) => {
    await shard('a').add(1)
    await deploy(old, 'abc')
    await shard('a').reset()
    expect(await shard('b').state()).toEqual({ score: 1, stats: { count: 5 } })
    await deploy(next, 'abc')
    expect(await shard('b').state()).toEqual({ score: 1, stats: { count: 5, max: 9 } })
  })
})

test('new fields, also nested ones, are added after a migration', () =>
  deployed(release({ initial: { score: 0, stats: { ada: 1 } } }), async ({ shard, deploy }) => {
    await shard('a').add(1)
    const initial = { score: 0, stats: { byUser: {}, total: 0 }, names: [] }
    const migration = (state: State): void => {
      state['names'] ??= Object.keys(state['stats'] as object)
      state['stats'] = { byUser: state['stats'] }
    }
    await deploy(migrating(migration, { initial }), 'ab')
    expect(await shard('c').state()).toEqual({
      score: 1,
      stats: { byUser: { ada: 1 }, total: 0 },
      names: ['ada'],
    })
  }))

test('a leader with another version forwards calls, before and after the migration', () =>
  deployed(release(), async ({ shard, deploy, on, sim }) => {
    await shard('a').state()
    const lead = async (id: string): Promise<void> => {
      const group = sim.stored(id).find((name) => name.endsWith('-0'))!
      await on(sim.leaderOf(group)!).cluster.host.replica(group)!.transferLeadership(id)
    }
    await deploy(timesTen, 'a')
    await lead('a')
    expect([await shard('a').add(1), await shard('a').state()]).toEqual([1, { score: 1 }])
    expect(machineOf(on('a').part).version).toBe(1)
    await deploy(timesTen, 'b')
    await lead('c')
    expect([await shard('c').add(1), await shard('c').state()]).toEqual([11, { score: 11 }])
  }))

test('a rollback works until the migration, and is then refused with the reason', () =>
  deployed(release(), async ({ shard, deploy }) => {
    await shard('a').add(1)
    await deploy(timesTen, 'a')
    await deploy(release(), 'a')
    await deploy(timesTen, 'b')
    expect(await shard('a').add(1)).toBe(2)
    await deploy(timesTen, 'c')
    await deploy(release(), 'bc')
    for (const call of [() => shard('a').add(1), () => shard('b').state()])
      await expect(call()).rejects.toThrow('cannot be rolled back: deploy version 2')
    await deploy(timesTen, 'c')
    expect(await shard('a').add(1)).toBe(21)
  }))

test.each<[string, (state: State) => unknown]>([
  ['is not a function', (state) => (++state.score as never as () => void)()],
  ['(Date)', (state) => void (state['at'] = new Date(0))],
  ['in place', (state) => ({ ...state, more: 1 })],
])(
  'a migration that fails with "%s" changes nothing, and a corrected one runs',
  (message, broken) =>
    deployed(release(), async ({ shard, deploy, on }) => {
      await shard('a').add(1)
      await deploy(migrating(broken), 'ab')
      expect(['a', 'b'].map((id) => on(id).cluster.hasCaughtUp())).toEqual([true, false])
      expect(await shard('a').add(1)).toBe(2)
      await deploy(migrating(broken), 'c')
      await expect(shard('a').add(1)).rejects.toThrow(/the log of host . has the cause$/)
      expect(JSON.stringify(await on('a').cluster.status())).toContain(message)
      await deploy(timesTen, 'c')
      expect(await shard('a').add(1)).toBe(21)
      expect(on('c').cluster.hasCaughtUp()).toBe(true)
    }),
)

test('a large migration takes effect once, although its host crashes during the upload', () =>
  deployed(release(), async ({ shard, deploy, on, sim, pass, start, eventually }) => {
    await shard('a').add(1)
    const large = migrating((state) => {
      state['rows'] = Array.from({ length: 300 }, () => 'x'.repeat(10_000))
      state.score *= 10
    })
    await deploy(large, 'a')
    const deploying = deploy(large, 'b')
    const machine = machineOf(on('c').part)
    while (machine.ledger?.staged === undefined) await pass(1)
    const { migrator = '' } = machine.ledger
    sim.crash(migrator)
    expect(await shard('c').add(1)).toBe(2)
    await Promise.all([start(migrator), deploying])
    await eventually(async () => expect(await shard('c').add(0)).toBe(20))
    expect(await on('a').cluster.admin.verify()).toMatchObject([{ problems: [] }])
  }))

test('the claim of a silent host lasts longer on a large state', () =>
  deployed(release(), async ({ shard, deploy, on, sim, pass, start }) => {
    await shard('a').add(1)
    await deploy(timesTen, 'a')
    const deploying = deploy(timesTen, 'b')
    const machine = machineOf(on('c').part)
    while (machine.ledger?.migrator === undefined) await pass(1)
    const { migrator } = machine.ledger
    sim.crash(migrator)
    machine.tree.footprint += 200e6
    await expect(shard('c').add(1)).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(await shard('c').add(1)).toBe(2)
    await Promise.all([start(migrator), deploying])
  }))

test('a backup of an earlier version is migrated after its restore, and one of a later version is refused', async () => {
  const backups: (() => AsyncGenerator<Uint8Array>)[] = []
  await deployed(release(), async ({ shard, deploy, on }) => {
    for (const hosts of ['', 'abc']) {
      await deploy(timesTen, hosts)
      await shard('a').add(1)
      const chunks: Uint8Array[] = []
      for await (const chunk of on('a').cluster.backup({ compress: false })) chunks.push(chunk)
      backups.push(async function* () {
        yield* chunks
      })
    }
    await on('a').cluster.restore(backups[0]!, { overwrite: true })
    expect(await shard('b').add(5)).toBe(15)
  })
  await deployed(release(), ({ on }) =>
    expect(on('a').cluster.restore(backups[1]!)).rejects.toThrow('deploy version 2 first'),
  )
})

test('a skipped version leaves no shared objects, and a migrated field gets no entries of initial', () =>
  deployed(release(), async ({ shard, deploy }) => {
    await shard('a').add(1)
    const migrations = {
      2: (state: State) => (state['x'] = state['y'] = { n: 0 }),
      3: (state: State) => void (state['x'] as { n: number }).n++,
    }
    await deploy(release({ version: 3, migrations, initial: { score: 0, x: { seed: 1 } } }), 'ab')
    expect(await shard('c').state()).toEqual({ score: 1, x: { n: 1 }, y: { n: 0 } })
  }))
