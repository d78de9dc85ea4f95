// A store whose records list every command that they have applied, and a load that checks those lists.
import { sleep } from '@quorate/core/internal'
import type { Clock, Random } from '@quorate/core'
import { assert, expect } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores, withTasks } from '../../src/index.ts'
import type { Cluster, StandaloneCluster } from '../../src/index.ts'
import { listenerOf } from './world.ts'
import type { World } from './world.ts'

export const PATIENT = { timeoutMs: 60_000 }

export interface Journal {
  /** The numbers of each writer's commands, as they were applied. */
  entries: Record<string, number[]>
  /** Timers and tasks, as they were started and as they ended. */
  started: string[]
  ended: string[]
  text: string
}

function journalsOf(shards: number, clock?: Clock, version = 1) {
  const definition = defineStore({
    name: 'journals',
    shards,
    version,
    migrations: version === 1 ? {} : { 2: (journal: Journal) => void (journal.text += '') },
    snapshots: { everyEntries: 20, keepEntries: 3 },
    perKey: { entries: {}, started: [], ended: [], text: '' } as Journal,
    commands: {
      add(journal, writer: string, number: number) {
        const id = `${writer}/${number}`
        if (number % 7 === 0) this.schedule(id, 50 * (number % 11), 'end', null, id)
        else if (number % 11 === 0) this.task('wait', [id], { done: 'end' })
        if (number % 7 === 0 || number % 11 === 0) journal.started.push(id)
        return (journal.entries[writer] ??= []).push(number)
      },
      end: (journal, _result: unknown, id: string) => void journal.ended.push(id),
      append: (journal, text: string) => (journal.text += text).length,
      remind(_journal, afterMs: number) {
        this.schedule('reminder', afterMs, 'append', '!')
      },
      remove() {
        this.delete()
      },
    },
    queries: {
      read: (journal) => journal,
      count: (journal) => Object.values(journal.entries).flat().length,
      entriesUnless(journal, omitted: string) {
        return this.key === omitted ? undefined : journal.entries
      },
    },
  })
  return withTasks(definition, { wait: () => sleep(clock!, 400).then(() => null) })
}

/** Hosts the store, and serves it to remote clients. */
export async function hostJournals(cluster: Cluster, shards: number, version = 1) {
  const store = hostStore(cluster, journalsOf(shards, cluster.host.clock, version))
  const allow = (): boolean => true
  const listener = listenerOf(cluster)
  const advertise = cluster.host.id
  await serveStores({
    cluster,
    stores: [store],
    listener,
    advertise,
    allowAdmin: allow,
    allowRecords: allow,
  })
  return store
}

export type Journals = Awaited<ReturnType<typeof hostJournals>>

export async function connectJournals(
  { sim }: World<unknown>,
  name: string,
  shards: number,
): Promise<Journals> {
  const { clock, random, dialer } = sim.client(name)
  const options = { clock, random, dialer, ...PATIENT }
  return (await connectStore(journalsOf(shards), ['a', 'b', 'c'], options)) as unknown as Journals
}

/** Resolves once the store has this many shards. */
export async function reshard(
  { on, pass }: World<unknown>,
  shards: number,
  host = 'a',
): Promise<void> {
  const { cluster } = on(host)
  await cluster.admin.reshard(shards, { store: 'journals', ...PATIENT })
  const isRunning = async (): Promise<boolean> =>
    (await cluster.admin.placement(PATIENT)).reshards!.some(
      ({ floors, steps }) => floors.length < steps,
    )
  while (await isRunning()) await pass(50)
  await cluster.refresh(PATIENT)
}

export async function backupOf(
  cluster: StandaloneCluster,
): Promise<() => AsyncGenerator<Uint8Array>> {
  const chunks: Uint8Array[] = []
  for await (const chunk of cluster.backup({ compress: false, ...PATIENT }))
    chunks.push(chunk.slice())
  return async function* () {
    yield* chunks
  }
}

/** Writers that never wait for a response, readers, and live queries. */
export class JournalLoad {
  readonly keys: readonly string[] = Array.from({ length: 12 }, (_, at) => `key-${at}`)
  /** The codes of failed calls. */
  readonly failures: string[] = []
  /** By key, the commands that must be applied. */
  readonly acknowledged = new Map(this.keys.map((key) => [key, new Set<string>()]))
  readonly #refused = new Set<string>()
  readonly #keyOf = new Map<string, string>()
  readonly #shown = new Map<string, number>()
  readonly #pending = new Set<Promise<unknown>>()
  readonly #stop = new AbortController()
  readonly #world: World<unknown>
  readonly #random: Random
  #isWriting = true

  constructor(world: World<unknown>, random: Random) {
    this.#world = world
    this.#random = random
  }

  /** @param mayHang - whether the writer's host can crash, so that its calls never end */
  write(
    writer: string,
    client: () => Journals | undefined,
    pauseMs: number,
    mayHang = false,
  ): void {
    let number = 0
    const burst = (): void => {
      const key = this.keys[this.#random.below(this.keys.length)]!
      const [calls, known] = [client()?.key(key, PATIENT), this.acknowledged.get(key)!]
      if (!this.#isWriting) return
      this.#world.sim.after(1 + this.#random.below(pauseMs), burst)
      if (calls === undefined) return
      const atLeast = known.size
      const sent = Array.from({ length: 3 }, () => this.#add(calls, known, writer, ++number))
      for (const back of [0, 1, 2]) this.#keyOf.set(`${writer}/${number - back}`, key)
      const read = calls
        .count()
        .then((count) => assert.isAtLeast(count, atLeast, `a read of ${key}`), this.#note)
      const all = Promise.all([...sent, read]).catch((error: unknown) =>
        this.#world.sim.fail(error),
      )
      if (!mayHang) this.#pending.add(all)
    }
    burst()
  }

  watch(client: Journals, keys: readonly string[]): void {
    const follow = async (key: string): Promise<void> => {
      for await (const count of client.watch
        .key(key, { ...PATIENT, signal: this.#stop.signal })
        .count()) {
        assert.isAtLeast(count, this.#shown.get(key)!, `the live query of ${key}`)
        this.#shown.set(key, count)
      }
    }
    for (const key of keys) {
      this.#shown.set(key, 0)
      follow(key).catch((error: unknown) => this.#world.sim.fail(error))
    }
  }

  /** Reads all records with `each` again and again. Each pass stops at a random record, and resumes from its cursor. */
  scan(client: () => Journals, pauseMs: number): void {
    const random = this.#random.fork(`scan/${this.#pending.size}`)
    const pass = async (): Promise<void> => {
      const [omitted, stop] = [0, 1].map(() => this.keys[random.below(this.keys.length)]!)
      const before = new Map([...this.acknowledged].map(([key, ids]) => [key, [...ids]]))
      const read = (after?: string) =>
        client()
          .each({ prefix: 'key-', after, ...PATIENT })
          .entriesUnless(omitted!)
      const seen: [string, Journal['entries']][] = []
      const first = read()
      for await (const entry of first) if (seen.push(entry) > 0 && entry[0] >= stop!) break
      await this.#world.pass(random.below(pauseMs))
      for await (const entry of read(first.cursor)) seen.push(entry)
      const keys = seen.map(([key]) => key)
      assert.deepEqual(
        keys,
        this.keys.filter((key) => keys.includes(key) && key !== omitted).sort(),
      )
      for (const [key, ids] of before) {
        const applied = appliedOf(new Map(seen).get(key) ?? {})
        if (key !== omitted)
          assert.includeMembers(applied, ids, `each has missed commands of ${key}`)
        const isOwn = (id: string): boolean => this.#keyOf.get(id) === key && !this.#refused.has(id)
        assert.isTrue(applied.every(isOwn), `each has returned foreign commands for ${key}`)
      }
    }
    const repeat = async (): Promise<void> => {
      while (this.#isWriting) await pass()
    }
    this.#pending.add(repeat().catch((error: unknown) => this.#world.sim.fail(error)))
  }

  /** Ends the load, and checks that every command, timer and task took effect once, and commands in call order. */
  async check(client: Journals): Promise<void> {
    this.#isWriting = false
    await Promise.all(this.#pending)
    await this.#world.eventually(async () => {
      await checkJournals(client, this.acknowledged, this.#refused)
      for (const [key, shown] of this.#shown)
        assert.equal(shown, await client.key(key, PATIENT).count())
    })
    this.#stop.abort()
  }

  readonly #note = ({ code }: { code: string }): void => void this.failures.push(code)

  #add(
    calls: ReturnType<Journals['key']>,
    known: Set<string>,
    writer: string,
    number: number,
  ): Promise<unknown> {
    return calls.add(writer, number).then(
      () => known.add(`${writer}/${number}`),
      (error: { code: string }) => {
        if (error.code !== 'OUTCOME_UNKNOWN') this.#refused.add(`${writer}/${number}`)
        this.#note(error)
      },
    )
  }
}

function appliedOf(entries: Journal['entries']): string[] {
  return Object.entries(entries).flatMap(([writer, all]) => all.map((one) => `${writer}/${one}`))
}

export async function checkJournals(
  client: Journals,
  acknowledged: ReadonlyMap<string, ReadonlySet<string>>,
  refused: ReadonlySet<string> = new Set(),
): Promise<void> {
  for (const [key, known] of acknowledged) {
    const { entries, started, ended } = await client.key(key, PATIENT).read()
    const applied = appliedOf(entries)
    for (const numbers of Object.values(entries))
      expect(numbers, `the order of ${key}`).toEqual([...new Set(numbers)].sort((a, b) => a - b))
    expect(
      [...known].filter((id) => !applied.includes(id)),
      `lost from ${key}`,
    ).toEqual([])
    expect(
      applied.filter((id) => refused.has(id)),
      `refused by ${key}`,
    ).toEqual([])
    expect(ended.toSorted(), `the timers and tasks of ${key}`).toEqual(started.toSorted())
  }
}
