// Tests `this.call` on simulated hosts, with remote callers, subscribers, restores and failed disks.
import { assert, expect, test } from 'vitest'
import { whileClosed } from '../../src/backup/closing.ts'
import { restoresOf } from '../../src/hosts/restore-register.ts'
import {
  connectStore,
  defineStore,
  hostStore,
  serveEndUsers,
  serveStores,
  storeAdmin,
} from '../../src/index.ts'
import type { Cluster, ServeStoresOptions } from '../../src/index.ts'
import { PATIENT } from '../support/journals.ts'
import {
  listenerOf,
  machineOf,
  repeatWithRecordsOnDisk,
  shardOf,
  simulated,
} from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const [A, B, C] = ['{t}/a', '{t}/b', '{t}/c']

const notesWith = (allowCall?: () => boolean) =>
  defineStore({
    name: 'notes',
    shards: 1,
    perKey: { text: '' },
    commands: {
      write: (note, length: number) => void (note.text = 'x'.repeat(length)),
      /** Empties this record, writes another, and ignores every error. */
      move(note, to: string, length: number) {
        note.text = ''
        try {
          this.call(to).write(length)
        } catch {
          note.text = 'caught'
        }
      },
      moveLater(_note, to: string, length: number, delayMs: number) {
        this.schedule('move', delayMs, 'move', to, length)
      },
      flicker(_note, to: string, length: number) {
        this.call(to).write(777)
        this.call(to).write(length)
      },
    },
    queries: { length: (note) => note.text.length },
    allowCall,
  })
const notes = notesWith()
const hosting = (cluster: Cluster) => hostStore(cluster, notes)
type Notes = ReturnType<typeof hosting>

let clients = 0
function connect({ sim }: World<unknown>, host: string, token?: string) {
  const { clock, random, dialer } = sim.client(`client-${++clients}`)
  return connectStore<typeof notes>('notes', host, { clock, random, dialer, token })
}

const lengths = ({ on }: World<Notes>, ...keys: string[]): Promise<number[]> =>
  Promise.all(keys.map((key) => on('c').part.key(key, PATIENT).length()))

test('a client under allow cannot call records, also by a timer, but other clients can', () => {
  const allow = (): boolean => true
  const policies: Record<string, Partial<ServeStoresOptions>> = {
    a: { allow },
    b: { allow, authorizeCalls: false },
    c: {},
  }
  async function open(cluster: Cluster): Promise<Notes> {
    const store = hosting(cluster)
    const listener = listenerOf(cluster)
    await serveStores({ ...policies[cluster.host.id], cluster, stores: [store], listener })
    return store
  }
  return simulated(open, async (world) => {
    const restricted = (await connect(world, 'a')).key(A)
    await expect(restricted.move(B, 1)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await restricted.moveLater(B, 1, 0)
    await world.pass(1_000)
    expect(await lengths(world, A, B)).toEqual([0, 0])
    const { rows } = await storeAdmin(world.on('a').part).listTimers()
    expect(rows).toMatchObject([{ state: 'failed', error: expect.stringContaining('allowCall') }])
    await (await connect(world, 'b')).key(A).move(B, 2)
    await (await connect(world, 'c')).key(A).moveLater(C, 3, 0)
    await world.pass(1_000)
    expect(await lengths(world, B, C)).toEqual([2, 3])
  })
})

const forEndUsers = (allowCall?: () => boolean) => async (cluster: Cluster) => {
  const store = hostStore(cluster, notesWith(allowCall))
  await serveEndUsers({
    cluster,
    stores: [store],
    listener: listenerOf(cluster),
    limits: { bytesPerShardMax: 10_000 },
    authenticate: (user) => ({ user }),
  })
  return store
}

test('an end user cannot call records without allowCall', () =>
  simulated(forEndUsers(), async (world) => {
    const ada = await connect(world, 'a', 'ada')
    await expect(ada.key(A).move(B, 1)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  }))

test("an end user pays for called records, and cannot offset them with another user's bytes", () =>
  simulated(
    forEndUsers(() => true),
    async (world) => {
      const [ada, bob] = [await connect(world, 'a', 'ada'), await connect(world, 'b', 'bob')]
      const LIMITED = 'a user is limited'
      await expect(ada.key(A).move(B, 11_000)).rejects.toThrow(LIMITED)
      await ada.key(A).move(B, 6_000)
      await expect(ada.key(C).write(6_000)).rejects.toThrow(LIMITED)
      await ada.key(B).move(C, 6_000)
      await bob.key('{t}/bob').write(8_000)
      await expect(ada.key('{t}/bob').move(B, 6_000)).rejects.toThrow(LIMITED)
      await ada.key(C).write(0)
      await ada.key(A).moveLater('{t}/new', 6_000, 0)
      await world.pass(1_000)
      expect(await lengths(world, '{t}/new', '{t}/bob')).toEqual([6_000, 8_000])
      await expect(ada.key(C).write(6_000)).rejects.toThrow(LIMITED)
    },
  ))

test('a subscriber of a called record sees its commit, and nothing in between', () =>
  simulated(hosting, async ({ on }) => {
    const seen: number[] = []
    await on('a').part.key(A).write(1)
    for await (const length of on('b').part.watch.key(B).length()) {
      if (seen.push(length) === 4) break
      await on('a')
        .part.key(A)
        .flicker(B, length + 1)
    }
    expect(seen).toEqual([0, 1, 2, 3])
  }))

test('a record that a restore has closed fails the command, and a timer waits for it', () =>
  simulated(hosting, async (world) => {
    const { cluster, part } = world.on('a')
    await part.key(A).write(5)
    await part.key(C).moveLater(B, 2, 5_000)
    const { ask } = restoresOf(cluster.host, cluster.name)
    const attempt = { ask, id: 'test', found: await ask(undefined, PATIENT) }
    async function write(): Promise<void> {
      await expect(part.key(A).move(B, 1)).rejects.toThrow('a restore has closed')
      await world.pass(6_000)
      expect(await lengths(world, A, C)).toEqual([5, 0])
      expect(machineOf(part).records.has(B)).toBe(false)
    }
    const scope = { backup: 0, sections: ['store-notes'], prefix: B }
    await whileClosed(attempt, scope, PATIENT, { check: () => Promise.resolve(), write })
    await world.pass(6_000)
    expect(await lengths(world, A, B, C)).toEqual([5, 2, 0])
  }))

test('a command that catches a failed disk read does not commit, and runs on the next leader', () =>
  simulated(
    hosting,
    async (world) => {
      const { on, databaseOf, eventually } = world
      const keys = Array.from({ length: 100 }, (_, at) => `{t}/${at}`)
      await Promise.all(keys.map((key) => on('c').part.key(key, PATIENT).write(100)))
      const { replica } = shardOf(on('a').part)
      await eventually(async () => {
        const { leader } = replica.consensus()
        if (leader !== 'a') await shardOf(on(leader!).part).replica.transferLeadership('a')
        assert.equal(replica.consensus().role, 'leader')
      })
      await replica.takeSnapshot()
      await on('a').part.key(A).write(1)
      const cold = keys.find((key) => !(key in machineOf(on('a').part).state))!
      databaseOf('a').getSync = () => {
        throw new Error('input/output error')
      }
      await on('c').part.key(A, PATIENT).move(cold, 7)
      expect(await lengths(world, A, cold)).toEqual([0, 7])
      expect(replica.status).not.toBe('open')
    },
    'raft',
    {},
    undefined,
    { onDisk: ['a', 'b'] },
  ))
