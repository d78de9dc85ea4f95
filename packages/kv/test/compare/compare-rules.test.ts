// The rules of a comparison of replicas, with hosts that answer as a test says: whose state is right, who is restored,
// what is reported, and when a shard is compared again.
import { QuorateError, noMetrics, silentLogger } from '@quorate/core'
import type { ErrorCode, Logger } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { pass, tracked } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'
import { compareReplicas } from '../../src/compare/comparison.ts'
import { answerDigest } from '../../src/compare/digest.ts'
import { comparePeriodically } from '../../src/compare/periodic.ts'
import { decodeAdmin, encodeAnswerJson } from '../../src/protocol/admin.ts'
import { errorReply, okReply } from '../../src/protocol/wire.ts'
import type { KvReply } from '../../src/protocol/wire.ts'
import type { ShardReplica } from '../../src/replica/shard-replica.ts'
import type { Store } from '../../src/replica/store.ts'
import { Log, bytes, put } from '../support/machine.ts'

/** A shard that host a leads. Hosts are letters; a digest of `-` is a host that does not answer. */
class Group {
  readonly clock = new ManualClock()
  readonly log = new Log()
  /** What hosts were asked for besides their digests, and transfers of leadership. */
  readonly done: string[] = []
  readonly logged: string[] = []
  readonly counters: string[] = []
  counted = 0
  comparisons = 0
  role = 'leader'
  leader = 'a'
  digests: string
  fails: Record<string, ErrorCode> = {}
  readonly served: ShardReplica
  readonly store: Store

  constructor(digests: string, { learners = '', outgoing = '' } = {}) {
    this.digests = digests
    const hosts = 'abcde'.slice(0, digests.length).split('')
    const membership = {
      voters: hosts.filter((id) => !(learners + outgoing).includes(id)).toReversed(),
      learners: learners.split(''),
      outgoing: outgoing.split(''),
    }
    const replica = {
      id: 'a',
      consensus: () => ({ role: this.role, leader: this.leader, membership }),
      transferLeadership: async (to: string) => {
        if (this.leader !== 'a') throw new QuorateError('NOT_LEADER', 'another host leads')
        this.done.push(`lead ${to}`)
      },
      propose: async (command: Uint8Array) => {
        this.comparisons++
        if ('tick' in this.fails) throw new QuorateError('NOT_LEADER', 'another host leads')
        return this.log.raw(command)
      },
    }
    this.served = {
      replica,
      proposeTimed: replica.propose,
      machine: this.log.machine,
    } as unknown as ShardReplica
    const line = (level: string) => (fields: { host?: unknown }) =>
      void this.logged.push(`${level} ${String(fields.host)}`)
    const logger: Logger = { ...silentLogger, warn: line('warn'), error: line('error') }
    const counter = (name: string): object => {
      this.counters.push(name)
      return { add: (count: number) => (this.counted += count) }
    }
    this.store = {
      name: 'kv',
      host: { clock: this.clock, logger, metrics: { ...noMetrics, counter } },
      timeMs: () => 1_000,
      served: () => [this.served],
      ask: async (host: string, { payload }: { payload: Uint8Array }) =>
        this.#answer(host, payload),
    } as unknown as Store
  }

  #answer(host: string, payload: Uint8Array): KvReply {
    const { op } = decodeAdmin(payload)
    const digest = this.digests['abcde'.indexOf(host)]
    if (op === 'refill') this.done.push(`refill ${host}`)
    const code = digest === '-' ? 'UNAVAILABLE' : this.fails[`${op} ${host}`]
    if (code !== undefined) return errorReply(1, new QuorateError(code, `${op} has failed`))
    return okReply(1, encodeAnswerJson(op === 'digest' ? digest : ''))
  }
}

describe('a comparison', () => {
  test.each([
    ['xxy', {}, 'equal equal restored', ['refill c']],
    ['x--', {}, 'equal unknown unknown', []],
    ['xy-', {}, 'different different unknown', []],
    ['xxyy', {}, 'different different different different', []],
    ['xxy--', {}, 'different different different unknown unknown', []],
    ['-xx', {}, 'unknown equal equal', []],
    ['-xxxy', {}, 'unknown equal equal equal restored', ['lead b', 'refill e']],
    // Learners are restored, and do not count for the majority.
    ['xxxy', { learners: 'd' }, 'equal equal equal restored', ['refill d']],
    ['xy-y', { learners: 'd' }, 'different different unknown different', []],
    [
      'xxyyy',
      { learners: 'de' },
      'equal equal restored restored restored',
      ['refill c', 'refill d', 'refill e'],
    ],
    ['yxxx', { learners: 'b' }, 'restored equal equal equal', ['lead c', 'refill a']],
    ['xyx', { outgoing: 'c' }, 'equal restored equal', ['refill b']],
  ])('of the states %s with %j finds: %s', async (digests, members, results, done) => {
    const group = new Group(digests, members)
    const { replicas, revision } = await compareReplicas(group.store, group.served, true, 1_000)
    expect(replicas.map(({ result }) => result).join(' ')).toBe(results)
    expect([group.done, revision]).toEqual([done, group.log.machine.revision])
    const levels: Record<string, string> = { restored: 'warn', different: 'error' }
    const logged = replicas.flatMap(({ host, result }) =>
      result in levels ? [`${levels[result]} ${host}`] : [],
    )
    expect([group.logged, group.counted]).toEqual([logged, logged.length])
  })

  test.each([
    ['refill c', 'TIMEOUT', 'different', 'refill has failed'],
    ['digest c', 'COMPACTED', 'unknown', 'digest has failed'],
    ['mark c', 'TIMEOUT', 'unknown', 'mark has failed'],
  ] as const)('says why where "%s" fails with %s', async (step, code, result, error) => {
    const group = new Group('xxy')
    group.fails[step] = code
    const { replicas } = await compareReplicas(group.store, group.served, true, 1_000)
    expect(replicas[2]).toEqual({ host: 'c', result, error })
  })

  test.each([
    ['b', ['refill d', 'refill e']],
    ['d', []],
  ])('during which %s has become the leader does %j', async (leader, done) => {
    const group = Object.assign(new Group('xxxyy'), { leader })
    await compareReplicas(group.store, group.served, true, 1_000)
    expect(group.done).toEqual(done)
  })

  test.each(['mark', 'digest'])(
    'restores a replica in time although another host is silent at "%s"',
    async (step) => {
      const group = new Group('xxxyx')
      const answer = group.store.ask.bind(group.store)
      group.store.ask = async (host, request) => {
        const { op } = decodeAdmin((request as { payload: Uint8Array }).payload)
        const needsMs = host === 'e' && op === step ? Number.POSITIVE_INFINITY : 10
        const waitMs = Math.min(needsMs, request.timeoutMs)
        await new Promise<void>((resolve) => group.clock.setTimer(waitMs, resolve))
        if (waitMs === needsMs) return answer(host, request)
        return errorReply(0, new QuorateError('OUTCOME_UNKNOWN', 'no answer'))
      }
      const found = tracked(compareReplicas(group.store, group.served, true, 1_000))
      await pass(group.clock, 990, 5)
      const results = found.value?.replicas.map(({ result }) => result)
      expect(results).toEqual(['equal', 'equal', 'equal', 'restored', 'unknown'])
    },
  )

  test('waits briefly for a mark and for a replica that lags, however much time it has', async () => {
    const group = new Group('x')
    const waits: number[] = []
    const reached = async (_: number, timeoutMs: number): Promise<void> =>
      void waits.push(timeoutMs)
    Object.assign(group.served, { reached })
    const answer = group.store.ask.bind(group.store)
    group.store.ask = (host, request) => {
      waits.push(request.timeoutMs)
      return answer(host, request)
    }
    await compareReplicas(group.store, group.served, true, 800_000)
    const digest = answerDigest(
      group.served,
      { op: 'digest', shard: 0, revision: 1 },
      group.clock,
      700_000,
    )
    await expect(digest).rejects.toMatchObject({ code: 'COMPACTED' })
    expect(waits).toEqual([5_000, 700_000, 15_000])
  })
})

describe('the periodic comparison', () => {
  test('has its counter from the start, and runs only where a shard has changed since it was equal', async () => {
    const group = new Group('xxx')
    const stop = comparePeriodically(group.store, 1_000)
    expect(group.counters).toEqual(['kv_replicas_differing_total'])
    const after = async (ms: number): Promise<number> => {
      await pass(group.clock, ms)
      return group.comparisons
    }
    expect([await after(999), await after(1), await after(1_000)]).toEqual([0, 1, 1])
    group.log.open()
    group.role = 'follower'
    expect(await after(1_000)).toBe(1)
    group.role = 'leader'
    expect(await after(1_000)).toBe(2)
    stop()
    expect(group.clock.pending).toBe(0)
  })

  test.each([
    ['xx-', {}],
    ['xxy', {}],
    ['xxx', { tick: 'NOT_LEADER' }],
  ] as const)('runs again after the states %s with %j', async (digests, fails) => {
    const group = Object.assign(new Group(digests), { fails })
    const stop = comparePeriodically(group.store, 1_000)
    await pass(group.clock, 2_000, 1_000)
    // It is stopped during a round.
    group.clock.advance(1_000)
    stop()
    await pass(group.clock, 5_000, 1_000)
    expect([group.comparisons, group.clock.pending]).toEqual([3, 0])
  })
})

describe('the digest of a replica', () => {
  const clock = new ManualClock()
  const ask = (served: object | undefined, request: object): Promise<string> =>
    answerDigest(served as ShardReplica, { shard: 0, ...request } as never, clock, 1_000)

  test('depends on each block of its state, and lets other work run between them', async () => {
    const digests = new Set<unknown>()
    for (let changed = -1; changed < 9; changed++) {
      const blocks = Array.from({ length: 9 }, (_, at) => bytes(at === changed ? 'y' : 'x'))
      const served = { machine: { marks: { take: () => blocks } }, reached: async () => {} }
      const digest = tracked(ask(served, { op: 'digest', revision: 1 }))
      await pass(clock, 0)
      expect(digest.isDone).toBe(false)
      await pass(clock, 2, 1)
      digests.add(digest.value)
    }
    expect(digests.size).toBe(10)
  })

  test('is that of the marked revision, once the replica has reached it', async () => {
    const digestOf = async (later: string): Promise<string> => {
      const log = new Log()
      const session = log.open()
      const reached = async (): Promise<void> => {
        log.tick(2_000)
        log.run(session, 1, [put('k', later)])
      }
      const served = { machine: log.machine, reached }
      await ask(served, { op: 'mark' })
      const digest = ask(served, { op: 'digest', revision: 2 })
      await pass(clock, 5, 1)
      return digest
    }
    expect(await digestOf('one')).toBe(await digestOf('another'))
  })

  test('is refused without a replica, and without that state', async () => {
    await expect(ask(undefined, { op: 'mark' })).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    const served = { machine: new Log().machine, reached: async () => {} }
    const digest = ask(served, { op: 'digest', revision: 1 })
    await expect(digest).rejects.toMatchObject({ code: 'COMPACTED' })
  })
})
