// The data that release 0.5.0 has stored opens: changes of the algorithm, idempotency keys, failed work and the bytes of users.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { replicate, switchable } from '@quorate/runtime'
import { values } from '@quorate/test-support/log/records'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { connectStore, defineStore, withTasks } from 'quorate'
import type { StoreOptions } from 'quorate'
import { describe, expect, test } from 'vitest'
import { IDS, Recording, allReady, callAs, hasXz, quorate, times, valueOf } from './recording.ts'
import type { RunningStore } from './recording.ts'

/** The first round of writes is in a snapshot, and the second only in the log. */
const ROUNDS = ['snapshot', 'log']
const KEY = '订单'

const blank = {
  balance: 0,
  note: '',
  texts: [] as string[],
  tasks: {} as Record<string, string>,
  ran: [] as string[],
  optional: 'default',
}
type State = typeof blank

/** The timers, tasks and outcome commands failed while the data was written. Now they succeed. */
const functions = {
  commands: {
    deposit: (state: State, cents: number) => (state.balance += cents),
    append: (state: State, length: number) => void state.texts.push('x'.repeat(length)),
    clear: (state: State) => void (state.texts = []),
    mailed(state: State, key: string, round: string) {
      state.ran.push(`mail ${round}, ${key === state.tasks[round] ? 'same' : 'other'} key`)
    },
    paid(state: State, receipt: string, round: string) {
      state.ran.push(`paid ${round}, ${receipt}`)
    },
    ring: (state: State, round: string) => void state.ran.push(`ring ${round}`),
    forget(this: { cancel(id: string): boolean }) {
      return this.cancel('distant')
    },
  },
  queries: { get: (state: State) => state },
}
const accountsOf = (shards: number) =>
  defineStore({ name: 'accounts', shards, perKey: blank, ...functions })
type Definition = ReturnType<typeof accountsOf>
// The calls of this file are the same for a store with one state.
const totals = defineStore({
  name: 'totals',
  shards: 1,
  initial: blank,
  ...functions,
}) as unknown as Definition

function optionsOf(recording: Recording, definitions: readonly Definition[]): StoreOptions {
  const stores = definitions.map((definition) =>
    withTasks(definition, {
      mail() {
        return this.idempotencyKey
      },
      charge: () => 'second receipt',
    }),
  )
  return { topics: true, stores, clients: 0, endUsers: recording.endUsers(['accounts', 'totals']) }
}

async function expectRecords(store: RunningStore, definitions: readonly Definition[]) {
  await times(200, async (n) => {
    const { note, optional } = await store.use(definitions[0]!).key(`record/${n}`, PATIENT).get()
    expect([note, optional]).toEqual([valueOf(n), undefined])
  })
  for (const definition of definitions) {
    const key = store.use(definition).key(KEY, PATIENT)
    const { balance, texts, ran } = await key.get()
    expect([balance, texts.map(({ length }) => length), ran]).toEqual([22, [18_000, 18_000], []])
    const listed = await quorate(store, 'stores', 'timers', definition.name, '--failed', '--json')
    const { rows } = JSON.parse(listed) as { rows: { args: unknown; error: string }[] }
    const failures = rows.map(
      ({ args, error }) => `${String(args)} ${/\w+ is broken/.exec(error)?.[0]}`,
    )
    expect(failures.toSorted()).toEqual(
      ROUNDS.flatMap((round) =>
        ['mail', 'paid', 'ring'].map((name) => `${round} ${name} is broken`),
      ).toSorted(),
    )
    await quorate(store, 'stores', 'retry', definition.name, '--all')
    const results = ROUNDS.flatMap((round) => [
      `mail ${round}, same key`,
      `paid ${round}, first receipt`,
      `ring ${round}`,
    ])
    await expect.poll(async () => (await key.get()).ran.toSorted()).toEqual(results.toSorted())
    expect(await key.forget()).toBe(true)
  }
}

/** The recorded calls get their stored responses, without running again. */
async function expectCallers(store: RunningStore, definition: Definition): Promise<void> {
  const client = store.use(definition)
  await using eve = await connectStore(definition, store.endUsersAddress!, { token: 'eve' })
  for (const [at, round] of ROUNDS.entries()) {
    const once = (name: string) => ({ idempotencyKey: `${name}-${round}`, ...PATIENT })
    expect(await client.key(KEY, once('deposit')).deposit(10)).toBe(11 * at + 10)
    expect(await eve.key(KEY, once('deposit')).deposit(1)).toBe(11 * at + 11)
    await expect(client.key(KEY, once('deposit')).deposit(20)).rejects.toMatchObject({
      code: 'CONFLICT',
    })
    await expect(client.key(KEY, once('refusal')).deposit(-1)).rejects.toMatchObject({
      code: 'NEGATIVE',
    })
  }
  expect((await client.key(KEY, PATIENT).get()).balance).toBe(22)
  // Only both of Ada's stored charges together leave too little for a third text.
  const append = (user: string) => callAs(store, user, [definition.name, KEY], 'append', 18_000)
  await expect(append('ada')).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  await append('bob')
  await client.key(KEY, PATIENT).clear()
  await append('ada')
}

async function expectKeysAndTopic({ kv, topics }: RunningStore): Promise<void> {
  await times(300, async (n) =>
    expect((await kv.get(`key/${n}`, PATIENT))?.text()).toBe(valueOf(n)),
  )
  await topics!.append('orders', [{ value: 'rum' }], PATIENT)
  expect(await values(topics!.read('orders', 0, PATIENT))).toEqual(['tea', 'milk', 'rum'])
}

const untilChanged = ({ kv }: RunningStore, algorithm: string): Promise<unknown> =>
  eventually(
    async () => (await kv.status(PATIENT)).consensus,
    (consensus) => consensus?.algorithm === algorithm && consensus.pending === 0,
    50,
  )

describe.skipIf(!hasXz)('data of 0.5.0', () => {
  test('a group that went from Raft to Paxos and back counts the vote of a replaced disk', async () => {
    const recording = await Recording.unpack('0.5.0', ['group'])
    const initial = { eras: [] as { algorithm: string; epoch: unknown }[] }
    async function member(id: string) {
      return replicate(await recording.host(id, recording.path('group', id)), {
        group: 'eras',
        consensus: switchable(raft(), paxos()),
        voters: IDS,
        initial,
        commands: {
          add: (state, algorithm: string, epoch: unknown) => state.eras.push({ algorithm, epoch }),
        },
      })
    }
    const [a, c] = await Promise.all([member('a'), member('c')])
    async function noteEra(): Promise<void> {
      await a.read(() => 0, PATIENT)
      const { algorithm, epoch } = a.replica.consensus()
      await a.with(PATIENT).add(algorithm!, epoch)
    }
    await noteEra()
    const b = await member('b')
    await a.changeConsensus('paxos', PATIENT)
    await noteEra()
    for (const group of [a, b, c]) {
      const eras = await group.read((state) => state.eras, PATIENT)
      expect(eras.map(({ algorithm }) => algorithm).join()).toBe('raft,paxos,raft,raft,paxos')
      const epochs = eras.map(({ epoch }) => Number(epoch))
      expect(epochs).toEqual([...new Set(epochs)].toSorted((x, y) => x - y))
    }
  })

  test('three killed hosts keep Paxos, failed work, idempotency keys and the bytes of users', async () => {
    const recording = await Recording.unpack('0.5.0', ['changed'])
    const definitions = [accountsOf(2), totals]
    const options = () => ({ shards: 2, ...optionsOf(recording, definitions) })
    const [a, b, c] = await recording.openThree('changed', options)
    await expectKeysAndTopic(a)
    await untilChanged(a, 'paxos')
    await expectRecords(a, definitions)
    for (const definition of definitions) await expectCallers(a, definition)
    await allReady([a, b, c])
    await b.kv.admin.setConsensus('raft', PATIENT)
    await untilChanged(a, 'raft')
    expect((await c.kv.get('key/7', PATIENT))?.text()).toBe(valueOf(7))
  })

  test('three hosts that were killed during a change of the algorithm finish it', async () => {
    const recording = await Recording.unpack('0.5.0', ['half-changed'])
    const options = { shards: 24, topics: true, kv: { snapshots: { everyEntries: 10 } } }
    const [a] = await recording.openThree('half-changed', () => options)
    await expectKeysAndTopic(a)
    await untilChanged(a, 'paxos')
  })

  test('a store with other shards takes the backup', async () => {
    const recording = await Recording.unpack('0.5.0', ['changed.qbk'])
    const definitions = [accountsOf(3), totals]
    const store = await recording.restore('changed.qbk', optionsOf(recording, definitions))
    await expectRecords(store, definitions)
    await expectKeysAndTopic(store)
    for (const definition of definitions) await expectCallers(store, definition)
  })

  test.each(['changed.qbk', 'accounts.ndjson'])(
    'a new store takes the records of %s',
    async (file) => {
      const recording = await Recording.unpack('0.5.0', [file])
      const accounts = accountsOf(3)
      const options = optionsOf(recording, [accounts, totals])
      const store = await recording.open({ data: recording.newPath(), ...options })
      const path = recording.path(file)
      if (file === 'accounts.ndjson') await quorate(store, 'stores', 'import', 'accounts', path)
      else
        for (const prefix of ['record/', KEY])
          await quorate(store, 'restore', path, '--stores', 'accounts', '--prefix', prefix)
      await expectRecords(store, [accounts])
    },
  )
})
