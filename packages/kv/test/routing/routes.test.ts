// A client's cached routes and sessions, and how a call handles each kind of refusal.
import { KeysMovedError, fingerprint } from '@quorate/cluster/internal'
import { ByteWriter, QuorateError } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { outcomeOf, settled } from '@quorate/test-support/time/outcome'
import { describe, expect, test } from 'vitest'
import { beginAnswer } from '../../src/machine/query.ts'
import { errorResult } from '../../src/machine/result.ts'
import { decodeMap, encodeMap, routeTable } from '../../src/routing/routes.ts'
import type { ClusterMap, MappedShard } from '../../src/routing/routes.ts'
import { floorOf, shardSession } from '../../src/routing/session.ts'
import type { SessionPlace } from '../../src/routing/session.ts'
import { AskedRouter, command, ok, refusal, result } from '../support/asked-router.ts'
import { EVERYTHING, bytes, put } from '../support/machine.ts'

import * as wire from '../../src/protocol/wire.ts'

const shard = (epoch: number, members: string, rest = {}): MappedShard => ({
  epoch,
  leader: undefined,
  members: members.split(''),
  ...rest,
})
const range = (epoch: number, start: string, end?: string): MappedShard =>
  shard(epoch, 'abc', { leader: 'a', range: { start, end } })
const map = (version: number, ...shards: MappedShard[]): ClusterMap => ({
  version,
  shards,
  addresses: new Map(),
  ...(shards.some((one) => one.range !== undefined) && { ranged: true }),
})
const body = { comparisons: [], success: [put('k', 'v')], failure: [] }
const info = { type: 'info' } as const

describe('routes', () => {
  test.each([
    ['a newer map', 6, 3, 3, 'x'],
    ['the same map', 5, 3, 3, 'x'],
    ['an older map', 4, 3, 3, 'a'],
    ['an older map with a newer shard', 4, 4, 4, 'x'],
    ['a newer map with an older shard', 6, 2, 3, 'a'],
  ])('never regress with %s', (_, version, given, epoch, member) => {
    const routes = routeTable(map(5, shard(3, 'a')))
    routes.install(map(version, shard(given, 'x'), shard(1, 'y')))
    expect(routes.all).toMatchObject([{ epoch, members: [member] }])
    expect(routes.version).toBe(Math.max(5, version))
  })

  test('adopt the leader from a map only if none is known', () => {
    const routes = routeTable(map(1, shard(1, 'ab', { leader: 'a' }), shard(1, 'ab')))
    const led = shard(1, 'ab', { leader: 'b' })
    routes.install(map(2, led, led))
    expect(routes.all.map(({ leader }) => leader)).toEqual(['a', 'b'])
  })

  test('of ranges follow newer maps and replicas, and have no shard for a gap', () => {
    const routes = routeTable(map(2, range(1, 'm'), range(1, '', 'm')))
    const shards = (): unknown[] => ['a', 'm', 's', 't'].map((key) => routes.locate(key)?.shard)
    expect(shards()).toEqual([1, 0, 0, 0])
    routes.learn(0, 1, undefined)
    routes.install(map(1, range(1, '')))
    expect(shards()).toEqual([1, 0, 0, 0])
    routes.learn(0, 2, { start: 'm', end: 't' })
    expect(shards()).toEqual([1, 0, 0, undefined])
    routes.install(map(3, range(2, 'm', 't'), range(1, '', 'm'), range(2, 't')))
    expect(shards()).toEqual([1, 0, 0, 2])
    routes.install(map(4, range(3, 'm')))
    expect(shards()).toEqual([undefined, 0, 0, 0])
  })

  test('stay unconfirmed after the response to a request that predates their last change', () => {
    const table = routeTable(map(1, range(1, '')))
    table.learn(0, 2, { start: '', end: 'm' })
    const { changes } = table
    table.learn(0, 3, { start: '', end: undefined })
    table.confirm(0, changes)
    expect(table.isInDoubt(0)).toBe(true)
    table.confirm(0, table.changes)
    expect(table.isInDoubt(0)).toBe(false)
  })

  test.each([map(7, shard(2, 'ab', { leader: 'b' }), shard(1, '')), map(1, range(3, 'a', 'ÿ'))])(
    'survive encoding and decoding, case %#',
    (sent) => {
      const whole = { ...sent, addresses: new Map([['a', 'ws://a']]) }
      expect(decodeMap(encodeMap(whole))).toEqual(whole)
    },
  )
})

test('partitioner fingerprints differ by shard count, hash tags and binary keys', () => {
  const rules: [number, (key: string | Uint8Array) => boolean][] = [
    [2, () => false],
    [3, () => false],
    [2, (key) => typeof key !== 'string'],
    [2, (key) => typeof key === 'string' && key.includes('{')],
    [2, (key) => typeof key === 'string' && !key.includes('{')],
  ]
  const all = rules.map(([shards, rule]) => fingerprint({ shards, shardOf: (key) => +rule(key) }))
  expect(new Set(all).size).toBe(rules.length)
})

describe('on the wire', () => {
  const watch = { kind: 'watch', shard: 2, epoch: 3, prefix: bytes('p') } as const
  const query = { kind: 'query', shard: 2, epoch: 3, payload: bytes('q') } as const
  const carried = (request: object): wire.KvRequest => {
    const writer = new ByteWriter()
    wire.writeRequest(writer, { timeoutMs: 9, ...request } as wire.KvRequest)
    return wire.readRequest(writer.finish())
  }

  test.each([
    ...['quorum', 'lease', 'local', 'follower', { maxStalenessMs: 0 }, { maxStalenessMs: 300 }].map(
      (mode) => ({ ...query, level: { mode, revisionMin: 5 } }),
    ),
    { ...watch, after: undefined },
    { ...watch, after: 0 },
    { kind: 'barrier', shard: 2, epoch: 3 },
  ])('a request survives encoding and decoding, case %#', (request) => {
    expect(carried(request)).toEqual({ timeoutMs: 9, ...request })
  })

  test.each([
    [true, false],
    [false, true],
    [true, true],
  ])('a poll keeps exact: %s and before: %s, and a start its epoch', (exact, before) => {
    expect(carried({ ...watch, after: 4, exact, before })).toMatchObject({
      after: 4,
      exact,
      before,
    })
    expect(carried({ ...watch, after: undefined, exact, before })).toMatchObject({ epoch: 3 })
  })

  test('a timeout is rounded up', () => {
    const times = [0.2, -1].map((timeoutMs) => carried({ kind: 'map', timeoutMs }).timeoutMs)
    expect(times).toEqual([1, 0])
  })

  test.each([
    ['NOT_LEADER', false, { leader: 'b', epoch: 4 }],
    ['LIMIT_EXCEEDED', true, {}],
  ] as const)('%s keeps its message and details, and retryable: %s', (code, retryable, details) => {
    const writer = new ByteWriter()
    wire.writeReply(
      writer,
      wire.errorReply(7, new QuorateError(code, 'why', { retryable, details })),
    )
    const reply = wire.readReply(writer.finish()) as wire.KvReply & { ok: false }
    const error = wire.errorOf(reply.error)
    expect([reply.mapVersion, error.details]).toEqual([7, details])
    expect(error).toMatchObject({ code, message: 'why', retryable })
  })
})

describe('a session', () => {
  const session = () => {
    const opens: ((result: number | QuorateError) => void)[] = []
    const places: SessionPlace[] = []
    const refusals: string[] = []
    const made = shardSession((opened) => void opens.push(opened))
    const acquire = (): (() => void) =>
      made.acquire(
        (place) => void places.push(place),
        ({ code }) => void refusals.push(code),
        10_000,
      )
    return { made, opens, places, refusals, acquire }
  }

  test('has a window of 4,096 commands from the oldest unacknowledged command', () => {
    const { made, opens, places, acquire } = session()
    const takeBack = Array.from({ length: 4_099 }, acquire)
    opens[0]?.(7)
    const [first, second] = places as [SessionPlace, SessionPlace]
    made.release(second)
    expect([opens.length, places.length, floorOf(first.session)]).toEqual([1, 4_096, 1])
    takeBack[4_096]?.()
    takeBack[4_097]?.()
    made.release(first)
    expect([places.length, places.at(-1)?.seq, floorOf(first.session)]).toEqual([4_097, 4_097, 3])
  })

  test.each<[ErrorCode, number, string[]]>([
    ['TIMEOUT', 2, []],
    ['OUTCOME_UNKNOWN', 2, []],
    ['UNAVAILABLE', 2, []],
    ['NO_SPACE', 1, ['NO_SPACE', 'NO_SPACE']],
  ])('that fails to open with %s is tried %i times', (code, tries, refused) => {
    const { opens, refusals, acquire } = session()
    acquire()
    acquire()
    opens[0]?.(new QuorateError(code, ''))
    expect([opens.length, refusals]).toEqual([tries, refused])
  })

  test('survives the expiry of the previous session', () => {
    const { made, opens, places, acquire } = session()
    for (const id of [7, 8, 9]) {
      acquire()
      opens.shift()?.(id)
      made.expired((places[0] as SessionPlace).session)
    }
    expect(places.map(({ session: { id }, seq }) => `${id}/${seq}`)).toEqual(['7/1', '8/1', '8/2'])
  })
})

describe('a call', () => {
  test.each<ErrorCode>([
    'TIMEOUT',
    'ABORTED',
    'STORAGE_FAILED',
    'STORAGE_CORRUPT',
    'STATE_MACHINE_FAILED',
  ])('retries on another host after %s, and its outcome stays known', async (code) => {
    const asked = new AskedRouter()
    const { outcome, first } = asked.write()
    first.reply(refusal(code))
    asked.clock.advance(4)
    const second = asked.next()
    second.reply(refusal('NO_SPACE'))
    expect([second.to, await outcome]).toMatchObject(['b', { code: 'NO_SPACE' }])
  })

  test.each([
    ['a host that names itself', refusal('NOT_LEADER', { leader: 'a' })],
    ['the same epoch', refusal('EPOCH_MISMATCH', { epoch: 1 })],
    ['an older epoch', refusal('EPOCH_MISMATCH')],
    ['a full session', ok(errorResult('CONFLICT', '', 1))],
  ])('backs off after %s, and resends the same request', (_, reply) => {
    const asked = new AskedRouter()
    const { first } = asked.write()
    first.reply(reply)
    asked.clock.advance(1)
    expect(asked.sent).toEqual([])
    asked.clock.advance(3)
    expect(command(asked.next())).toEqual(command(first))
  })

  test('with an unknown outcome stays in a full session while an older call is pending', async () => {
    const asked = new AskedRouter()
    asked.write(60_000)
    const { outcome, first } = asked.write(5_000)
    first.reply(refusal('OUTCOME_UNKNOWN'))
    for (let round = 0; round < 20; round++) {
      asked.clock.advance(250)
      for (const one of asked.sent.splice(0)) {
        expect(command(one)).toEqual(command(first))
        one.reply(ok(errorResult('CONFLICT', '', 1)))
      }
    }
    expect(await outcome).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  })

  test.each([
    [300, 300],
    [2_000, 1_000],
    [undefined, 2_500],
    [600_000, 15_000],
  ])('with a timeout of %s ms has an attempt timeout of %i ms', (timeoutMs, attemptMs) => {
    const asked = new AskedRouter()
    outcomeOf(asked.router.query(0, info, { timeoutMs }, 'get'))
    expect(asked.next().request.timeoutMs).toBe(attemptMs)
  })

  test('limits retries and backoff to the remaining time', async () => {
    const asked = new AskedRouter()
    const { outcome, first } = asked.write(300)
    asked.clock.advance(299)
    first.reply(refusal('NOT_LEADER', { leader: 'b' }))
    const second = asked.next()
    second.reply(refusal('NOT_LEADER'))
    asked.clock.advance(1)
    expect([second.request.timeoutMs, asked.router.calls, asked.clock.pending]).toEqual([1, 0, 0])
    expect(await outcome).toMatchObject({ code: 'TIMEOUT' })
  })

  test('has an unknown outcome after an abandoned attempt, and ignores a late refusal', async () => {
    const asked = new AskedRouter()
    const { outcome, first } = asked.write(4_000)
    asked.clock.advance(1_500)
    first.reply(ok(errorResult('EPOCH_MISMATCH', '', 2)))
    asked.next().reply(refusal('NO_SPACE'))
    expect(await outcome).toMatchObject({ code: 'OUTCOME_UNKNOWN', cause: { code: 'NO_SPACE' } })
  })

  test('leaves a silent leader only for a host that reports itself as the leader', () => {
    const asked = new AskedRouter()
    const { first } = asked.write()
    const respond = (leader: string): void => {
      for (const { to, reply } of asked.questions.splice(0))
        reply(ok(bytes(to === leader ? '[0]' : '[]')))
      asked.clock.advance(200)
    }
    asked.clock.advance(600)
    expect(asked.questions.map(({ to }) => to)).toEqual(['b', 'c'])
    respond('a')
    expect(asked.sent).toEqual([])
    respond('c')
    asked.clock.advance(10)
    expect(asked.sent.map((one) => [one.to, command(one)])).toEqual([['c', command(first)]])
  })

  test('asks for the led shards, and ignores a host that refuses the question', () => {
    const asked = new AskedRouter()
    asked.write()
    asked.clock.advance(600)
    const kinds = () => asked.questions.map(({ to, request }) => `${to} ${request.kind}`)
    expect(kinds()).toEqual(['b leads', 'c leads'])
    const [ofB, ofC] = asked.questions.splice(0)
    ofB!.reply(refusal('MALFORMED'))
    expect(kinds()).toEqual([])
    ofC!.reply(ok(bytes('[0]')))
    asked.clock.advance(210)
    expect(asked.sent.map(({ to }) => to)).toEqual(['c'])
  })

  test('fails with the error that prevents opening or reopening a session', async () => {
    const asked = new AskedRouter()
    const { outcome, first } = asked.write()
    first.reply(ok(errorResult('SESSION_EXPIRED', '', 1)))
    asked.next().reply(refusal('NO_SPACE'))
    const next = asked.router.transact(0, body, {}, 'put')
    asked.next().reply(refusal('UNAUTHORIZED'))
    await expect(next).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    expect([await outcome, asked.router.calls]).toMatchObject([{ code: 'NO_SPACE' }, 0])
  })

  test('fails if the host cannot decode it', async () => {
    const asked = new AskedRouter()
    const call = asked.router.transact(0, body, {}, 'a write')
    asked.next().reply(result(100))
    asked.next().reply(refusal('MALFORMED'))
    await expect(call).rejects.toMatchObject({ code: 'MALFORMED' })
  })

  test('in a session requests the newest revision that the session has seen', async () => {
    const asked = new AskedRouter()
    const seen: unknown[] = []
    for (const revision of [7, 5, 9, 0]) {
      const query = { type: 'get', keys: [] } as const
      const call = asked.router.query(0, query, { consistency: 'session' }, 'get')
      const { request, reply } = asked.next()
      seen.push(request.kind === 'query' && request.level.revisionMin)
      reply(ok(Uint8Array.of(1, 0, revision, 0)))
      await call
    }
    expect(seen).toEqual([0, 7, 7, 9])
    // The responding replica is not cached as leader, and the map is not refreshed.
    expect([asked.routes.route(0).leader, asked.refreshes]).toEqual(['a', 0])
  })

  test('for any replica tries the others after the nearest', () => {
    const asked = new AskedRouter()
    outcomeOf(asked.router.query(0, info, { consistency: 'local' }, 'get'))
    const hosts = [0, 1, 2, 3].map(() => {
      const { to, reply } = asked.next()
      reply(refusal('UNAVAILABLE'))
      asked.clock.advance(4)
      return to
    })
    expect(new Set(hosts)).toEqual(new Set(['a', 'b', 'c']))
  })

  test('for a shard without a replica waits for a map that has one', () => {
    const asked = new AskedRouter()
    const routes = routeTable(map(1, shard(1, '')))
    outcomeOf(asked.routerOf(routes).query(0, info, {}, 'get'))
    routes.install(map(2, shard(1, 'x')))
    asked.clock.advance(4)
    expect(asked.next().to).toBe('x')
  })

  test('for a range transfer step fails if the shard refuses it', async () => {
    const asked = new AskedRouter()
    const step = { type: 'forget', handover: 1, max: 1, epoch: 3 } as const
    const outcome = outcomeOf(asked.router.propose(step, asked.routes.route(0), {}))
    const sent = asked.next()
    sent.reply(ok(errorResult('CONFLICT', '', 1)))
    await settled()
    expect([command(sent), outcome.state]).toMatchObject([step, 'CONFLICT'])
  })

  test('that starts a watch goes to the leader', () => {
    const asked = new AskedRouter()
    outcomeOf(asked.router.watch(0, undefined, bytes(''), {}))
    expect(asked.next().to).toBe('a')
  })

  test('is limited to 65,536 concurrent calls by default', async () => {
    const asked = new AskedRouter()
    const router = asked.routerOf(asked.routes, {})
    const opening = (): Promise<unknown> => router.admin(asked.routes.route(0), NO_BYTES, {}, '')
    for (let count = 0; count < 65_535; count++) void opening()
    const outcomes = [outcomeOf(opening()), outcomeOf(opening())]
    await settled()
    expect(outcomes.map(({ state }) => state)).toEqual(['waits', 'LIMIT_EXCEEDED'])
  })
})

const NO_BYTES = new Uint8Array(0)

describe('a call whose range has changed', () => {
  const moved = map(2, range(2, '', 'h'), range(2, 'h'))
  const stayed = map(2, range(2, '', 'x'), range(2, 'x'))
  const mismatch = refusal('EPOCH_MISMATCH', { epoch: 2 })

  test.each([
    ['is begun anew where it cannot have run', false, mismatch, moved, true],
    ['asks the old shard where it may have run', true, mismatch, moved, false],
    [
      'is begun anew once that shard denies it',
      true,
      ok(errorResult('CROSS_SHARD', '', 2)),
      moved,
      true,
    ],
    ['is sent again where its keys have stayed', false, mismatch, stayed, false],
  ])('%s', async (_, mayHaveRun, reply, next, isMoved) => {
    const asked = new AskedRouter()
    const router = asked.routerOf(routeTable(map(1, range(1, ''))))
    const outcome = outcomeOf(router.transact(0, body, {}, 'put'))
    asked.next().reply(result(100))
    asked.next().reply(refusal(mayHaveRun ? 'OUTCOME_UNKNOWN' : 'UNAVAILABLE'))
    asked.clock.advance(4)
    const refused = asked.next()
    refused.reply(reply)
    const asking = asked.next()
    expect([asking.to, asking.request.kind]).toEqual([refused.to, 'map'])
    asking.reply(ok(encodeMap(next)))
    await settled()
    expect(outcome.error instanceof KeysMovedError).toBe(isMoved)
    expect(asked.sent.map(command)).toMatchObject(isMoved ? [] : [{ epoch: 2, seq: 1 }])
  })

  test.each([
    ['get', { type: 'get', keys: [bytes('k')] }],
    ['page', { type: 'range', ...EVERYTHING }],
  ] as const)('for a %s backs off until a map covers the keys', async (_, query) => {
    const asked = new AskedRouter()
    const first = map(1, range(1, ''))
    const outcome = outcomeOf(asked.routerOf(routeTable(first)).query(0, query, {}, 'a read'))
    for (const next of [first, moved]) {
      asked.next().reply(ok(beginAnswer('elsewhere', 1).finish()))
      asked.next().reply(ok(encodeMap(next)))
      expect(asked.sent).toEqual([])
      asked.clock.advance(4)
    }
    await settled()
    expect(outcome.error).toBeInstanceOf(KeysMovedError)
  })

  test('requests the map from each host in turn, even after a malformed response', async () => {
    const asked = new AskedRouter()
    const hosts: string[] = []
    for (const reply of [ok(Uint8Array.of(9)), refusal('TIMEOUT'), ok(NO_BYTES), ok(NO_BYTES)]) {
      const learning = asked.router.relearn()
      const one = asked.next()
      hosts.push(one.to)
      one.reply(reply)
      await learning
    }
    expect(hosts).toEqual(['a', 'b', 'c', 'a'])
  })
})
