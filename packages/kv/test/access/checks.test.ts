// The checks of one host by a manual clock: credentials and their ends, what each request needs, the lines of the audit
// log, and what is asked of other hosts.
import { QuorateError, encodeUtf8, silentLogger } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { thrownBy, tracked, turn } from '@quorate/test-support/time/turns'
import { beforeEach, describe, expect, test } from 'vitest'
import { Access } from '../../src/access/access.ts'
import { storeFor } from '../../src/embedded/caller-store.ts'
import type { UserStoreContext } from '../../src/embedded/caller-store.ts'
import { demandOf, demandOfAdmin, demandOfTransaction } from '../../src/access/demands.ts'
import { HostGuard } from '../../src/access/host-guard.ts'
import type { StoredUsers } from '../../src/users/requests.ts'
import { keyNeed, prefixNeed } from '../../src/users/rights.ts'
import { SessionOwners } from '../../src/access/session-owners.ts'
import type { KvCaller, KvUserChange, KvUserStore } from '../../src/index.ts'
import { kvLimits } from '../../src/limits.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import { decodeAdmin, encodeAdmin } from '../../src/protocol/admin.ts'
import type { AdminRequest } from '../../src/protocol/admin.ts'
import { errorReply, okReply } from '../../src/protocol/wire.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import { EVERYTHING, add, bytes, put, read, remove, rewrite, touch } from '../support/machine.ts'

const START_MS = 1_000_000
const token = { id: 't', hash: 'h', createdMs: 0, expiresMs: START_MS + 20_000 }
const USERS: StoredUsers['users'] = [
  ['root', { grants: [{ prefix: '', rights: ['admin'] }], tokens: [] }],
  [
    'ada',
    {
      grants: [{ prefix: '61', rights: ['read'] }],
      password: { id: 'p', hash: 'x' },
      tokens: [token],
    },
  ],
]
const as = (user: string, credential?: string): KvCaller => ({ user, credential, address: 'here' })
const adminRequest = (request: AdminRequest): KvRequest => ({
  kind: 'admin',
  timeoutMs: 1,
  payload: encodeAdmin(request),
})

let clock: ManualClock
let access: Access
let lines: Record<string, unknown>[]
beforeEach(() => {
  clock = new ManualClock()
  clock.suspendedMs = START_MS
  lines = []
  const logger = { ...silentLogger, warn: (fields: object) => void lines.push({ ...fields }) }
  access = new Access({ clock, logger, timeMs: () => clock.wallNow() })
})

function install(version = 1, users = USERS): void {
  access.install({ version, users })
  access.confirm(version, clock.now())
}
const codeOf = (caller: KvCaller | undefined): unknown => access.refusal(caller, 'status', [])?.code

describe('the users of a host', () => {
  test.each([
    [as('ada'), true],
    [as('ada', 'p'), true],
    [as('ada', 't'), true],
    [as('ada', 'earlier'), false],
    [as('root', 't'), false],
    [as('root', 'p'), false],
    [as('eve'), false],
    [{ ...as('eve'), isOperator: true }, true],
    [undefined, false],
  ])('let %j in: %s', (caller, isValid) => {
    expect([access.isValid(caller), codeOf(caller)]).toEqual([true, undefined])
    install()
    expect(access.isValid(caller)).toBe(isValid)
    expect(codeOf(caller)).toBe(isValid ? undefined : 'UNAUTHORIZED')
  })

  test('have a token until it expires or is removed', () => {
    install()
    const state = (): unknown[] => {
      const caller = as('ada', 't')
      return [access.tokenOf('t'), access.isValid(caller), codeOf(caller)]
    }
    clock.advance(19_999)
    expect(state()).toEqual([{ ...token, user: 'ada' }, true, undefined])
    install(2, [['ada', { grants: [], tokens: [] }]])
    expect(state()).toEqual([undefined, false, 'UNAUTHORIZED'])
    install(3)
    clock.advance(1)
    expect(state()).toEqual([undefined, false, 'UNAUTHORIZED'])
    const reason = 'token t of user ada has expired: create a new token'
    expect(access.refusal(as('ada', 't'), 'get', [])?.message).toBe(reason)
    expect(lines.at(-1)).toMatchObject({ reason })
    expect(access.refusal(as('root', 't'), 'get', [])?.message).not.toContain('expired')
  })

  test('have no token judged while the time of the majority is unknown', () => {
    access = new Access({ clock, logger: silentLogger, timeMs: () => 0 })
    install()
    expect([codeOf(as('ada', 't')), codeOf(as('ada', 'p'))]).toEqual(['UNAVAILABLE', undefined])
    expect(access.isValid(as('ada', 't'))).toBe(true)
  })

  test('are known for 30 seconds after a majority had this version', () => {
    install()
    clock.advance(30_000)
    expect([access.has('ada'), access.has('eve'), codeOf(as('ada'))]).toEqual([
      true,
      false,
      undefined,
    ])
    // Neither a version that this host lacks nor an earlier answer counts.
    access.confirm(2, clock.now())
    access.confirm(1, -5_000)
    expect(codeOf(as('ada'))).toBeUndefined()
    clock.advance(1)
    expect([codeOf(as('ada')), access.isValid(as('ada'))]).toEqual(['UNAVAILABLE', true])
    for (const ask of ['has', 'passwordOf', 'tokenOf'] as const) {
      expect(thrownBy(() => access[ask]('ada'))).toMatchObject({ code: 'UNAVAILABLE' })
    }
  })

  test.each(['outdated', 'from the disk'])('permit only diagnosis if they are %s', (kind) => {
    access.turnOn()
    if (kind === 'outdated') install()
    else access.recall({ version: 1, users: USERS })
    clock.advance(30_001)
    if (kind !== 'outdated') access.confirm(1, clock.now())
    const status: KvRequest = { kind: 'status', timeoutMs: 1 }
    const check = (caller: KvCaller, request: KvRequest = status): unknown =>
      access.check(caller, demandOf(request))?.code
    expect(check(as('ada', 'p'))).toBeUndefined()
    for (const caller of [as('eve'), as('ada', 'earlier'), as('ada', 't')])
      expect(check(caller)).toBe('UNAVAILABLE')
    expect(check(as('root'), adminRequest({ op: 'user-list' }))).toBe('UNAVAILABLE')
    access.turnOff()
    expect([access.stored, access.lastKnown]).toEqual([undefined, undefined])
  })

  test('are not replaced by older ones, and begin anew after all were removed', () => {
    let changes = 0
    const forget = access.onChange(() => changes++)
    access.turnOn()
    access.turnOn()
    expect([changes, access.isValid(as('eve')), codeOf(as('ada'))]).toEqual([
      1,
      true,
      'UNAVAILABLE',
    ])
    install(2)
    install(2, [])
    install(1, [])
    expect([changes, access.has('ada')]).toEqual([2, true])
    access.turnOff()
    access.turnOff()
    expect([changes, access.isOn, access.version]).toEqual([3, false, 0])
    forget()
    access.turnOn()
    expect([changes, codeOf(as('ada'))]).toEqual([3, 'UNAVAILABLE'])
  })

  test.each<readonly [KvUserChange, string | undefined, boolean]>([
    [{ type: 'add-token', name: 'ada', token }, 'p', true],
    [{ type: 'add-token', name: 'ada', token }, 't', false],
    [{ type: 'add-token', name: 'ada', token }, undefined, false],
    [{ type: 'add-token', name: 'root', token }, 'p', false],
    [{ type: 'password', name: 'ada', password: token }, 't', false],
    [{ type: 'remove', name: 'ada' }, 'p', false],
    [{ type: 'add', name: 'ada' }, 'p', false],
    [{ type: 'remove-token', token: 'ada' }, 'p', false],
    [{ type: 'grant', name: 'ada', prefix: '61', rights: ['write'] }, 'p', false],
  ])('may make %j themselves with the credential %s: %s', (change, credential, may) => {
    install()
    const demand = demandOfAdmin({ op: 'user-change', change, operation: 'o' })
    expect(access.check(as('ada', credential), demand) === undefined).toBe(may)
  })
})

describe('a request', () => {
  const key = { start: 'k', end: 'k\0' }
  const rightsOf = (body: object): unknown =>
    demandOfTransaction({ comparisons: [], success: [], failure: [], ...body }).needs

  test.each([
    [put('k', ''), ['write']],
    [rewrite('k', ''), ['write']],
    [remove('k'), ['write']],
    [touch('k', 1), ['write']],
    [read('k'), ['read']],
    [add('k', 1), ['read', 'write']],
  ])('with step %# needs its rights in either branch', (op, rights) => {
    const needs = rights.map((right) => ({ right, ...key }))
    expect([rightsOf({ success: [op] }), rightsOf({ failure: [op] })]).toEqual([needs, needs])
  })

  test('needs to read the same keys with and without their lifetimes', () => {
    const needsOf = (query: Parameters<typeof encodeQuery>[0]): unknown => {
      const request = { kind: 'query', payload: encodeQuery(query) } as KvRequest
      const { needs, ofHosts } = demandOf(request)
      return ofHosts ?? needs
    }
    const range = { ...EVERYTHING, start: bytes('k'), end: bytes('k\0') }
    const needs = [{ right: 'read', ...key }]
    expect(needsOf({ type: 'lasting-get', keys: [bytes('k')] })).toEqual(needs)
    expect(needsOf({ type: 'lasting', ...range })).toEqual(needs)
    const ofHosts = [{ type: 'sent', ...range }, { type: 'info' }, { type: 'middle' }] as const
    expect(ofHosts.map(needsOf)).toEqual([true, true, true])
  })

  test.each([
    { type: 'tick' },
    { type: 'fence', next: 2 },
    { type: 'forget', handover: 1, max: 1 },
  ] as const)('with the command $type is for hosts alone', (command) => {
    const payload = encodeCommand({ ...command, shard: 0, epoch: 1, timeMs: 0 })
    expect(demandOf({ kind: 'command', timeoutMs: 1, payload }).ofHosts).toBe(true)
  })

  test.each<readonly [AdminRequest, string, string | undefined]>([
    [{ op: 'where' }, 'ada', undefined],
    [{ op: 'features' }, 'ada', undefined],
    [{ op: 'placement' }, 'ada', undefined],
    [{ op: 'outcome', operation: 'o' }, 'root', undefined],
    [{ op: 'user-list' }, 'root', undefined],
    [{ op: 'captured', shard: 3, capture: 1, range: { start: '' } }, 'root', undefined],
    [{ op: 'capture', shard: 3, cut: 1 }, 'root', 'capture 3'],
    [{ op: 'compare', shard: 3, restore: false }, 'root', 'compare 3'],
    [{ op: 'set-replicas', replicas: 5, operation: 'o' }, 'root', 'placement-replicas 5'],
    [
      { op: 'set-consensus', algorithm: 'paxos', operation: 'o' },
      'root',
      'placement-consensus paxos',
    ],
    [{ op: 'set-address', host: 'd', address: 'ws://d:7001' }, 'root', 'placement-address d'],
    [{ op: 'transfer', shard: 3, to: 'b' }, 'root', 'transfer 3'],
    [{ op: 'change', command: { type: 'merge', shard: 3, epoch: 1 } }, 'root', 'placement-merge 3'],
    [
      { op: 'user-change', change: { type: 'remove-token', token: 't' }, operation: 'o' },
      'root',
      'user-remove-token t',
    ],
    ...[
      { op: 'group', shard: 3 },
      { op: 'asked', shard: 3 },
      { op: 'membership', shard: 3, voters: [], learners: [], version: 1 },
      { op: 'fence', shard: 3, epoch: 2 },
      { op: 'prepare', shard: 3 },
      { op: 'prepare-map' },
      { op: 'progress', shard: 0, appliedIndex: 0, isVoter: true },
      { op: 'failed' },
      { op: 'leave-objections', host: 'b' },
      { op: 'mark', shard: 3 },
      { op: 'digest', shard: 3, revision: 1 },
      { op: 'refill', shard: 3 },
      { op: 'user-records' },
      { op: 'users-seen', version: 1 },
      { op: 'session-opened', shard: 3, session: 1, user: 'ada' },
      { op: 'session-owner', shard: 3, session: 1 },
      { op: 'session-owners' },
    ].map((request) => [request as AdminRequest, 'no user', undefined] as const),
  ])('%j is open to %s', (request, least, noted) => {
    install()
    const demand = demandOf(adminRequest(request))
    const allowed = ['ada', 'root'].find((user) => access.check(as(user), demand) === undefined)
    expect(allowed ?? 'no user').toBe(least)
    lines = []
    access.note(as('root'), demand)
    const shown = lines.map(({ operation, subject }) => [operation, subject].join(' '))
    expect(shown).toEqual(noted === undefined ? [] : [noted])
  })
})

describe('the audit log', () => {
  const ada = { user: 'ada', address: 'here' }

  test('names the right and the keys that were missing or given, and failed sign-ins', () => {
    install()
    access.refusal(ada, 'get', [keyNeed('read', bytes('a')), keyNeed('write', bytes('a'))])
    access.refusal(ada, 'scan', [prefixNeed('read', bytes('b'))])
    access.signInFailed(ada)
    for (const type of ['grant', 'revoke'] as const) {
      const change = { type, name: 'eve', prefix: '62', rights: ['read'] } as const
      access.note(ada, demandOfAdmin({ op: 'user-change', change, operation: 'o' }))
    }
    const [refused, allowed] = [
      { audit: 'refused', ...ada },
      { audit: 'allowed', ...ada, subject: 'eve', right: 'read', key: '"b"', to: '"c"' },
    ]
    expect(lines).toEqual([
      { ...refused, operation: 'get', right: 'write', key: '"a"' },
      { ...refused, operation: 'scan', right: 'read', key: '"b"', to: '"c"' },
      { ...refused, operation: 'sign-in' },
      { ...allowed, operation: 'user-grant' },
      { ...allowed, operation: 'user-revoke' },
    ])
  })

  test('has ten different refusals of a second, and then how many it has left out', () => {
    install()
    const refuse = (user: number): void => access.signInFailed({ user: `${user}`, address: '' })
    for (let user = 0; user < 12; user++) for (const same of [user, 0]) refuse(same)
    clock.advance(999)
    refuse(12)
    expect(lines.map(({ user }) => user).join('')).toBe('0123456789')
    // What was allowed is never left out.
    for (let times = 0; times < 12; times++) access.allowed(ada, 'host-join', 'd')
    expect(lines.splice(0)).toHaveLength(22)
    clock.advance(1)
    refuse(0)
    refuse(1)
    expect(lines.map(({ notShown }) => notShown)).toEqual([3, undefined])
  })
})

describe('the store of a caller', () => {
  /** Its writes fail with this code once they are aborted. */
  function storeOf(caller: KvCaller, code: 'ABORTED' | 'OUTCOME_UNKNOWN'): KvUserStore {
    const router = {
      routes: {},
      clock: { now: () => 0 },
      shardOf: () => 0,
      admin: async () => encodeUtf8('{"ok":true}'),
      transact: (...[, , { signal }]: [0, 0, { signal: AbortSignal }]) =>
        new Promise((_, reject) => {
          signal.addEventListener('abort', () => reject(new QuorateError(code, 'aborted')))
        }),
    }
    const admin = { mapRoute: async () => ({}), operation: () => 'o' }
    const context = { access, store: { router, commandBytesMax: 1_000 }, admin }
    return storeFor(context as unknown as UserStoreContext, caller)
  }

  test.each([
    ['ABORTED', 'UNAUTHORIZED'],
    ['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN'],
  ] as const)('turns %s of a write that the first users end into %s', async (code, shown) => {
    access.confirm(0, 0)
    const refused = tracked(storeOf(as('ada'), code).put('k', 'v'))
    const allowed = tracked(storeOf(as('root'), code).put('k', 'v'))
    await turn()
    install()
    await turn()
    expect([refused.error, allowed.isDone]).toMatchObject([{ code: shown }, false])
  })

  test('writes a change of the cluster to the audit log', async () => {
    install()
    await storeOf(as('root'), 'ABORTED').admin.drain('d')
    expect(lines).toMatchObject([{ audit: 'allowed', user: 'root', subject: 'd draining' }])
  })
})

describe('another host', () => {
  const GET = { kind: 'query' } as KvRequest
  let asked: AdminRequest[]
  let reply: KvReply
  let guard: HostGuard
  let listeners: number
  const answer = (wasOn: boolean): KvReply => okReply(1, encodeUtf8(JSON.stringify({ wasOn })))
  beforeEach(() => {
    ;[asked, reply, listeners] = [[], answer(true), 0]
    const ask = async (_: string, request: KvRequest): Promise<KvReply> => {
      if (request.kind === 'admin') asked.push(decodeAdmin(request.payload))
      return reply
    }
    guard = new HostGuard({
      access,
      host: { on: () => (listeners++, () => void listeners--) },
      ask,
    })
    install(4)
  })

  test.each<readonly [KvRequest, string]>([
    [adminRequest({ op: 'features' }), 'open'],
    [adminRequest({ op: 'where' }), 'open'],
    [adminRequest({ op: 'placement' }), 'open'],
    [adminRequest({ op: 'user-records' }), 'open'],
    [adminRequest({ op: 'users-seen', version: 1 }), 'open'],
    [adminRequest({ op: 'group', shard: 0 }), 'answered'],
    [adminRequest({ op: 'capture', shard: 0, cut: 1 }), 'repeated'],
    [adminRequest({ op: 'user-list' }), 'repeated'],
    [{ kind: 'command' } as KvRequest, 'repeated'],
    [{ kind: 'watch' } as KvRequest, 'repeated'],
  ])('that is not known to check its clients sends request %#', async (request, expected) => {
    const isOpen = guard.isOpen('b', request)
    const afterwards = (await guard.refusal('b')) === undefined ? 'answered' : 'repeated'
    expect(isOpen ? 'open' : afterwards).toBe(expected)
  })

  test('is asked once for concurrent requests, and again after the users were removed', async () => {
    reply = answer(false)
    const refusals = await Promise.all([guard.refusal('b'), guard.refusal('b')])
    expect(refusals).toMatchObject([{ code: 'UNAVAILABLE' }, { code: 'UNAVAILABLE' }])
    expect(asked).toEqual([{ op: 'users-seen', version: 4 }])
    expect([guard.isOpen('b', GET), guard.isOpen('c', GET)]).toEqual([true, false])
    access.turnOff()
    install(6)
    expect(guard.isOpen('b', GET)).toBe(false)
    guard.close()
    expect(listeners).toBe(0)
  })

  test('gets no answer while it is silent, and may try again', async () => {
    reply = errorReply(1, new QuorateError('TIMEOUT', 'no answer'))
    expect(await guard.refusal('b')).toMatchObject({ code: 'UNAVAILABLE' })
    expect(guard.isOpen('b', GET)).toBe(false)
  })
})

describe('the owners of sessions', () => {
  let there: string[]
  let asked: string[]
  let owners: SessionOwners
  beforeEach(() => {
    ;[there, asked] = [['b', 'c'], []]
    const ask = async (host: string, request: KvRequest): Promise<KvReply> => {
      const { op } = decodeAdmin((request as { payload: Uint8Array }).payload)
      asked.push(`${host} ${op}`)
      if (host === 'c') return errorReply(1, new QuorateError('MALFORMED', 'an earlier release'))
      return okReply(1, encodeUtf8(op === 'session-owners' ? '[]' : 'null'))
    }
    owners = new SessionOwners({ others: () => ['b'], all: () => there, ask })
  })

  test('are announced to the hosts of the shard, and the first one stays', async () => {
    await owners.announce(0, 7, 'ada')
    owners.add(0, 7, 'eve')
    expect([owners.of(0, 7), owners.of(1, 7), asked]).toEqual([
      'ada',
      undefined,
      ['b session-opened'],
    ])
    expect(await owners.find(1, 7)).toBeUndefined()
  })

  test('are as many as a shard has sessions, and the last 10,000 are passed on', () => {
    for (const shard of [0, 1, 2]) {
      for (let session = 0; session <= kvLimits.sessionsMax; session++)
        owners.add(shard, session, 'ada')
    }
    const known = owners.known()
    expect([known.length, known.at(-1)]).toEqual([10_000, [2, kvLimits.sessionsMax, 'ada']])
    expect([owners.of(0, 0), owners.of(0, 1)]).toEqual([undefined, 'ada'])
  })

  test('are asked of a host once, and again when it returns', async () => {
    for (there of [['b', 'c'], ['b', 'c'], ['c'], ['b', 'c']]) {
      owners.learn()
      await turn()
    }
    expect(asked).toEqual(['b session-owners', 'c session-owners', 'b session-owners'])
  })
})
