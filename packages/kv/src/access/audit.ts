// The audit log: one line for each change of users, rights and the cluster, and for refused requests. Of these there
// may be any number: only the first of each second are shown, and the next line says how many were not.
import type { Clock, Logger } from '@quorate/core'
import { rawKeyBytes, shownKey } from '../key.ts'
import type { KvNeed, KvRight } from '../users/rights.ts'

const REFUSED_PER_SECOND = 10
const SECOND_MS = 1_000
/** Most characters of what a client may have made up. */
const TEXT_MAX = 128

/** An entry of the audit log. */
export interface KvAuditEvent {
  /** User name; empty if the client has not signed in. */
  readonly user: string
  /** The address that the request came from. */
  readonly address: string
  /** The requested operation. */
  readonly operation: string
  /** The user, host or shard that the operation affects. */
  readonly subject?: string | undefined
  /** The permission and key range that were missing or granted. */
  readonly need?: KvNeed | undefined
  /** Why the credentials were refused, if they have expired. */
  readonly reason?: string | undefined
}

/** Writes the audit log of one host. */
export class Audit {
  readonly #logger: Logger
  readonly #clock: Clock
  #sinceMs = Number.NEGATIVE_INFINITY
  #shown = 0
  #left = 0
  /** The lines of this second: a request can come to several shards, or again. */
  readonly #lines = new Set<string>()

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger
    this.#clock = clock
  }

  /** A request that changes users or the cluster was answered without an error; `rights` were granted or revoked. */
  allowed(event: KvAuditEvent, rights?: readonly KvRight[]): void {
    const changed = rights && { right: [...new Set(rights)].join() }
    this.#logger.warn({ audit: 'allowed', ...fieldsOf(event), ...changed }, 'audit')
  }

  /** A request was refused. */
  refused(event: KvAuditEvent): void {
    const now = this.#clock.now()
    if (now - this.#sinceMs >= SECOND_MS) {
      this.#sinceMs = now
      this.#shown = 0
      this.#lines.clear()
    }
    const fields = fieldsOf(event)
    const line = JSON.stringify(fields)
    if (this.#lines.has(line)) return
    if (this.#shown++ >= REFUSED_PER_SECOND) {
      this.#left++
      return
    }
    const more = this.#left === 0 ? {} : { notShown: this.#left }
    this.#left = 0
    this.#lines.add(line)
    // The default logger prints only warnings that are alarms.
    const alarm = event.reason === undefined ? {} : { alarm: 'credential-expired' }
    this.#logger.warn({ audit: 'refused', ...fields, ...more, ...alarm }, 'audit')
  }
}

function fieldsOf({ need, ...given }: KvAuditEvent): Readonly<Record<string, string | undefined>> {
  const operation = given.operation.slice(0, TEXT_MAX)
  const event = { ...given, operation, subject: given.subject?.slice(0, TEXT_MAX) }
  if (need === undefined) return event
  const { right, start, end } = need
  const to = end === undefined || end === `${start}\0` ? {} : { to: shownKey(rawKeyBytes(end)) }
  return { ...event, right, key: shownKey(rawKeyBytes(start)), ...to }
}
