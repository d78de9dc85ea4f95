// A host's copy of the store's users, and the permission check that every interface uses.
//
// The users are stored in the shard map, but each host checks its own clients (ADR 32). A host that
// is cut off does not learn of changes, and would accept a revoked token forever. Its copy is
// therefore valid only for `RIGHTS_VALID_MS` after a majority of the map has confirmed it. After
// that, and after a restart, requests fail with `UNAVAILABLE`. Only diagnosis, such as `status`,
// continues with the last known users, so that operators can examine a cluster without a quorum.
import { decodeChangeResult } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { Clock, Logger, Unsubscribe } from '@quorate/core'
import { rawKeyBytes, shownKey } from '../key.ts'
import { Audit } from './audit.ts'
import type { KvAuditEvent } from './audit.ts'
import { AccessTime } from './access-time.ts'
import type { Demand } from './demands.ts'
import type { StoredUsers } from '../users/requests.ts'
import { RIGHTS_VALID_MS, missingOf } from '../users/rights.ts'
import type { KvNeed } from '../users/rights.ts'
import type { KvSecret, KvToken, UserRecord, UserTable } from '../users/users.ts'

export { RIGHTS_VALID_MS }

/** The authenticated user of a request. */
export interface KvCaller {
  /** The name of the user. */
  readonly user: string
  /**
   * Id of the password or token that the user signed in with; `undefined` for other methods, such
   * as a certificate.
   */
  readonly credential?: string | undefined
  /** The client's network address, for the audit log. */
  readonly address: string
  /** Whether the caller has direct access to a host, and therefore every permission. */
  readonly isOperator?: boolean | undefined
}

/** A token with its user. */
export interface KvTokenOfUser extends KvToken {
  /** The name of the user. */
  readonly user: string
}

/**
 * This host's view of the users, for servers that authenticate and authorize clients.
 *
 * @example
 * ```ts
 * const caller = { user: 'shop', address: '10.0.0.7' }
 * if (kv.access.has(caller.user)) await kv.forCaller(caller).get('orders/17')
 * ```
 */
export interface KvAccess {
  /** Whether clients have to sign in. */
  readonly isOn: boolean
  /**
   * The last known users, which no majority may have confirmed; `undefined` if there are none. Use them only to sign in for
   * status and metrics. {@link refusal} never relies on them.
   */
  readonly lastKnown?: Pick<KvAccess, 'has' | 'passwordOf' | 'tokenOf'> | undefined
  /** Whether there is a user of this name. */
  has(user: string): boolean
  /** Returns a user's password hash; `undefined` if the user has no password. */
  passwordOf(user: string): KvSecret | undefined
  /**
   * Returns a currently valid token, with its user.
   *
   * @throws `UNAVAILABLE` if this host does not know the users or the time.
   */
  tokenOf(id: string): KvTokenOfUser | undefined
  /**
   * Returns a token that has expired, with its user. Check the client's secret before you report the expiry.
   *
   * An expired token is forgotten when its user gets a new token.
   */
  expiredTokenOf?(id: string): KvTokenOfUser | undefined
  /** Returns the tokens of the last known users, including expired tokens, for monitoring. */
  tokens?(): readonly KvTokenOfUser[]
  /**
   * Checks a caller's permissions, and writes a refusal to the audit log.
   *
   * @returns The error to report, or `undefined` if the operation is allowed or the store has no
   * users.
   */
  refusal(
    caller: KvCaller | undefined,
    operation: string,
    needs: readonly KvNeed[],
  ): QuorateError | undefined
  /** Whether the credential that a caller signed in with is still valid. */
  isValid(caller: KvCaller | undefined): boolean
  /** Writes to the audit log that a user changed the cluster outside the store's API. */
  allowed(caller: KvCaller | undefined, operation: string, subject: string): void
  /** Writes to the audit log that a client could not sign in. */
  signInFailed(event: Pick<KvAuditEvent, 'user' | 'address' | 'subject' | 'reason'>): void
  /** Calls `listener` after users or permissions may have changed, until the returned function is called. */
  onChange(listener: () => void): Unsubscribe
}

/** What access is checked with. */
export interface AccessContext {
  readonly clock: Clock
  readonly logger: Logger
  /** The time that most hosts agree on; 0 until it is known. */
  timeMs(): number
}

/** The access to one store on one host. */
export class Access implements KvAccess {
  /**
   * Whether a quorum has answered this host since its start. It is `doubted` if the host has opened its stored replicas
   * without one: it may have been removed, and the first user may have been created since.
   */
  membership: 'unknown' | 'doubted' | 'confirmed' = 'unknown'
  readonly #time: AccessTime
  readonly #audit: Audit
  readonly #listeners = new Set<() => void>()
  #isOn = false
  #version = 0
  #users: UserTable | undefined
  /** Also set from the disk, while `#users` comes only from a majority. */
  #lastKnown: { readonly stored: StoredUsers; readonly users: UserTable } | undefined
  readonly #tokens = new Map<string, KvTokenOfUser>()

  constructor(context: AccessContext) {
    this.#time = new AccessTime(context)
    this.#audit = new Audit(context.logger, context.clock)
  }

  get isOn(): boolean {
    return this.#isOn
  }

  /** The version of the users that this host has; 0: none. */
  get version(): number {
    return this.#version
  }

  /** The last known users, for this host's disk. */
  get stored(): StoredUsers | undefined {
    return this.#lastKnown?.stored
  }

  get lastKnown(): KvAccess['lastKnown'] {
    const users = this.#lastKnown?.users
    return (
      users && {
        has: (user) => users.has(user),
        passwordOf: (user) => users.get(user)?.password,
        tokenOf: (id) => this.#liveToken(id),
      }
    )
  }

  /** Sets the last known users, which permit only diagnosis. */
  recall(stored: StoredUsers): void {
    this.#lastKnown = { stored, users: new Map(stored.users) }
    this.#tokens.clear()
    for (const [user, { tokens }] of stored.users) {
      for (const token of tokens) this.#tokens.set(token.id, { ...token, user })
    }
  }

  /** Checks clients from now on, and so refuses them until the users are known. */
  turnOn(): void {
    if (this.#isOn) return
    this.#isOn = true
    this.#changed()
  }

  /** The store has no users. */
  turnOff(): void {
    if (!this.#isOn) return
    this.#isOn = false
    this.#version = 0
    this.#lastKnown = undefined
    this.#users = undefined
    this.#tokens.clear()
    this.#changed()
  }

  /** Uses newer users. */
  install({ version, users }: StoredUsers): void {
    if (version <= this.#version) return
    this.#version = version
    this.recall({ version, users })
    this.#users = this.#lastKnown?.users
    this.#isOn = true
    this.#changed()
  }

  /**
   * Records that a majority had `version` at `atMs` on the monotonic clock. A newer version than
   * this host's does not extend the validity of its copy, which may lack a revocation.
   */
  confirm(version: number, atMs: number): void {
    if (version <= this.#version) this.#time.confirm(atMs)
  }

  has(user: string): boolean {
    return this.#confirmedUsers().has(user)
  }

  passwordOf(user: string): KvSecret | undefined {
    return this.#confirmedUsers().get(user)?.password
  }

  tokenOf(id: string): KvTokenOfUser | undefined {
    this.#confirmedUsers()
    return this.#liveToken(id)
  }

  expiredTokenOf(id: string): KvTokenOfUser | undefined {
    const token = this.#tokens.get(id)
    return token !== undefined && this.#time.hasPassed(token.expiresMs) === true ? token : undefined
  }

  tokens(): readonly KvTokenOfUser[] {
    return [...this.#tokens.values()]
  }

  #liveToken(id: string): KvTokenOfUser | undefined {
    const token = this.#tokens.get(id)
    return token !== undefined && this.#isLive(token) ? token : undefined
  }

  refusal(
    caller: KvCaller | undefined,
    operation: string,
    needs: readonly KvNeed[],
  ): QuorateError | undefined {
    return this.check(caller, { operation, needs })
  }

  /** Returns the error for a client's read or watch that would need no quorum, while users may exist unnoticed. */
  localReadRefusal(): QuorateError | undefined {
    if (this.#isOn || this.membership !== 'doubted') return undefined
    const message =
      'no quorum has confirmed since its start that this host is still a member: use another host'
    return new QuorateError('UNAVAILABLE', message)
  }

  /** Returns the error with which to refuse an operation, or `undefined` if it is allowed. */
  check(caller: KvCaller | undefined, demand: Demand): QuorateError | undefined {
    if (!this.#isOn) return undefined
    const { operation, needs, subject } = demand
    const { user = '', address = '' } = caller ?? {}
    const event = { user, address, operation, subject }
    const refuse = (message: string, need?: KvNeed): QuorateError => {
      this.#audit.refused({ ...event, need })
      return new QuorateError('UNAUTHORIZED', message)
    }
    if (caller === undefined) return refuse('this cluster has users: sign in as one of them')
    if (demand.ofHosts === true) return refuse('only hosts of the cluster may ask for this')
    if (caller.isOperator !== true) {
      let record: UserRecord | undefined
      try {
        if (demand.isDiagnosis === true && this.#lastKnown !== undefined)
          record = this.#recordOf(caller, this.#lastKnown.users)
        // The last known users can admit a caller but not reject one, whose credentials may be
        // newer. Without confirmed users this throws `UNAVAILABLE`, so the client can try another
        // host.
        record ??= this.#recordOf(caller)
      } catch (error) {
        return error as QuorateError
      }
      if (record === undefined) return this.#refuseCredentials(caller, event)
      const { grants, password } = record
      const missing = missingOf(grants, needs)
      const isSelf =
        demand.self === user && password !== undefined && password.id === caller.credential
      if (missing !== undefined && !isSelf) {
        return refuse(`user ${user} has no permission to ${describeNeed(missing)}`, missing)
      }
      if (
        demand.ofWriters === true &&
        grants.every(({ rights }) => rights.every((right) => right === 'read'))
      ) {
        return refuse(`user ${user} has no permission to write any key`)
      }
      if (demand.isLogged === true && grants.length === 0) {
        return refuse(`user ${user} has no permissions yet`)
      }
    }
    return undefined
  }

  /**
   * Writes an allowed change of users or of the cluster to the audit log.
   *
   * @param answer - the response to a change of the shard map; a refused change is not logged
   */
  note(caller: KvCaller | undefined, demand: Demand, answer?: Uint8Array): void {
    const { operation, needs, rights, subject, isNoted, isChange } = demand
    if (isNoted !== true || !this.#isOn) return
    if (isChange === true && answer !== undefined && !decodeChangeResult(answer).ok) return
    const { user = '', address = '' } = caller ?? {}
    const [need] = rights === undefined ? [] : needs
    this.#audit.allowed({ user, address, operation, subject, need }, rights)
  }

  allowed(caller: KvCaller | undefined, operation: string, subject: string): void {
    this.note(caller, { operation, needs: [], subject, isNoted: true })
  }

  isValid(caller: KvCaller | undefined): boolean {
    if (!this.#isOn || caller?.isOperator === true) return true
    if (caller === undefined) return false
    // `false` signs the client out, so unknown users or an uncertain time count as valid. That
    // grants nothing, because each request still has to pass `check`.
    if (this.#users === undefined) return true
    const mayLive = ({ expiresMs }: KvToken): boolean => this.#time.hasPassed(expiresMs) !== true
    return this.#recordOf(caller, this.#users, mayLive) !== undefined
  }

  signInFailed(event: Pick<KvAuditEvent, 'user' | 'address' | 'subject' | 'reason'>): void {
    this.#audit.refused({ ...event, operation: 'sign-in' })
  }

  onChange(listener: () => void): Unsubscribe {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Refuses a caller whose credentials were valid at sign-in, and who may therefore learn of their expiry. */
  #refuseCredentials({ user, credential = '' }: KvCaller, event: KvAuditEvent): QuorateError {
    const token = this.expiredTokenOf(credential)
    if (token?.user !== user) {
      this.#audit.refused(event)
      const message = `the credentials of user ${user} are no longer valid: sign in again`
      return new QuorateError('UNAUTHORIZED', message)
    }
    const reason = `token ${token.id} of user ${user} has expired: create a new token`
    this.#audit.refused({ ...event, reason })
    return new QuorateError('UNAUTHORIZED', reason, { details: { reason: 'credential-expired' } })
  }

  #recordOf(
    caller: KvCaller,
    users: UserTable = this.#confirmedUsers(),
    isLive = (token: KvToken): boolean => this.#isLive(token),
  ): UserRecord | undefined {
    const { user, credential } = caller
    const record = users.get(user)
    if (record === undefined || credential === undefined) return record
    if (record.password?.id === credential) return record
    const token = this.#tokens.get(credential)
    return token?.user === user && isLive(token) ? record : undefined
  }

  /** Throws `UNAVAILABLE` unless a majority has confirmed the users recently. */
  #confirmedUsers(): UserTable {
    if (this.#users !== undefined && this.#time.isConfirmedWithin(RIGHTS_VALID_MS))
      return this.#users
    const message =
      'this host has not reached a majority of the hosts that know the users and their permissions: use another host'
    throw new QuorateError('UNAVAILABLE', message)
  }

  /**
   * Whether a token is unexpired. If that depends on a clock that may be wrong, this throws
   * `UNAVAILABLE`, so that the client retries and stays signed in.
   */
  #isLive({ expiresMs }: KvToken): boolean {
    const hasExpired = this.#time.hasPassed(expiresMs)
    if (hasExpired !== undefined) return !hasExpired
    const message = 'this host is comparing its clock with those of the others: try again'
    throw new QuorateError('UNAVAILABLE', message)
  }

  #changed(): void {
    for (const listener of this.#listeners) listener()
  }
}

function describeNeed({ right, start, end, prefixBytesMin }: KvNeed): string {
  const verb = right === 'admin' ? 'manage' : right
  if (start === '' && end === undefined)
    return right === 'admin' ? 'manage the cluster' : `${verb} all keys`
  const from = shownKey(rawKeyBytes(start))
  if (prefixBytesMin !== undefined) return `${verb} ${from} by a grant for that prefix itself`
  if (end === `${start}\0`) return `${verb} ${from}`
  return `${verb} all keys from ${from}${end === undefined ? '' : ` to ${shownKey(rawKeyBytes(end))}`}`
}
