// What a leader does about keys that are due, over a log that is applied when the test says so.
import type { ClusterTime } from '@quorate/cluster/internal'
import { QuorateError, createRandom, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Replica } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { describe, expect, test } from 'vitest'
import type { ReplicaMachine } from '../../src/machine/shard-machine.ts'
import { decodeCommand, encodeCommand } from '../../src/machine/command.ts'
import { answerForGroup } from '../../src/placement/reconcile/group-requests.ts'
import { decodeAnswer, encodeQuery } from '../../src/machine/query.ts'
import type { KvAnswer, KvQuery } from '../../src/machine/query.ts'
import type { RangeTransferCommand } from '../../src/machine/range-transfer-command.ts'
import { readEntries } from '../../src/backup/captures.ts'
import type { CaptureRequest, HeldState } from '../../src/protocol/capture.ts'
import type { Store } from '../../src/replica/store.ts'
import { decodeResult } from '../../src/machine/result.ts'
import type { KvResult } from '../../src/machine/result.ts'
import type { KvReply } from '../../src/protocol/wire.ts'
import { appliedWaits } from '../../src/replica/applied-waits.ts'
import { ShardReplica } from '../../src/replica/shard-replica.ts'
import { EVERYTHING, Log, add, put, read, touch } from '../support/machine.ts'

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
    for (const go of [...this.#listeners, ...this.#waiting.splice(0)]) go()
  }
}

/** The leader of a shard whose log already has commands, of which none or all are applied. */
class Leader {
  readonly clock = new ManualClock(queueMicrotask)
  readonly time = new Time(this.clock)
  readonly machine: ReplicaMachine
  readonly session: number
  readonly #log = new Log()
  readonly #payloads: Uint8Array[]
  readonly #waiting = new Map<number, (result: Uint8Array) => void>()
  readonly #barriers: (() => void)[] = []
  #applied = 0
  #seq = 1
  readonly served: ShardReplica
  role = 'leader'
  /** The epoch of the shard that requests name. */
  epoch = 1
  /** Whether proposals end at once without an outcome; they stay in the log. */
  isInDoubt = false
  onLeadership = (): void => {}
  /** Replaces the wait of a read barrier for the whole log. */
  barrier: (() => Promise<number>) | undefined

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
    })
  }

  #replica(): Partial<Replica> {
    const status = (): object => ({
      id: 'a',
      role: this.role,
      leader: 'a',
      epoch: 1,
      appliedIndex: this.#applied,
      commitIndex: this.#applied,
      peers: [],
      lastIndex: this.#payloads.length,
    })
    return {
      consensus: status as Replica['consensus'],
      on: (_, listener) => {
        this.onLeadership = listener as () => void
        return () => {}
      },
      propose: (payload) => {
        const index = this.#payloads.push(payload)
        if (this.isInDoubt) return Promise.reject(new QuorateError('OUTCOME_UNKNOWN', 'no commit'))
        return new Promise((resolve) => this.#waiting.set(index, resolve))
      },
      query: (query) => Promise.resolve(this.machine.query(query)),
      readBarrier: () =>
        this.barrier?.() ??
        new Promise((resolve) => {
          const index = this.#payloads.length
          this.#barriers.push(() => resolve(index))
        }),
    }
  }

  /** Applies what the log has, except for its last commands. */
  apply(leftCount = 0): void {
    while (this.#applied < this.#payloads.length - leftCount) {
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
    this.#log.epoch = this.epoch
    const payload = this.#log.command(this.session, this.#seq++, ops)
    return new Promise((resolve, reject) => {
      this.served.command(payload, this.epoch, 60_000, (reply: KvReply) => {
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
        epoch: this.epoch,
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
    const host = { id: 'a', clock: this.clock, random: createRandom(1) }
    const restores = { check(): void {} }
    const store = { host, restores, replica: () => this.served, timeMs: () => this.time.now() ?? 0 }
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
  for (let commit = 0; commit < 5; commit++) {
    leader.clock.advance(100)
    leader.apply()
    await settled()
  }
  expect(results).toEqual([{ type: 'get', found: undefined }])
})

test('a wait goes on once, also where its check causes a check of all, as a step of the clock does', () => {
  const waits = appliedWaits(new Log().machine, new ManualClock())
  let checks = 0
  const check = (): boolean => {
    if (++checks === 1) waits.checkAll()
    return true
  }
  waits.wait(1_000, check, () => {})
  waits.checkAll()
  expect(checks).toBe(1)
})

test('a command that waits briefly finds all or none of the keys of one moment', async () => {
  const leader = new Leader({ 100: 300, 101: 300 })
  leader.clock.time = 100
  const result = await leader.done(leader.command(read('101/0'), read('101/99')))
  const absent = { type: 'get', found: undefined }
  expect(result).toMatchObject({ results: [absent, absent] })
})

describe('a fresh read of a key that is due, while nothing is committed,', () => {
  const get = (key: string): KvQuery => ({ type: 'get', keys: [encodeUtf8(key)] })
  const scan = (start: string, end: string): KvQuery => ({
    type: 'range',
    ...EVERYTHING,
    start: encodeUtf8(start),
    end: encodeUtf8(end),
  })
  const renew = (leader: Leader): Promise<unknown> =>
    leader.command(touch('200/0', 60_000)).catch(() => undefined)
  /** Reads once the key is due, and waits for as long as a read does. */
  const outcome = async (leader: Leader, query = get('200/0')): Promise<string> => {
    await settled()
    leader.barrier ??= () => Promise.resolve(0)
    leader.clock.time = Math.max(200, leader.clock.time)
    const answer = leader.query(query, 'quorum').then(() => 'answered', String)
    await settled()
    leader.clock.advance(1_100)
    return answer
  }
  const refused = expect.stringContaining('may renew it') as string

  test.each([
    ['is proposed', {}, false],
    ['has ended without an outcome', {}, true],
    ['waits for other keys to go', { 99: 300 }, false],
  ])('is refused if an earlier renewal %s', async (_, others, isInDoubt) => {
    const leader = new Leader({ ...others, 200: 1 })
    leader.clock.time = 100
    leader.isInDoubt = isInDoubt
    void renew(leader)
    expect(await outcome(leader)).toEqual(refused)
    expect(await outcome(leader, scan('200/', ''))).toEqual(refused)
  })

  test('is answered if a later renewal waits for other keys to go', async () => {
    const leader = new Leader({ 99: 300, 200: 1 })
    leader.clock.time = 200
    void renew(leader)
    expect(await outcome(leader)).toBe('answered')
  })

  test('is answered if no earlier command reads the key', async () => {
    const leader = new Leader({ 200: 2 })
    void leader.command(put('200/0', 'v'), touch('200/1', 60_000))
    void leader.command(read('k'.repeat(500_000)))
    await settled()
    leader.clock.time = 200
    void renew(leader)
    for (const query of [get('200/0'), scan('', '200/1'), scan('200/2'.padEnd(500_000), '')]) {
      expect(await outcome(leader, query)).toBe('answered')
    }
  })

  test.each([false, true])('is answered once it is applied (in doubt: %s)', async (isInDoubt) => {
    const leader = new Leader({ 200: 1 })
    leader.isInDoubt = isInDoubt
    void leader.command(read('200/0')).catch(() => undefined)
    await settled()
    leader.apply()
    expect(await outcome(leader)).toBe('answered')
  })

  test('is not answered by a leader that may have been replaced before the key was due', async () => {
    const leader = new Leader({ 200: 1 })
    leader.barrier = () => Promise.reject(new QuorateError('TIMEOUT', 'not confirmed'))
    expect(await outcome(leader)).toContain('not confirmed')
  })

  test('is refused by a leader that steps down during the confirmation', async () => {
    const leader = new Leader({ 200: 1 })
    leader.barrier = async () => {
      leader.role = 'follower'
      return 0
    }
    expect(await outcome(leader)).toEqual(refused)
  })

  test('is refused by a follower, and by a leader with commands of an earlier one', async () => {
    const leader = new Leader({ 200: 1 })
    leader.role = 'follower'
    expect(await outcome(leader)).toEqual(refused)
    const tick = encodeCommand({ type: 'tick', shard: 0, epoch: 1, timeMs: START })
    void leader.served.replica.propose(tick)
    leader.role = 'leader'
    leader.onLeadership()
    expect(await outcome(leader)).toEqual(refused)
  })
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

test.each(['quorum', 'local'] as const)(
  'a read shows no expired key that is removed just after the state has answered (%s)',
  async (mode) => {
    const leader = new Leader({ 500: 1 })
    leader.clock.advance(600)
    const reading = leader.query({ type: 'get', keys: [encodeUtf8('500/0')] }, mode)
    // A shard on disk applies commands in a microtask, once a write has ended.
    leader.apply()
    expect(await leader.done(reading)).toMatchObject({ found: [undefined] })
  },
)

describe('behind unapplied writes of keys that have expired already,', () => {
  const shortLived = (count: number): ReturnType<typeof put>[] =>
    Array.from({ length: count }, (_, n) => put(`short/${n}`, 'v', 5))
  const missed = { type: 'touch', existed: false }

  test.each([
    ['more than it removes', 600, false],
    ['more than it removes with the applied ones', 256, false],
    ['without an outcome', 600, true],
  ])('a command finds no key past its end: %s', async (_, count, isInDoubt) => {
    const leader = new Leader({ 200: 1 })
    leader.isInDoubt = isInDoubt
    void leader.command(...shortLived(count)).catch(() => undefined)
    await settled()
    leader.isInDoubt = false
    leader.clock.time = 300
    expect(incremented(await leader.done(leader.command(touch('200/0', 60_000))))).toEqual(missed)
  })

  test('a key that a fresh read has missed is not renewed', async () => {
    const leader = new Leader({ 200: 1 })
    leader.barrier = () => Promise.resolve(0)
    void leader.command(...shortLived(600))
    leader.clock.advance(300)
    const renewed = leader.command(touch('200/0', 60_000))
    const answer = leader.query({ type: 'get', keys: [encodeUtf8('200/0')] }, 'quorum')
    await settled()
    leader.clock.advance(1_100)
    expect(await answer).toMatchObject({ found: [undefined] })
    expect(incremented(await leader.done(renewed))).toEqual(missed)
  })

  test('a command goes on where the writes have failed, and no key is left to expire', async () => {
    const leader = new Leader({})
    void leader.command(put('text', 'v'), add('text', 1), ...shortLived(600))
    leader.clock.time = 300
    expect(incremented(await leader.done(leader.command(touch('text', 60_000))))).toEqual(missed)
  })

  test('commands go on while each commit has more of them than a command removes', async () => {
    const leader = new Leader({})
    let answered = 0
    for (let turn = 1; turn <= 100; turn++) {
      void leader.command(...shortLived(100)).then(() => answered++)
      leader.clock.advance(10)
      if (turn % 10 === 0) leader.apply()
      await settled()
    }
    expect(answered).toBeGreaterThanOrEqual(60)
  })
})

test('a key that a fresh read has missed is not renewed behind a merge of expired keys', async () => {
  const leader = new Leader({ 200: 1 })
  const step = (command: RangeTransferCommand): void => {
    const header = { shard: 0, epoch: Number.MAX_SAFE_INTEGER, timeMs: 0 }
    leader.served.command(encodeCommand({ ...header, ...command }), header.epoch, 60_000, () => {})
  }
  const range = { start: encodeUtf8('m'), end: encodeUtf8('') }
  step({ type: 'yield', handover: 1, to: 1, next: 2, ...range })
  step({ type: 'forget', handover: 1, max: 1 })
  step({ type: 'receive', handover: 2, ...range })
  leader.apply()
  const transfer = { handover: 2, token: leader.machine.revision }
  const stored = { version: 1, expiresMs: START + 100, value: encodeUtf8('v') }
  const entries = Array.from({ length: 600 }, (_, n) => ({ key: encodeUtf8(`m/${n}`), stored }))
  step({ type: 'install', ...transfer, piece: 1, entries })
  leader.apply()
  step({ type: 'own', ...transfer, next: 3, from: 1, revision: 1 })
  // A follower has applied the step before the leader, and its router has learned the epoch.
  leader.epoch = 3
  leader.clock.time = 300
  const renew = (): Promise<KvResult> => leader.command(touch('200/0', 60_000))
  const early = renew().catch(() => undefined)
  await settled()
  leader.apply(leader.stamps.length - leader.machine.revision - 1)
  leader.barrier = () => Promise.resolve(0)
  const answer = leader.query({ type: 'get', keys: [encodeUtf8('200/0')] }, 'quorum')
  await settled()
  leader.clock.advance(1_100)
  expect(await answer).toMatchObject({ found: [undefined] })
  const renewed = (await leader.done(early)) ?? (await leader.done(renew()))
  expect(incremented(renewed)).toEqual({ type: 'touch', existed: false })
})

test('a backup that begins before the time is known has what keys have left to live', async () => {
  const leader = new Leader({ 500: 2, 900: 1 }, { isKnown: false })
  leader.clock.advance(600)
  const held = leader.admin({ op: 'capture', shard: 0, cut: 1 })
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
    const held = leader.admin({ op: 'capture', shard: 0, cut: 1 })
    const { capture } = JSON.parse(decodeUtf8(await leader.done(held))) as HeldState
    return capture
  }
  const capture = await hold(new Leader({ 500: 1 }))
  const restarted = new Leader({ 900: 1 })
  // The seed is the same at both starts; only the wall clock differs.
  restarted.clock.suspendedMs = 1_000
  await hold(restarted)
  const late = restarted.admin({ op: 'captured', shard: 0, capture, range: { start: '' } })
  await expect(late).rejects.toMatchObject({ code: 'COMPACTED' })
})
