// Changes of users as a function: which can be read, what they make of the records, and their limits.
import { thrownBy } from '@quorate/test-support/time/turns'
import { describe, expect, test } from 'vitest'
import { changeUsers, checkUserName, isUserChange } from '../../src/users/users.ts'
import type { KvToken, KvUserChange, UserRecord, UserTable } from '../../src/users/users.ts'
import type { KvGrant } from '../../src/index.ts'

const password = { id: 'p', hash: 'x' }
const token = (id: string, expiresMs = 9_000): KvToken => ({
  id,
  hash: 'h',
  createdMs: 1,
  expiresMs,
})
const root: UserRecord = { grants: [{ prefix: '', rights: ['admin'] }], password, tokens: [] }
const ada: UserRecord = {
  grants: [
    { prefix: '61', rights: ['write'] },
    { prefix: '6162', rights: ['read', 'write'] },
  ],
  password,
  tokens: [token('old', 1_000), token('new', 1_001)],
}
const tableOf = (others: Record<string, UserRecord>): UserTable =>
  new Map(Object.entries({ root, ...others }))
const users = tableOf({ ada })
const right = (type: 'grant' | 'revoke', prefix: string, ...rights: KvGrant['rights']) =>
  ({ type, name: 'ada', prefix, rights }) as const

describe('a change of users', () => {
  const [short, long] = ada.grants

  test.each<readonly [KvUserChange, object | null]>([
    [right('grant', '61', 'read'), { grants: [long, { prefix: '61', rights: ['read', 'write'] }] }],
    [right('grant', '61', 'write'), { grants: [long, short] }],
    [right('revoke', '6162', 'read'), { grants: [short, { prefix: '6162', rights: ['write'] }] }],
    [right('revoke', '61', 'read', 'write'), { grants: [long] }],
    [
      { type: 'password', name: 'ada', password: { id: 'q', hash: 'y', plain: 'z' } as never },
      { password: { id: 'q', hash: 'y' } },
    ],
    [
      { type: 'add-token', name: 'ada', token: { ...token('t'), plain: 'z' } as never },
      { tokens: [token('new', 1_001), token('t')] },
    ],
    [{ type: 'remove-token', token: 'new' }, { tokens: [token('old', 1_000)] }],
    [{ type: 'remove', name: 'ada' }, null],
  ])('%j changes one part of one record', (change, part) => {
    expect(changeUsers(users, change, 1_000)).toEqual([['ada', part && { ...ada, ...part }]])
  })

  test('adds a user without rights unless it is an admin, and removes all at once', () => {
    const added = (more: object): unknown =>
      changeUsers(users, { type: 'add', name: 'eve', ...more })
    expect(added({ admin: false })).toEqual([['eve', { grants: [], tokens: [] }]])
    expect(added({ admin: true, password: { ...password, plain: 'z' } })).toEqual([['eve', root]])
    expect(changeUsers(users, { type: 'turn-off' })).toEqual([
      ['root', null],
      ['ada', null],
    ])
  })

  test.each<KvUserChange>([
    { type: 'add', name: 'ada' },
    { type: 'remove', name: 'eve' },
    { type: 'password', name: 'eve', password },
    { type: 'remove-token', token: 'none' },
    { type: 'add-token', name: 'root', token: token('new') },
    right('revoke', '61', 'read'),
    right('revoke', '6163', 'write'),
    { ...right('revoke', '', 'admin'), name: 'root' },
  ])('%j does not apply', (change) => {
    expect(thrownBy(() => changeUsers(users, change))).toMatchObject({ code: 'CONFLICT' })
  })

  test.each<readonly [UserRecord, string | undefined]>([
    [root, undefined],
    [{ ...root, password: undefined }, 'CONFLICT'],
    [{ ...root, grants: [{ prefix: '61', rights: ['admin'] }] }, 'CONFLICT'],
    [{ ...root, grants: [{ prefix: '', rights: ['read', 'write'] }] }, 'CONFLICT'],
  ])('that leaves only %j ends with %s', (other, code) => {
    const error = thrownBy(() => changeUsers(tableOf({ other }), { type: 'remove', name: 'root' }))
    expect((error as { code: string } | undefined)?.code).toBe(code)
  })

  const many = <T>(count: number, make: (at: number) => T): T[] =>
    Array.from({ length: count }, (_, at) => make(at))
  const grantsOf = (count: number, rest = ''): KvGrant[] =>
    many(count, (at) => ({ prefix: at.toString(16).padStart(4, '0') + rest, rights: ['read'] }))
  const none = { grants: [], tokens: [] }

  test.each<readonly [string, number, (size: number) => readonly [UserTable, KvUserChange]]>([
    [
      'users',
      10_000,
      (size) => [
        tableOf(Object.fromEntries(many(size - 2, (at) => [`u${at}`, none]))),
        { type: 'add', name: 'eve' },
      ],
    ],
    [
      'prefixes',
      64,
      (size) => [
        tableOf({ ada: { ...none, grants: grantsOf(size - 1) } }),
        right('grant', '', 'read'),
      ],
    ],
    [
      'tokens',
      64,
      (size) => [
        tableOf({ ada: { ...none, tokens: many(size - 1, (at) => token(`t${at}`)) } }),
        { type: 'add-token', name: 'ada', token: token('last') },
      ],
    ],
    ['bytes of a prefix', 1_024, (size) => [users, right('grant', '61'.repeat(size), 'read')]],
  ])('has a limit on %s: %d', (_, limit, make) => {
    expect(changeUsers(...make(limit))).toHaveLength(1)
    expect(thrownBy(() => changeUsers(...make(limit + 1)))).toMatchObject({
      code: 'LIMIT_EXCEEDED',
      retryable: false,
      details: { limit, size: limit + 1 },
    })
  })

  test('has a limit on the bytes of all users', () => {
    const large = { ...none, grants: grantsOf(64, '61'.repeat(1_022)) }
    const add = (count: number): unknown => {
      const table = tableOf(Object.fromEntries(many(count, (at) => [`u${at}`, large])))
      return thrownBy(() => changeUsers(table, { type: 'add', name: 'eve' }))
    }
    expect([add(31), add(32)]).toMatchObject([undefined, { details: { limit: 4_194_304 } }])
  })
})

describe('what a client sends', () => {
  const name = 'ada'

  test.each([
    ...['a', '0', 'A.b_c@d-e', 'x'.repeat(64)].map((one) => [one, true] as const),
    ...['', '-a', '.a', 'a b', 'a/b', 'ä', 'a\n', 'x'.repeat(65)].map(
      (one) => [one, false] as const,
    ),
  ])('names a user by %j: %s', (one, isValid) => {
    expect(isUserChange({ type: 'remove', name: one })).toBe(isValid)
    const error = thrownBy(() => checkUserName(one)) as { code: string } | undefined
    expect(error?.code).toBe(isValid ? undefined : 'INVALID_ARGUMENT')
  })

  test('is read at its limits', () => {
    const longest = { id: 'i'.repeat(64), hash: 'h'.repeat(1_024) }
    expect(isUserChange({ type: 'password', name, password: longest })).toBe(true)
  })

  test.each([
    ['nothing', null],
    ['an unknown type', { type: 'rename', name }],
    ['text for admin', { type: 'add', name, admin: 'yes' }],
    ['a plain password', { type: 'add', name, password: 'secret' }],
    ['no password', { type: 'password', name }],
    ['an empty hash', { type: 'password', name, password: { id: 'p', hash: '' } }],
    ['a long hash', { type: 'password', name, password: { id: 'p', hash: 'h'.repeat(1_025) } }],
    ['a long id', { type: 'password', name, password: { id: 'i'.repeat(65), hash: 'h' } }],
    ['half a byte', right('grant', '616', 'read')],
    ['capital digits', right('grant', '6A', 'read')],
    ['no right', right('revoke', '61')],
    ['an unknown right', right('grant', '61', 'read', 'own' as never)],
    ['a token without an end', { type: 'add-token', name, token: { ...password, createdMs: 1 } }],
    ['a token without a start', { type: 'add-token', name, token: { ...password, expiresMs: 1 } }],
    ['a token that is no id', { type: 'remove-token', token: 'a b' }],
  ])('is no change with %s', (_, change) => {
    expect(isUserChange(change)).toBe(false)
  })
})
