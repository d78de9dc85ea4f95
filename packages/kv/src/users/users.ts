// The users of a store as replicated records, and what each change makes of them. The leader of the map works a
// change out; replicas only put the new records in place, so that the rules can change with a release.
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { rawKeyBytes, shownKey } from '../key.ts'
import { keyOfHex } from '../machine/key-range.ts'
import { RIGHTS, overlappingGrants } from './rights.ts'
import type { KvGrant, KvRight } from './rights.ts'

/** A password or token as it is stored. */
export interface KvSecret {
  /** Id of the credential, which changes with each password: 1 to 64 characters of `A-Z a-z 0-9 _ -`. */
  readonly id: string
  /** Hash of the secret, in the format of the server that verifies it; at most 1,024 bytes. */
  readonly hash: string
}

/** A token as it is stored. */
export interface KvToken extends KvSecret {
  /** Creation time, in milliseconds since 1970. */
  readonly createdMs: number
  /** Expiry time, in milliseconds since 1970. */
  readonly expiresMs: number
}

/** What is stored of a user. */
export interface UserRecord {
  readonly grants: readonly KvGrant[]
  readonly password?: KvSecret | undefined
  readonly tokens: readonly KvToken[]
}

/** The users of a store, by name. */
export type UserTable = ReadonlyMap<string, UserRecord>

/** New records by name; `null`: the user goes. */
export type UserRecords = readonly (readonly [name: string, record: UserRecord | null])[]

/** A user's name and record. */
export type NamedUser = readonly [name: string, record: UserRecord]

/** A change of users and their permissions. */
export type KvUserChange<Prefix = string> =
  /** Adds a user. The first user enables authentication, and must be an admin with a password. */
  | {
      readonly type: 'add'
      readonly name: string
      readonly password?: KvSecret | undefined
      /** Grants the `admin` permission for all keys. */
      readonly admin?: boolean | undefined
      /** Fails with `CONFLICT` if the store has, or has ever had, a user. */
      readonly ifFirst?: boolean | undefined
    }
  | { readonly type: 'remove'; readonly name: string }
  | { readonly type: 'password'; readonly name: string; readonly password: KvSecret }
  | {
      readonly type: 'grant' | 'revoke'
      readonly name: string
      /** Key prefix in hexadecimal; empty for all keys. `changeUsers` also takes a tuple. */
      readonly prefix: Prefix
      readonly rights: readonly KvRight[]
    }
  | { readonly type: 'add-token'; readonly name: string; readonly token: KvToken }
  | { readonly type: 'remove-token'; readonly token: string }
  /** Removes all users, which gives every client every permission again. */
  | { readonly type: 'turn-off' }

const userLimits = {
  users: 10_000,
  grants: 64,
  tokens: 64,
  prefixBytes: 1_024,
  /** All records together, as JSON. */
  bytes: 4_194_304,
} as const

const NAME = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$/
const ID = /^[A-Za-z0-9_-]{1,64}$/
const HASH_BYTES_MAX = 1_024
const ALL: KvGrant = { prefix: '', rights: ['admin'] }

/** Whether something is a change that can be read. */
export function isUserChange(value: unknown): value is KvUserChange {
  if (typeof value !== 'object' || value === null) return false
  const { type, name, password, admin, prefix, rights, token } = value as Readonly<
    Record<string, unknown>
  >
  if (type === 'turn-off') return true
  if (type === 'remove-token') return typeof token === 'string' && ID.test(token)
  if (typeof name !== 'string' || !NAME.test(name)) return false
  switch (type) {
    case 'add':
      return (
        (password === undefined || isSecret(password)) &&
        (admin === undefined || typeof admin === 'boolean')
      )
    case 'remove':
      return true
    case 'password':
      return isSecret(password)
    case 'grant':
    case 'revoke':
      return (
        typeof prefix === 'string' &&
        /^([0-9a-f]{2})*$/.test(prefix) &&
        Array.isArray(rights) &&
        rights.length > 0 &&
        rights.every((right) => RIGHTS.includes(right as KvRight))
      )
    case 'add-token':
      return isSecret(token) && areTimes(token as Partial<KvToken>)
    default:
      return false
  }
}

/** Whether a value from a backup is a valid user. */
export function isNamedUser(value: unknown): value is NamedUser {
  if (!Array.isArray(value) || value.length !== 2) return false
  const [name, record] = value as unknown[]
  const { grants, password, tokens } = (record ?? {}) as Readonly<Record<string, unknown>>
  return (
    isUserChange({ type: 'add', name, password }) &&
    Array.isArray(grants) &&
    grants.every((grant: object) => isUserChange({ ...grant, type: 'grant', name })) &&
    Array.isArray(tokens) &&
    tokens.every((token: unknown) => isUserChange({ type: 'add-token', name, token }))
  )
}

function isSecret(value: unknown): value is KvSecret {
  if (typeof value !== 'object' || value === null) return false
  const { id, hash } = value as Partial<Record<keyof KvSecret, unknown>>
  const fits = typeof hash === 'string' && hash.length > 0 && hash.length <= HASH_BYTES_MAX
  return typeof id === 'string' && ID.test(id) && fits
}

function areTimes({ createdMs, expiresMs }: Partial<KvToken>): boolean {
  return Number.isSafeInteger(createdMs) && Number.isSafeInteger(expiresMs)
}

/**
 * Validates a user name.
 *
 * @throws `INVALID_ARGUMENT` unless the name has 1 to 64 characters of `A-Z a-z 0-9 . _ @ -`, and
 * begins with a letter or digit.
 */
export function checkUserName(name: string): void {
  if (NAME.test(name)) return
  const message = `a user is named by 1 to 64 of A-Z, a-z, 0-9, ".", "_", "@" and "-", and begins with a letter or digit; got ${JSON.stringify(name.slice(0, 80))}`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

/**
 * Throws unless hosts can read a change.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function checkUserChange(change: unknown): void {
  if (isUserChange(change)) return
  const { name } = (change ?? {}) as { readonly name?: unknown }
  if (typeof name === 'string') checkUserName(name)
  const message =
    'a change of users needs the fields of its type: a prefix in hexadecimal digits, at least one of the rights read, write and admin, and an id and a hash for a password or token'
  throw new QuorateError('INVALID_ARGUMENT', message)
}

/**
 * The records that a change replaces.
 *
 * @param nowMs - a new token replaces those of its user that have expired by then
 * @throws QuorateError `CONFLICT` where it does not apply, or would leave no admin who can sign in;
 * `LIMIT_EXCEEDED`
 */
export function changeUsers(users: UserTable, change: KvUserChange, nowMs = 0): UserRecords {
  if (users.size === 0) checkFirst(change)
  const records = recordsAfter(users, change, nowMs)
  const after = new Map(users)
  for (const [name, record] of records) {
    if (record === null) after.delete(name)
    else after.set(name, record)
  }
  if (change.type !== 'turn-off' && ![...after.values()].some(isKeeper)) {
    throw conflict(
      'the cluster needs a user with a password and the right admin for all keys: add another one first',
    )
  }
  checkSize(after)
  return records
}

/**
 * The records that a restore writes. Existing users are replaced only with `overwrite`.
 *
 * @throws QuorateError `CONFLICT` if the last admin would be lost; `LIMIT_EXCEEDED`
 */
export function restoreUsers(
  users: UserTable,
  restored: readonly NamedUser[],
  overwrite: boolean,
): UserRecords {
  const records = restored.filter(([name]) => overwrite || !users.has(name))
  const after = new Map([...users, ...records])
  if ([...users.values()].some(isKeeper) && ![...after.values()].some(isKeeper)) {
    throw conflict(
      'the restore would leave no admin with a password: add an admin with another name first',
    )
  }
  checkSize(after)
  return records
}

/** Whether a user can always change everything. */
export function isKeeper({ grants, password }: UserRecord): boolean {
  return password !== undefined && grants.some(isAll)
}

function isAll({ prefix, rights }: KvGrant): boolean {
  return prefix === '' && rights.includes('admin')
}

function checkFirst(change: KvUserChange): void {
  if (change.type === 'add' && change.admin === true && change.password !== undefined) return
  throw conflict(
    'the cluster has no users: the first one has to be an admin with a password, and from then on every client has to sign in',
  )
}

function recordsAfter(users: UserTable, change: KvUserChange, nowMs: number): UserRecords {
  if (change.type === 'turn-off') return [...users.keys()].map((name) => [name, null])
  if (change.type === 'remove-token') {
    const found = [...users].find(([, { tokens }]) => tokens.some(({ id }) => id === change.token))
    if (found === undefined) throw conflict(`there is no token ${change.token}`)
    const [name, record] = found
    const tokens = record.tokens.filter(({ id }) => id !== change.token)
    return [[name, { ...record, tokens }]]
  }
  const { name } = change
  const record = users.get(name)
  if (change.type === 'add') {
    if (record !== undefined) throw conflict(`there is a user ${name} already`)
    const { password, admin } = change
    const grants = admin === true ? [ALL] : []
    return [[name, { grants, ...(password && { password: secretOf(password) }), tokens: [] }]]
  }
  if (record === undefined) throw conflict(`there is no user ${name}`)
  switch (change.type) {
    case 'remove':
      return [[name, null]]
    case 'password':
      return [[name, { ...record, password: secretOf(change.password) }]]
    case 'grant':
    case 'revoke':
      return [[name, { ...record, grants: grantsAfter(record.grants, change) }]]
    case 'add-token': {
      const valid = record.tokens.filter(({ expiresMs }) => expiresMs > nowMs)
      return [[name, { ...record, tokens: [...valid, tokenOf(users, change.token)] }]]
    }
  }
}

/** Only the known fields: the rest of what a client sends is not stored. */
function secretOf({ id, hash }: KvSecret): KvSecret {
  return { id, hash }
}

function tokenOf(users: UserTable, { createdMs, expiresMs, ...secret }: KvToken): KvToken {
  const isThere = [...users.values()].some(({ tokens }) =>
    tokens.some(({ id }) => id === secret.id),
  )
  if (isThere) throw conflict(`there is a token ${secret.id} already`)
  return { ...secretOf(secret), createdMs, expiresMs }
}

function grantsAfter(
  grants: readonly KvGrant[],
  { type, prefix, rights: given }: KvUserChange & { readonly type: 'grant' | 'revoke' },
): readonly KvGrant[] {
  const before = grants.find((grant) => grant.prefix === prefix)?.rights ?? []
  const rights = RIGHTS.filter((right) =>
    type === 'grant'
      ? before.includes(right) || given.includes(right)
      : before.includes(right) && !given.includes(right),
  )
  if (type === 'revoke' && rights.length === before.length) {
    const has = before.length === 0 ? '' : `, but ${before.join(', ')}`
    const allowing = overlappingGrants(grants, { prefix, rights: given }).map(
      (grant) =>
        `${grant.rights.join(' and ')} for ${grant.prefix === '' ? 'all keys' : shownKey(rawKeyBytes(keyOfHex(grant.prefix)))}`,
    )
    const remaining = allowing.length === 0 ? '' : `; access remains through ${allowing.join(', ')}`
    throw conflict(`the user has no such right for exactly this prefix${has}${remaining}`)
  }
  const others = grants.filter((grant) => grant.prefix !== prefix)
  return rights.length === 0 ? others : [...others, { prefix, rights }]
}

function checkSize(users: UserTable): void {
  const { grants, tokens, prefixBytes, bytes } = userLimits
  checkLimit('users', users.size, userLimits.users)
  for (const record of users.values()) {
    checkLimit('prefixes with rights of one user', record.grants.length, grants)
    checkLimit('tokens of one user', record.tokens.length, tokens)
    const longest = Math.max(0, ...record.grants.map(({ prefix }) => prefix.length / 2))
    checkLimit('bytes of a prefix', longest, prefixBytes)
  }
  checkLimit('bytes of all users', encodeUtf8(JSON.stringify([...users])).length, bytes)
}

function checkLimit(what: string, size: number, limit: number): void {
  if (size <= limit) return
  const message = `there are at most ${limit} ${what}, this would be ${size}`
  throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: false, details: { limit, size } })
}

function conflict(message: string): QuorateError {
  return new QuorateError('CONFLICT', message)
}
