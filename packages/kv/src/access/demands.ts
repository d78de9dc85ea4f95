// The permissions that each operation requires. Every interface uses these tables, both for remote
// clients and for calls that a host makes on behalf of a user. They are records over all operation
// types, so a new operation does not compile until its permissions are decided.
import { ByteReader } from '@quorate/core'
import type { AdminRequest } from '../protocol/admin.ts'
import { decodeAdmin } from '../protocol/admin.ts'
import { decodeCommand } from '../machine/command.ts'
import type { KvCommand, Op, TransactionBody } from '../machine/command.ts'
import { decodeQuery } from '../machine/query.ts'
import type { KvQuery } from '../machine/query.ts'
import { decodeMergedQuery, isMerged } from '../protocol/merged-page.ts'
import type { KvRequest } from '../protocol/wire.ts'
import { keyNeed, prefixNeed, rangeNeed } from '../users/rights.ts'
import type { KvNeed, KvRight } from '../users/rights.ts'
import { rawKeyBytes } from '../key.ts'
import { keyOfHex } from '../machine/key-range.ts'
import type { KvUserChange } from '../users/users.ts'

/** What an operation needs of the user that asks for it. */
export interface Demand {
  /** What the audit log calls it. */
  readonly operation: string
  /** The required permissions. If empty, only the flags below restrict the operation. */
  readonly needs: readonly KvNeed[]
  /** Whether it uses a shard's log, which a user without any permission must not be able to fill. */
  readonly isLogged?: boolean | undefined
  /** Whether it shows only the state of hosts and shards, so that the last known users suffice. */
  readonly isDiagnosis?: boolean | undefined
  /** Whether the user must be allowed to write some key. */
  readonly ofWriters?: boolean | undefined
  /** Whether only hosts do it among themselves. */
  readonly ofHosts?: boolean | undefined
  /** Whether the audit log records it even when it is allowed, as for changes of hosts or users. */
  readonly isNoted?: boolean | undefined
  /** Whether it is a change of the placement, whose answer says whether it was made. */
  readonly isChange?: boolean | undefined
  /** What it changes, for the audit log. */
  readonly subject?: string | undefined
  /** The permissions that it grants or revokes, for the audit log. */
  readonly rights?: readonly KvRight[] | undefined
  /** The user that may do it without the rights, once it has signed in with its password. */
  readonly self?: string | undefined
  /** The session that a command belongs to or, without a number, opens. */
  readonly session?: { readonly shard: number; readonly id: number | undefined } | undefined
}

const NO_BYTES = new Uint8Array(0)
const ALL: readonly KvNeed[] = [rangeNeed('admin', NO_BYTES, NO_BYTES)]

/** An increment also needs `read`, because its result reveals the stored value. */
const OP_PERMISSIONS: Readonly<Record<Op['type'], readonly KvRight[]>> = {
  put: ['write'],
  delete: ['write'],
  get: ['read'],
  increment: ['read', 'write'],
  rewrite: ['write'],
  touch: ['write'],
}

/** What each query reads, or who alone may send it. */
export const QUESTIONS: Readonly<
  Record<KvQuery['type'], 'keys' | 'range' | 'reads' | 'footprint' | 'admin' | 'hosts'>
> = {
  get: 'keys',
  'lasting-get': 'keys',
  range: 'range',
  lasting: 'range',
  info: 'hosts',
  sent: 'hosts',
  middle: 'hosts',
  outcome: 'hosts',
  reserve: 'footprint',
  prepared: 'admin',
  validate: 'reads',
  cut: 'admin',
}

/** What commands of a shard are: those of clients, and the steps by which hosts move keys. */
export const COMMANDS: Readonly<Record<KvCommand['type'], 'session' | 'steps' | 'hosts'>> = {
  open: 'session',
  transaction: 'steps',
  tick: 'hosts',
  fence: 'hosts',
  yield: 'hosts',
  receive: 'hosts',
  install: 'hosts',
  own: 'hosts',
  forget: 'hosts',
  keep: 'hosts',
}

/** Which administrative requests any user may make, which an admin, and which only hosts. */
export const ADMINISTRATION: Readonly<
  Record<
    AdminRequest['op'],
    'user' | 'keys' | 'scope' | 'writer' | 'admin' | 'hosts' | 'change-of-users'
  >
> = {
  where: 'user',
  placement: 'user',
  weights: 'user',
  features: 'user',
  change: 'admin',
  outcome: 'admin',
  'set-replicas': 'admin',
  'set-consensus': 'admin',
  reshard: 'admin',
  'set-address': 'admin',
  transfer: 'admin',
  capture: 'admin',
  captured: 'admin',
  compare: 'admin',
  inventory: 'user',
  'host-inventory': 'hosts',
  'backup-end': 'admin',
  'section-open': 'admin',
  'section-step': 'admin',
  'section-close': 'admin',
  'section-cut': 'admin',
  'section-hold': 'admin',
  'raise-revision': 'admin',
  'raise-revision-once': 'writer',
  'end-sessions': 'admin',
  'restore-check': 'keys',
  'restore-state': 'scope',
  'restore-settle': 'writer',
  'restore-origin': 'admin',
  'restore-end': 'user',
  'user-export': 'admin',
  'user-restore': 'admin',
  verify: 'admin',
  forget: 'admin',
  'report-progress': 'admin',
  'user-list': 'admin',
  'user-change': 'change-of-users',
  group: 'hosts',
  asked: 'hosts',
  'range-feed': 'hosts',
  membership: 'hosts',
  fence: 'hosts',
  prepare: 'hosts',
  'prepare-map': 'hosts',
  progress: 'hosts',
  failed: 'hosts',
  'set-zone': 'hosts',
  'consensus-check': 'hosts',
  'reshard-check': 'hosts',
  'set-change': 'hosts',
  'set-report': 'hosts',
  'kind-verify': 'hosts',
  'kind-status': 'hosts',
  'kind-objections': 'hosts',
  'leave-objections': 'hosts',
  mark: 'hosts',
  digest: 'hosts',
  refill: 'hosts',
  'user-records': 'hosts',
  'users-seen': 'hosts',
  'session-opened': 'hosts',
  'session-owner': 'hosts',
  'session-owners': 'hosts',
}

/**
 * Who may change users besides an admin of all keys: with `prefix`, an admin of the affected
 * prefix; with `self`, the affected user.
 */
const USER_CHANGES: Readonly<Record<KvUserChange['type'], 'admin' | 'prefix' | 'self'>> = {
  add: 'admin',
  remove: 'admin',
  password: 'self',
  grant: 'prefix',
  revoke: 'prefix',
  'add-token': 'self',
  'remove-token': 'admin',
  'turn-off': 'admin',
}

/**
 * What a request of a client needs.
 *
 * @throws QuorateError `MALFORMED` where it cannot be read
 */
export function demandOf(request: KvRequest): Demand {
  switch (request.kind) {
    case 'command':
      return demandOfCommand(decodeCommand(request.payload))
    case 'query':
      if (isMerged(request.payload)) return demandOfQuery(decodeMergedQuery(request.payload).query)
      return demandOfQuery(decodeQuery(request.payload))
    case 'watch':
      return demandOfWatch(request.prefix)
    // The serving host checks each subscription.
    case 'stream':
      return { operation: 'watch', needs: [] }
    case 'admin':
      return demandOfAdmin(decodeAdmin(request.payload))
    // Every user may see hosts, shards and range boundaries, because clients route by them.
    case 'map':
    case 'report':
    case 'status':
      return { operation: request.kind, needs: [], isDiagnosis: true }
    // The shards that a host leads are part of its report, so a policy sees no new operation.
    case 'leads':
      return demandOf({ ...request, kind: 'report' })
    case 'barrier':
      return { operation: request.kind, needs: [] }
  }
}

function demandOfCommand(command: KvCommand): Demand {
  const { shard, type } = command
  switch (COMMANDS[type]) {
    case 'session':
      return { operation: type, needs: [], isLogged: true, session: { shard, id: undefined } }
    case 'hosts':
      return { operation: type, needs: [], ofHosts: true }
    case 'steps': {
      const { session: id, ...body } = command as KvCommand & { readonly type: 'transaction' }
      return { ...demandOfTransaction(body), session: { shard, id } }
    }
  }
}

/**
 * The permissions for a transaction. Both branches count, because the check precedes the choice of
 * a branch. A condition needs `read`, because its outcome reveals something about the key.
 */
export function demandOfTransaction(body: TransactionBody): Demand {
  const { comparisons, success, failure, ranges = [], phase } = body
  if (phase?.type === 'recover' || phase?.type === 'forget')
    return { operation: phase.type, needs: [], ofHosts: true }
  const needs = comparisons.map(({ key }) => keyNeed('read', key))
  for (const { type, key } of [...success, ...failure]) {
    for (const right of OP_PERMISSIONS[type]) needs.push(keyNeed(right, key))
  }
  for (const { start, end } of ranges) needs.push(rangeNeed('read', start, end))
  return { operation: 'transaction', needs, isLogged: true }
}

/** The permissions for a query. Any type that is not handled here is reserved for hosts. */
export function demandOfQuery(query: KvQuery): Demand {
  if (QUESTIONS[query.type] === 'admin') return { operation: query.type, needs: ALL }
  if ('footprint' in query) {
    const { keys, ranges } = query.footprint
    const needs = [...keys].map(([key, isWritten]) =>
      keyNeed(isWritten ? 'write' : 'read', rawKeyBytes(key)),
    )
    for (const [range] of ranges) needs.push({ right: 'read', ...range })
    return { operation: query.type, needs, isLogged: true }
  }
  if (query.type === 'validate') {
    const needs = query.keys.map((key) => keyNeed('read', key))
    for (const { start, end } of query.ranges) needs.push(rangeNeed('read', start, end))
    return { operation: query.type, needs }
  }
  if ('keys' in query) {
    return { operation: 'get', needs: query.keys.map((key) => keyNeed('read', key)) }
  }
  if (QUESTIONS[query.type] === 'range' && 'start' in query) {
    return { operation: 'scan', needs: [rangeNeed('read', query.start, query.end)] }
  }
  return { operation: query.type, needs: [], ofHosts: true }
}

/** What a watch of a prefix, or of the key that it is, needs. */
export function demandOfWatch(prefix: Uint8Array): Demand {
  return { operation: 'watch', needs: [prefixNeed('read', prefix)] }
}

/** What an administrative request needs. */
export function demandOfAdmin(request: AdminRequest): Demand {
  const { op } = request
  switch (ADMINISTRATION[op]) {
    case 'user':
      return { operation: op, needs: [] }
    case 'keys': {
      const keys = new ByteReader((request as AdminRequest & { op: 'restore-check' }).data)
      const needs: KvNeed[] = []
      while (keys.remaining > 0) needs.push(keyNeed('write', keys.bytes()))
      return { operation: op, needs }
    }
    case 'scope': {
      // A restore closes and opens only what its user may write.
      const { change } = request as AdminRequest & { op: 'restore-state' }
      if (change === undefined) return { operation: op, needs: [] }
      const needs = [change.from.restore, change.to.restore].flatMap((scope) => {
        if (scope?.sections.join() !== 'keys') return scope ? ALL : []
        return prefixNeed('write', rawKeyBytes(scope.prefix ?? ''))
      })
      const subject = change.to.restore?.stage ?? 'open'
      return { operation: op, needs: needs.length > 0 ? needs : ALL, isNoted: true, subject }
    }
    case 'writer':
      return { operation: op, needs: [], ofWriters: true, isNoted: true }
    case 'hosts':
      return { operation: op, needs: [], ofHosts: true }
    case 'admin': {
      if (op === 'set-replicas') {
        const subject = String(request.replicas)
        return {
          operation: 'placement-replicas',
          needs: ALL,
          isNoted: true,
          subject,
          isChange: true,
        }
      }
      if (op === 'set-consensus') {
        const subject = request.algorithm
        return {
          operation: 'placement-consensus',
          needs: ALL,
          isNoted: true,
          subject,
          isChange: true,
        }
      }
      if (op === 'reshard') {
        const subject = `${request.store ?? 'keys'} ${request.shards}`
        return {
          operation: 'placement-reshard',
          needs: ALL,
          isNoted: true,
          subject,
          isChange: true,
        }
      }
      if (op === 'set-address')
        return { operation: 'placement-address', needs: ALL, isNoted: true, subject: request.host }
      if (op === 'verify' || op === 'forget')
        return { operation: op, needs: ALL, isNoted: true, subject: request.name }
      if (op === 'section-open') {
        return {
          operation: `section-${request.mode}`,
          needs: ALL,
          isNoted: true,
          subject: request.section,
        }
      }
      const isNoted = [
        'user-export',
        'user-restore',
        'raise-revision',
        'change',
        'transfer',
        'capture',
        'compare',
      ].includes(op)
      const subject =
        op === 'change' ? subjectOf(request.command) : 'shard' in request ? `${request.shard}` : ''
      const operation = op === 'change' ? `placement-${request.command.type}` : op
      return { operation, needs: ALL, isNoted, subject, isChange: op === 'change' }
    }
    case 'change-of-users':
      return demandOfUserChange((request as AdminRequest & { op: 'user-change' }).change)
  }
}

function demandOfUserChange(change: KvUserChange): Demand {
  const { type } = change
  const subject = 'name' in change ? change.name : 'token' in change ? change.token : ''
  const base = { operation: `user-${type}`, isNoted: true, subject }
  if ('prefix' in change && USER_CHANGES[type] === 'prefix') {
    const prefix = rawKeyBytes(keyOfHex(change.prefix))
    return { ...base, needs: [prefixNeed('admin', prefix)], rights: change.rights }
  }
  const self = USER_CHANGES[type] === 'self' ? subject : undefined
  return { ...base, needs: ALL, self }
}

/** The host or shard that a change of the placement is about. */
function subjectOf(command: object): string {
  const { id, state, shard } = command as Readonly<Record<string, unknown>>
  const isPlain = (part: unknown): part is string | number =>
    typeof part === 'string' || typeof part === 'number'
  return [id, state, shard].filter(isPlain).join(' ')
}
