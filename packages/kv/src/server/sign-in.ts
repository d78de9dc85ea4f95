// The user of a connection. Restoring users can invalidate the credentials of the client that restores them; that one
// connection may still send the requests of a restore, while all other clients are locked out (ADR 63).
import { fromJson } from '@quorate/cluster/internal'
import type { Clock } from '@quorate/core'
import type { Access, KvCaller } from '../access/access.ts'
import { demandOf } from '../access/demands.ts'
import type { Demand } from '../access/demands.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import type { UsersRestored } from '../users/requests.ts'

/** A restore that sends nothing for this long has been abandoned. */
const IDLE_MS = 300_000

/** What a restore sends after its first users, besides writes. */
const RESTORE_OPERATIONS = new Set([
  'map',
  'where',
  'inventory',
  'user-restore',
  'section-import',
  'section-step',
  'section-close',
  'end-sessions',
  'restore-state',
  'restore-origin',
  'restore-end',
])

/** Tracks whose permissions apply to one connection. */
export class SignIn {
  /** The user that has signed in. */
  readonly caller: KvCaller | undefined
  readonly #access: Access
  readonly #clock: Clock
  /** A running restore, with the version of the users that it has written. Any later change ends it. */
  #restore: { readonly version: number; untilMs: number } | undefined

  constructor(access: Access, clock: Clock, caller: KvCaller | undefined) {
    this.#access = access
    this.#clock = clock
    this.caller = caller
  }

  /** The user whose permissions apply to a request. */
  callerOf(request: KvRequest): KvCaller | undefined {
    const restore = this.#restore
    if (restore === undefined) return this.caller
    const nowMs = this.#clock.now()
    const isRunning = restore.version === this.#access.version && nowMs < restore.untilMs
    if (!isRunning || !isPartOfRestore(request)) return this.caller
    // An idle client sends `where` as its ping.
    if (demandIfValid(request)?.operation !== 'where') restore.untilMs = nowMs + IDLE_MS
    const { user = '(restore)', address = '' } = this.caller ?? {}
    return { user, address, isOperator: true }
  }

  /** Observes a response, and returns whether it has begun or ended the permissions of a restore. */
  observe(request: KvRequest, reply: KvReply): 'granted' | 'ended' | undefined {
    if (request.kind !== 'admin' || this.#access.isValid(this.caller)) return undefined
    const operation = demandIfValid(request)?.operation
    if (operation === 'restore-end') {
      this.#restore = undefined
      return 'ended'
    }
    if (operation !== 'user-restore' || !reply.ok) return undefined
    const { version } = fromJson(reply.body) as UsersRestored
    if (version !== this.#access.version) return undefined
    this.#restore = { version, untilMs: this.#clock.now() + IDLE_MS }
    return 'granted'
  }
}

function isPartOfRestore(request: KvRequest): boolean {
  const demand = demandIfValid(request)
  if (demand === undefined) return false
  if (request.kind === 'command') return demand.needs.every(({ right }) => right === 'write')
  return RESTORE_OPERATIONS.has(demand.operation)
}

function demandIfValid(request: KvRequest): Demand | undefined {
  try {
    return demandOf(request)
  } catch {
    // The request is malformed, or meant for a host of a later release.
    return undefined
  }
}
