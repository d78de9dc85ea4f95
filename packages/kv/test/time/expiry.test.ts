// What a leader does about keys that are due, over a log that is applied when the test says so.
import { createRandom, decodeUtf8, randomSeed } from '@quorate/core'
import type { Replica } from '@quorate/core'
import { expect, test } from 'vitest'
import type { ShardMachine } from '../../src/machine/shard-machine.ts'
import { decodeCommand, encodeCommand } from '../../src/machine/command.ts'
import { answerForGroup } from '../../src/placement/reconciler.ts'
import { decodeAnswer, encodeQuery } from '../../src/machine/query.ts'
import type { KvAnswer, KvQuery } from '../../src/machine/query.ts'
import { readEntries } from '../../src/backup/captures.ts'
import type { CaptureRequest, HeldState } from '../../src/backup/captures.ts'
import type { Store } from '../../src/store/store.ts'
import { decodeResult } from '../../src/machine/result.ts'
import type { KvResult } from '../../src/machine/result.ts'
import type { KvReply } from '../../src/routing/wire.ts'
import { ShardReplica } from '../../src/store/shard-replica.ts'
import type { ClusterTime } from '../../src/time/cluster-time.ts'
import { EVERYTHING, Log, add, put, read } from '../support/machine.ts'
import { ManualClock } from '../support/manual-clock.ts'

const START = 1_000_000
const settled = async (): Promise<void> => {
  for (let turn = 0; turn < 20; turn++) await Promise.resolve()
}

/** The time of a cluster, as the test has it. */
class Time {
  isKnown = true
  readonly #clock: ManualClock
  #waiting: (() => void)[] = []
  readonly #listeners: (() => void)[] = []

  constructor(clock: ManualClock) {
    this.#clock = clock
  }
  now(): number | undefined {
    return this.isKnown ? START + this.#clock.time : undefined
  }
  whenKnown(go: () => void): void {
    if (this.isKnown) go()
    else this.#waiting.push(go)
  }
  onFound(listener: () => void): () => void {
    this.#listeners.push(listener)
    return () => {}
  }
  find(): void {
    this.isKnown = true
    for (const go of [...this.#waiting.splice(0), ...this.#listeners]) go()
  }
}

/** The leader of a shard whose log already has commands, of which none or all are applied. */
class Leader {
  readonly clock = new ManualClock()
  readonly time = new Time(this.clock)
  readonly machine: ShardMachine
  readonly session: number
  readonly #log = new Log()
  readonly #payloads: Uint8Array[]
  readonly #waiting = new Map<number, (result: Uint8Array) => void>()
  readonly #barriers: (() => void)[] = []
  #applied = 0
  #seq = 1
  readonly served: ShardReplica

  /** @param due - for each moment, how many keys are due then, in milliseconds after the start */
  constructor(due: Readonly<Record<number, number>>, { isApplied = true, isKnown = true } = {}) {
    this.#log.timeMs = START - 1
    this.session = this.#log.open()
    for (const [atMs, count] of Object.entries(due)) {
      const ops = Array.from({ length: count }, (_, n) =>
        put(`${atMs}/${n}`, '7', Number(atMs) + 1),
      )
      this.#log.run(this.session, this.#seq++, ops)
    }
    this.#payloads = this.#log.payloads
    this.time.isKnown = isKnown
    this.machine = new Log().machine
    if (isApplied) this.apply()
    const { machine, clock, time } = this
    this.served = new ShardReplica({
      replica: this.#replica() as unknown as Replica,
      machine,
      clock,
      time: time as unknown as ClusterTime,
      send: () => {},
      isCutOff: () => false,
      sampled: false,
      mapVersion: () => 1,
      featureOf: () => 'lifetimes',
      refusal: () => Promise.resolve(undefined),
    })
  }

  #replica(): Partial<Replica> {
    const status = (): object => ({
      id: 'a',
      role: 'leader',
      leader: 'a',
      epoch: 1,
      appliedIndex: this.#applied,
      lastIndex: this.#payloads.length,
    })
    return {
      consensus: status as Replica['consensus'],
      on: () => () => {},
      propose: (payload) => {
        const index = this.#payloads.push(payload)
        return new Promise((resolve) => this.#waiting.set(index, resolve))
      },
      query: (query) => Promise.resolve(this.machine.query(query)),
      readBarrier: () =>
        new Promise((resolve) => {
          const index = this.#payloads.length
          this.#barriers.push(() => resolve(index))
        }),
    }
  }

  /** Applies what the log has. */
  apply(): void {
    while (this.#applied < this.#payloads.length) {
      const index = ++this.#applied
      const payload = this.#payloads[index - 1] as Uint8Array
      const [result] = this.machine.apply([{ index, payload }])
      this.#waiting.get(index)?.(result as Uint8Array)
    }
    for (const pass of this.#barriers.splice(0)) pass()
  }

  /** Applies what is proposed, and lets time pass, until there is an answer. */
  async done<T>(answer: Promise<T>): Promise<T> {
    let isDone = false
    void answer.then(() => (isDone = true))
    for (let turn = 0; turn < 100 && !isDone; turn++) {
      await settled()
      this.apply()
      await settled()
      if (!isDone) this.clock.advance(1)
    }
    if (!isDone) throw new Error('no answer')
    return answer
  }

  command(...ops: Parameters<Log['command']>[2]): Promise<KvResult> {
    const payload = this.#log.command(this.session, this.#seq++, ops)
    return new Promise((resolve, reject) => {
      this.served.command(payload, 1, 60_000, (reply: KvReply) => {
        if (reply.ok) resolve(decodeResult(reply.body))
        else reject(new Error(reply.error.message))
      })
    })
  }

  query(query: KvQuery, mode: 'quorum' | 'local'): Promise<KvAnswer> {
    const payload = encodeQuery(query)
    const level = { mode, revisionMin: 0 }
    return new Promise((resolve, reject) => {
      const request = {
        kind: 'query',
        timeoutMs: 60_000,
        shard: 0,
        epoch: 1,
        level,
        payload,
      } as const
      this.served.query(request, (reply) => {
        if (reply.ok) resolve(decodeAnswer(reply.body))
        else reject(new Error(reply.error.message))
      })
    })
  }

  /** What a backup is asked of this host. */
  async admin(request: CaptureRequest): Promise<Uint8Array> {
    const host = { id: 'a', clock: this.clock, random: createRandom(randomSeed()) }
    const store = { host, replica: () => this.served, timeMs: () => this.time.now() ?? 0 }
    return answerForGroup(store as unknown as Store, request, 60_000)
  }

  /** The log times of all commands. */
  get stamps(): readonly number[] {
    return this.#payloads.map((payload) => decodeCommand(payload).timeMs)
  }
}

const incremented = (result: KvResult): unknown => result.ok && result.results[0]

test('a new leader whose state is behind its log finds no expired key', async () => {
  const leader = new Leader({ 0: 600 }, { isApplied: false })
  leader.clock.advance(1_000)
  const first = leader.command(add('0/599', 1))
  const second = leader.command(add('0/599', 1))
  expect(incremented(await leader.done(first))).toEqual({ type: 'increment', value: 1 })
  expect(incremented(await leader.done(second))).toEqual({ type: 'increment', value: 2 })
})

test('no command finds one of many keys that are due at one moment, whenever it comes', async () => {
  const leader = new Leader({ 500: 600 })
  leader.clock.advance(499)
  expect(incremented(await leader.done(leader.command(add('500/0', 1))))).toMatchObject({
    value: 8,
  })
  while (leader.clock.time < 500) leader.clock.advance(1)
  const answers: Promise<KvResult>[] = []
  for (let n = 1; n < 600; n++) {
    answers.push(leader.command(read(`500/${n}`)))
    if (n % 100 === 0) {
      await settled()
      leader.apply()
    }
    if (n % 300 === 0) leader.clock.advance(1)
  }
  for (const answer of answers) {
    expect(incremented(await leader.done(answer))).toEqual({ type: 'get', found: undefined })
  }
})

test('commands go on while more keys expire during each commit than a command removes', async () => {
  // 3,000 keys a second, and 100 ms for a commit.
  const moments = Array.from({ length: 8 }, (_, at) => 100 * (at + 1))
  const leader = new Leader(Object.fromEntries(moments.map((atMs) => [atMs, 300])))
  leader.clock.advance(100)
  const results: unknown[] = []
  void leader.command(read('100/299')).then((result) => results.push(incremented(result)))
  for (let commit = 0; commit < 3; commit++) {
    leader.clock.advance(100)
    leader.apply()
    await settled()
  }
  expect(results).toEqual([{ type: 'get', found: undefined }])
})

test('the state for a comparison is kept, however many ticks remove keys after it', async () => {
  const leader = new Leader({ 100: 9 * 256 })
  const { machine, clock, served } = leader
  machine.marks.keep(clock)
  const tick = encodeCommand({ type: 'tick', shard: 0, epoch: 1, timeMs: START })
  await leader.done(served.replica.propose(tick))
  const { revision } = machine
  clock.advance(100)
  await leader.done(leader.command(read('100/0')))
  expect(machine.info().keys).toBe(0)
  expect(machine.marks.take(revision)).toBeDefined()
})

test('nothing is stamped before the time is known', async () => {
  const leader = new Leader({}, { isKnown: false })
  const answer = leader.command(put('k', 'v', 50))
  await settled()
  leader.clock.advance(100)
  expect(leader.stamps).toEqual([START - 1])
  leader.time.find()
  await leader.done(answer)
  expect(leader.stamps).toEqual([START - 1, START + 100])
})

test('keys that no client asks for go in time, also where the time was not known at the start', async () => {
  const leader = new Leader({ 500: 3 }, { isKnown: false })
  leader.clock.advance(400)
  leader.time.find()
  leader.clock.advance(99)
  expect(leader.stamps).toHaveLength(2)
  leader.clock.advance(1)
  await settled()
  leader.apply()
  expect(leader.machine.info().keys).toBe(0)
})

test.each(['quorum', 'local'] as const)(
  'a scan shows no expired key, with lifetimes or without (%s)',
  async (mode) => {
    for (const type of ['lasting', 'range'] as const) {
      const leader = new Leader({ 500: 2, 900: 1 })
      leader.clock.time = 600
      const answer = await leader.done(leader.query({ type, ...EVERYTHING }, mode))
      const entries = 'entries' in answer ? answer.entries : []
      expect(entries.map(({ key }) => decodeUtf8(key))).toEqual(['900/0'])
    }
  },
)

test('a backup that begins before the time is known has what keys have left to live', async () => {
  const leader = new Leader({ 500: 2, 900: 1 }, { isKnown: false })
  leader.clock.advance(600)
  const held = leader.admin({ op: 'capture', shard: 0 })
  await settled()
  leader.apply()
  await settled()
  leader.time.find()
  const { capture } = JSON.parse(decodeUtf8(await held)) as HeldState
  const page = await leader.admin({ op: 'captured', shard: 0, capture, range: { start: '' } })
  const entries = readEntries(page, 1).map(({ key, ttlMs }) => [decodeUtf8(key), ttlMs])
  expect(entries).toEqual([['900/0', 300]])
})

test('a state that was held before a restart is not taken for one that is held after it', async () => {
  const hold = async (leader: Leader): Promise<number> => {
    const held = leader.admin({ op: 'capture', shard: 0 })
    const { capture } = JSON.parse(decodeUtf8(await leader.done(held))) as HeldState
    return capture
  }
  const capture = await hold(new Leader({ 500: 1 }))
  const restarted = new Leader({ 900: 1 })
  await hold(restarted)
  const late = restarted.admin({ op: 'captured', shard: 0, capture, range: { start: '' } })
  await expect(late).rejects.toMatchObject({ code: 'COMPACTED' })
})
