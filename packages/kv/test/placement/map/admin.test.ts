// `kv.admin` without hosts: its requests and their validation, the store's shard map changes, and range planning.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import { decodeChangeResult, encodeChange, hostTable } from '@quorate/cluster/internal'
import type { ShardMapResult } from '@quorate/cluster/internal'
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { CallOptions, ErrorCode } from '@quorate/core'
import { thrownBy } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'
import { kvAdmin } from '../../../src/placement/admin.ts'
import type { AdminContext, KvAdmin } from '../../../src/placement/admin.ts'
import { changed, shardMapMachine } from '../../../src/placement/map/shard-map-machine.ts'
import type { ShardMapMachine } from '../../../src/placement/map/shard-map-machine.ts'
import { planRanges } from '../../../src/placement/ranges/range-planner.ts'
import type { RangeOptions, RangeStats } from '../../../src/placement/ranges/range-planner.ts'
import { decodeAdmin, encodeAdmin, encodeAnswerJson } from '../../../src/protocol/admin.ts'
import type { AdminRequest } from '../../../src/protocol/admin.ts'
import type { ShardMapChange } from '../../../src/protocol/map-changes.ts'
import { inChunks } from '../../support/machine.ts'

const voters = ['a', 'b', 'c']
const placed = (...shards: readonly Partial<ShardPlacement>[]): ShardMap => ({
  version: 1,
  shards: shards.map((shard) => ({ epoch: 1, voters, ...shard })),
  hosts: hostTable(['a', 'b', 'c', 'd', 'e'].map((id) => [id, 'active'] as const)),
  paused: false,
  map: { hosts: voters },
})
/** Ranges that start at the empty key, at "g" and at "p". */
const RANGES = [
  { range: { start: '', end: '67' } },
  { range: { start: '67', end: '70' } },
  { range: { start: '70' } },
] as const
const json = (value: unknown): Uint8Array => encodeUtf8(JSON.stringify(value))
let index = 0
const apply = (machine: ShardMapMachine, payload: Uint8Array): Uint8Array =>
  (machine.apply([{ index: ++index, payload }]) as readonly Uint8Array[])[0] as Uint8Array

/** An admin client on a shard map without a rebalancer. */
class AdminFixture {
  readonly machine: ShardMapMachine
  readonly admin: KvAdmin
  readonly sent: { request: AdminRequest; shard: number; options: CallOptions }[] = []
  fails: ErrorCode | undefined
  /** Called before each request is handled. */
  before: ((request: AdminRequest) => void) | undefined

  constructor(placement = placed(...RANGES)) {
    this.machine = shardMapMachine(placement)
    const all = placement.shards.map(({ voters: members }, shard) => ({ shard, members }))
    const admin = async (
      { shard }: { shard: number },
      payload: Uint8Array,
      options: CallOptions,
    ) => {
      const request = decodeAdmin(payload)
      this.sent.push({ request, shard, options })
      if (this.fails !== undefined) throw new QuorateError(this.fails, 'it fails')
      this.before?.(request)
      if (request.op === 'change')
        return apply(this.machine, encodeChange(request.command, request.operation))
      if (request.op === 'outcome') return encodeAnswerJson(this.machine.outcome(request.operation))
      if (request.op === 'weights') return json(null)
      return json(request.op === 'placement' ? this.machine.placement : { shard })
    }
    this.admin = kvAdmin({
      router: { admin, routes: { serving: all } },
      mapRoute: async () => ({ shard: -1 }),
      shardRoute: (shard: number) => all[shard],
      operation: () => `o${++index}`,
      replicas: () => 3,
    } as unknown as AdminContext)
  }
}

describe('kv.admin', () => {
  type Call = (admin: KvAdmin, options: { readonly operation?: string }) => Promise<unknown>
  const COMMANDS: Readonly<Record<string, Call>> = {
    join: (admin, options) => admin.join('f', options),
    cordon: (admin, options) => admin.cordon('d', options),
    drain: (admin, options) => admin.drain('d', options),
    leave: (admin, options) => admin.leave('d', options),
    pause: (admin, options) => admin.pause(options),
    resume: (admin, options) => admin.resume(options),
    move: (admin, options) => admin.move(0, 'a', 'd', options),
    split: (admin, options) => admin.split('c', options),
    merge: (admin, options) => admin.merge('c', options),
    changeUsers: (admin, options) => admin.changeUsers({ type: 'turn-off' }, options),
  }
  const OTHERS: Readonly<Record<string, Call>> = {
    placement: (admin, options) => admin.placement(options as CallOptions),
    plan: (admin, options) => admin.plan(options as CallOptions),
    users: (admin, options) => admin.users(options as CallOptions),
    transferLeader: (admin, options) => admin.transferLeader(1, 'b', options as CallOptions),
    compareReplicas: (admin, options) => admin.compareReplicas(options as CallOptions),
  }

  test.each(Object.entries({ ...COMMANDS, ...OTHERS }))(
    '%s forwards its options',
    async (name, call) => {
      const { admin, sent } = new AdminFixture()
      const { signal } = new AbortController()
      const options = { signal, timeoutMs: 7, ...(name in COMMANDS && { operation: 'mine' }) }
      await call(admin, options)
      for (const one of sent)
        expect([one.options.timeoutMs, one.options.signal === signal]).toEqual([7, true])
      const last = sent.at(-1)?.request as { operation?: string }
      expect(last.operation).toBe(name in COMMANDS ? 'mine' : undefined)
    },
  )

  test.each(['move', 'split', 'merge'])(
    '%s with a known idempotency key returns the recorded result',
    async (name) => {
      const { admin, machine } = new AdminFixture()
      const call = COMMANDS[name] as Call
      await admin.pause({ operation: 'done' })
      await admin.leave('a', { operation: 'refused' }).catch(() => {})
      const before = machine.placement
      await call(admin, { operation: 'done' })
      await expect(call(admin, { operation: 'refused' })).rejects.toThrow('host a still holds')
      expect(machine.placement).toBe(before)
    },
  )

  test.each(['move', 'split', 'merge'])(
    '%s is idempotent while in flight, and conflicts with other changes',
    async (name) => {
      const { admin, machine } = new AdminFixture()
      await COMMANDS[name]?.(admin, {})
      const before = machine.placement
      await COMMANDS[name]?.(admin, {})
      for (const other of [admin.move(0, 'a', 'e'), admin.move(0, 'b', 'd'), admin.split('d')]) {
        await expect(other).rejects.toMatchObject({ code: 'CONFLICT' })
      }
      expect([machine.placement === before, before.version]).toEqual([true, 2])
    },
  )

  test('sets host states, and plan previews moves without changing the map', async () => {
    const { admin, machine } = new AdminFixture()
    await admin.cordon('d')
    await admin.drain('c')
    await admin.join('0')
    expect(Object.entries(machine.placement.hosts).join(' ')).toBe(
      '0,active a,active b,active c,draining d,cordoned e,active',
    )
    const before = machine.placement
    expect((await admin.plan())[0]).toMatchObject({ class: 'drain', reason: 'host c is drained' })
    expect(machine.placement).toBe(before)
  })

  test('splits at a copy of the given key, and merges with the next range', async () => {
    const { admin, machine } = new AdminFixture()
    const key = encodeUtf8('t')
    const split = admin.split(key)
    key.fill(0x61)
    await Promise.all([split, admin.split('g'), admin.merge('a')])
    expect(machine.placement.shards.map(({ handover }) => handover)).toMatchObject([
      undefined,
      { to: 0, start: '67', end: '70' },
      { to: 3, start: '74' },
      undefined,
    ])
  })

  test('refuses a split at a boundary that a merge is about to remove', async () => {
    const { admin } = new AdminFixture()
    await admin.merge('a')
    await expect(admin.split('g')).rejects.toMatchObject({ code: 'CONFLICT' })
    await expect(admin.split('p')).resolves.toBeUndefined()
  })

  test('returns the same result for a retried merge that overlapped another merge', async () => {
    const { admin, machine } = new AdminFixture()
    const merge = (): Promise<unknown> =>
      admin.merge('a', { operation: 'mine' }).catch((error: QuorateError) => error.code)
    await admin.merge('a')
    const first = await merge()
    const id = machine.placement.shards[1]?.handover?.id as number
    for (const type of ['handed', 'forgotten'] as const) {
      apply(machine, encodeChange({ type, shard: 1, handover: id }))
    }
    const merged = machine.placement
    expect(merged.shards[0]?.range).toEqual({ start: '', end: '70' })
    expect(await merge()).toBe(first)
    expect(machine.placement).toBe(merged)
  })

  test('resolves a retried merge of the last range if the first attempt completes concurrently', async () => {
    const fixture = new AdminFixture()
    const { admin, machine } = fixture
    fixture.before = ({ op }) => {
      if (op !== 'placement') return
      apply(machine, encodeChange({ type: 'merge', shard: 2, epoch: 1 }, 'mine'))
      apply(machine, encodeChange({ type: 'handed', shard: 2, handover: index }))
    }
    await expect(admin.merge('g', { operation: 'mine' })).resolves.toBeUndefined()
    expect(machine.placement.shards[1]?.range).toEqual({ start: '67' })
    await expect(admin.merge('g', { operation: 'other' })).rejects.toThrow('the last range')
  })

  test('rejects range commands on a hashed store, and moves of unknown shards', async () => {
    const { admin } = new AdminFixture(placed({}))
    for (const call of [admin.split('a'), admin.merge('a')]) {
      await expect(call).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
    }
    await expect(admin.move(1, 'a', 'd')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  })

  test('compares all shards that have replicas, or one, and restores them by default', async () => {
    const { admin, sent } = new AdminFixture(placed({}, { voters: [] }, {}))
    expect(await admin.compareReplicas()).toEqual([{ shard: 0 }, { shard: 2 }])
    await admin.compareReplicas({ shard: 0, restore: false })
    expect(sent.map(({ request }) => Object.values(request).join())).toEqual([
      'compare,0,true',
      'compare,2,true',
      'compare,0,false',
    ])
  })

  test.each([
    [{ type: 'add', name: 'no name' }, undefined, /a user is named/],
    [{ type: 'grant', name: 'ada', prefix: 'orders/', rights: ['read'] }, undefined, /hexadecimal/],
    [{ type: 'turn-off' }, 'no key', /operation/],
  ] as const)(
    'rejects the invalid change %j with key %s before sending it',
    async (change, operation, message) => {
      const { admin, sent } = new AdminFixture()
      await expect(admin.changeUsers(change, { operation })).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(message),
      })
      expect(sent).toEqual([])
    },
  )
})

describe('a request', () => {
  test('to prepare a voter keeps the wire format of released hosts', () => {
    const request = { op: 'prepare', shard: 0, mayVoteNext: true } as const
    const released = json({ op: 'prepare', shard: 0, isLearner: true })
    expect(encodeAdmin(request)).toEqual(released)
    expect(decodeAdmin(released)).toEqual(request)
  })

  test.each<object>([
    { op: 'change', command: {}, operation: 'o' },
    { op: 'outcome', operation: 'o' },
    { op: 'group', shard: 0 },
    { op: 'asked', shard: 0 },
    { op: 'prepare', shard: 0 },
    { op: 'membership', shard: 0, voters: ['a'], learners: [], version: 0 },
    { op: 'transfer', shard: 0, to: 'a' },
    { op: 'fence', shard: 0, epoch: 2 },
    { op: 'capture', shard: 0, cut: 1, start: '61' },
    { op: 'captured', shard: 0, capture: 1, range: { start: '' } },
    { op: 'mark', shard: 0 },
    { op: 'digest', shard: 0, revision: 1 },
    { op: 'compare', shard: 0, restore: true },
    { op: 'user-change', change: { type: 'turn-off' }, operation: 'o' },
    { op: 'users-seen', version: 0 },
    { op: 'session-opened', shard: 0, session: 1, user: 'ada' },
    { op: 'session-owner', shard: 0, session: 1 },
  ])('%j is decoded, and rejected if any field is invalid', (request) => {
    expect(decodeAdmin(json(request))).toEqual(request)
    for (const field of Object.keys(request)) {
      for (const wrong of field === 'capture' || field === 'cut' ? [null, 0.5] : [null, -1, 0.5]) {
        const error = thrownBy(() => decodeAdmin(json({ ...request, [field]: wrong })))
        expect(error, `${field}: ${wrong}`).toMatchObject({ code: 'MALFORMED' })
      }
    }
  })

  test.each(['', 'null', '7', '{}'])('%j is rejected as MALFORMED', (text) => {
    expect(thrownBy(() => decodeAdmin(encodeUtf8(text)))).toMatchObject({ code: 'MALFORMED' })
  })
})

describe('the shard map', () => {
  const outcome = (machine: ShardMapMachine, change: object): ShardMapResult =>
    decodeChangeResult(apply(machine, json(change)))
  const UNREADABLE = { ok: false, message: 'a change that cannot be read' }

  test.each<object>([
    { type: 'pause', paused: true, operation: 'o' },
    { type: 'host', id: 'f', state: 'active' },
    { type: 'plan', shard: 0, epoch: 1, to: ['a'] },
    { type: 'complete', shard: 0, move: 1 },
    { type: 'map-plan', to: ['a'] },
    { type: 'map-cancel', move: 1 },
    { type: 'users', base: 0, order: 'o', records: [] },
    { type: 'split', shard: 0, epoch: 1, at: '61' },
    { type: 'handed', shard: 0, handover: 1 },
    { type: 'retire', shard: 0, epoch: 1 },
  ])('accepts %j, and rejects it if any field is invalid', (change) => {
    const machine = shardMapMachine(placed(...RANGES))
    for (const field of Object.keys(change)) {
      for (const wrong of [null, 'not it', [0.5]]) {
        expect([field, outcome(machine, { ...change, [field]: wrong })]).toEqual([
          field,
          UNREADABLE,
        ])
      }
    }
    expect(outcome(machine, change)).not.toEqual(UNREADABLE)
  })

  const move = { id: 7, to: ['a', 'b', 'd'], reason: '' }
  const [first, second] = RANGES
  const gone = { type: 'host', id: 'd', state: 'gone' } as const

  test.each<readonly [RegExp, ShardMapChange, ShardMap]>([
    [/holds shard 1/, gone, placed({}, { move })],
    [/holds the map/, gone, { ...placed(), map: { hosts: voters, move } }],
    [/holds the map/, { ...gone, id: 'a' }, placed()],
    [/not there/, { type: 'plan', shard: 0, epoch: 1, to: [], reason: '' }, placed({})],
    [/not under way/, { type: 'complete', shard: 0, move: 6 }, placed({ move })],
    [
      /not under way/,
      { type: 'map-cancel', move: 6 },
      { ...placed(), map: { hosts: voters, move } },
    ],
    [/one at a time/, { type: 'map-plan', to: ['a', 'b'], reason: '' }, placed()],
    [/inside/, { type: 'split', shard: 1, epoch: 1, at: '70' }, placed(...RANGES)],
    [/inside/, { type: 'split', shard: 1, epoch: 1, at: '67' }, placed(...RANGES)],
    [/no range/, { type: 'split', shard: 0, epoch: 1, at: '61' }, placed({})],
    [/shard 0 is being/, { type: 'merge', shard: 1, epoch: 1 }, placed({ ...first, move }, second)],
    [
      /being changed/,
      { type: 'merge', shard: 1, epoch: 1 },
      placed(first, { ...second, forgetting: 7 }),
    ],
    [/being changed/, { type: 'retire', shard: 0, epoch: 1 }, placed({ receiving: 7 })],
  ])('returns %s for the change %j', (why, change, placement) => {
    expect(changed(placement, change, 9)).toMatch(why)
  })

  test('allows at most 65,536 shard ids', () => {
    const splitOf = (count: number): unknown => {
      const shards = [
        ...placed(first).shards,
        ...Array<ShardPlacement>(count - 1).fill({ epoch: 1, voters: [] }),
      ]
      return changed({ ...placed(), shards }, { type: 'split', shard: 0, epoch: 1, at: '61' }, 9)
    }
    expect([typeof splitOf(65_535), splitOf(65_536)]).toEqual([
      'object',
      expect.stringMatching(/65536/),
    ])
  })

  test('hides user records, keeps their last 128 idempotency keys, and records the removal of all users', async () => {
    const machine = shardMapMachine(placed({}))
    const record = { grants: [], tokens: [], password: { id: 'p', hash: 'secret' } }
    for (let base = 0; base < 129; base++) {
      outcome(machine, { type: 'users', base, order: `o${base}`, records: [['ada', record]] })
    }
    expect([machine.users.orders.length, machine.users.orders[0]]).toEqual([128, 'o1'])
    const copy = shardMapMachine(placed())
    let calls = 0
    const forget = copy.onChange(() => calls++)
    const snapshot = Buffer.concat([...(machine.snapshot() as Iterable<Uint8Array>)])
    await copy.restore(inChunks(snapshot, 100))
    expect([copy.placement, calls]).toEqual([{ ...placed({}), version: 130, users: 129 }, 1])
    forget()
    outcome(copy, { type: 'users', base: 129, order: 'last', records: [['ada', null]] })
    expect([copy.placement, calls]).toEqual([{ ...placed({}), version: 131, usersRemoved: 130 }, 1])
    snapshot.write('4', snapshot.indexOf('130'))
    await expect(copy.restore(inChunks(snapshot, 100))).rejects.toMatchObject({ code: 'MALFORMED' })
  })
})

describe('the range planner', () => {
  const MIB = 1_048_576
  test.each<readonly [RangeOptions, Partial<RangeStats>, string]>([
    [{}, { bytes: 64 * MIB }, ''],
    [{}, { bytes: 64 * MIB + 1 }, 'split 0 bytes'],
    [{}, { requestsPerSecond: 2_500 }, ''],
    [{}, { requestsPerSecond: 2_501 }, 'split 0 requests'],
    [{}, { bytes: 16 * MIB - 1 }, 'merge 1 bytes'],
    [{}, { bytes: 16 * MIB + 1 }, ''],
    [{}, { requestsPerSecond: 625 }, 'merge 1 bytes'],
    [{}, { requestsPerSecond: 626 }, ''],
    [{}, { unchangedMs: 3_599_999 }, ''],
    [{ mergeAfterMs: 5 }, { unchangedMs: 5 }, 'merge 1 bytes'],
    [{ mergeBytes: 100 }, { bytes: 99 }, 'merge 1 bytes'],
    [{ mergeBytes: 100 }, { bytes: 101 }, ''],
    [{ splitBytes: 1_000, mergeBytes: 900 }, { bytes: 251 }, ''],
  ])('with options %j and first range %j plans "%s"', (given, own, expected) => {
    const idle = { bytes: 0, requestsPerSecond: 0, unchangedMs: 3_600_000 }
    const stats = new Map([{ ...idle, ...own }, idle].entries())
    const plan = planRanges(placed(...RANGES), stats, given)
    expect(plan.map(({ type, shard, by }) => `${type} ${shard} ${by}`).join()).toBe(expected)
  })

  test.each([
    ['active', 1],
    ['cordoned', 0],
    ['draining', 0],
  ] as const)('a merge onto a host that is %s is planned %d times', (state, count) => {
    const idle = { bytes: 0, requestsPerSecond: 0, unchangedMs: 3_600_000 }
    const map = placed({ ...RANGES[0], voters: ['a', 'b'] }, { ...RANGES[1], voters: ['a', 'c'] })
    const hosts = { a: 'cordoned', b: state, c: 'active' } as const
    expect(planRanges({ ...map, hosts }, new Map([idle, idle].entries()), {})).toHaveLength(count)
  })

  test('merges only adjacent idle ranges, in pairs', () => {
    const idle = { bytes: 0, requestsPerSecond: 0, unchangedMs: 3_600_000 }
    const stats = new Map([idle, idle, idle].entries())
    const merged = (placement: ShardMap): unknown =>
      planRanges(placement, stats, {}).map(({ shard }) => shard)
    expect(merged(placed(...RANGES.toReversed()))).toEqual([1])
    expect(merged(placed(RANGES[0], { ...RANGES[1], forgetting: 7 }, RANGES[2]))).toEqual([])
  })
})
