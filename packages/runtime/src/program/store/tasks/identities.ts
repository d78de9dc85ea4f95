// Gives each timer and task a UUID, its identity. The identity of a task is its idempotency key (ADR 102).
//
// A restore repeats the timers and task outcomes that ran after the backup, but no call of a client. What a call starts
// therefore gets a random identity, and what a timer or outcome starts derives its identity from that timer or task.
// The derivation is part of the stored format: a later release must compute the same identities from a backup.
import { encodeUtf8 } from '@quorate/core'
import type { Random } from '@quorate/core'
import type { StoredTimer } from '../timers/stored-timers.ts'
import { sha256 } from './sha256.ts'

/** Generates the identities of the timers and tasks that one run of a function starts. */
export interface Identities {
  ofTimer(id: string): string
  /** Absent in a migration, which cannot start tasks. */
  readonly ofTask?: (name: string, args: object) => string
}

/** Random identities, for a command that a client has called. */
export function randomIdentities(now: () => number, random: Random): Identities {
  const draw = (): string => uuidV7(now(), random)
  return { ofTimer: draw, ofTask: draw }
}

/**
 * Derived identities, for the command of a timer or task outcome that has the identity `parent`.
 *
 * The repeated command may see another state. If it charged Ann and Bob before the restore, and now charges only Bob, its
 * first task must get Bob's key. A task is therefore identified by its name and arguments, and only equal tasks are numbered.
 * A timer needs only its id, since a second timer with that id replaces it. Its arguments may thus contain the time.
 */
export function derivedIdentities(parent: string): Identities {
  const counts = new Map<string, number>()
  return {
    ofTimer: (id) => uuidV8([parent, 'timer', id]),
    ofTask(name, args) {
      const first = uuidV8([parent, 'task', name, args])
      const count = counts.get(first) ?? 0
      counts.set(first, count + 1)
      return count === 0 ? first : uuidV8([first, 'repeat', count])
    },
  }
}

/**
 * Hosts of earlier releases, such as 0.3.0, store timers without an identity. It is then derived from what a backup has of the timer.
 *
 * @param scope - the key of the record, which a restore may put into another shard; the shard in a store with `initial`
 */
export function identityOf(
  { identity, at, name, args }: StoredTimer,
  id: string,
  store: string | undefined,
  scope: string | number,
): string {
  return identity ?? uuidV8([store, scope, id, at, name, args])
}

/** RFC 9562. The time keeps identities apart when a reopened replica repeats its random sequence. */
function uuidV7(nowMs: number, random: Random): string {
  const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0')
  const drawn = (digits: number): string => hex(random.below(16 ** digits), digits)
  const time = hex(Math.floor(nowMs), 12)
  const variant = hex(8 + random.below(4), 1)
  return `${time.slice(0, 8)}-${time.slice(8)}-7${drawn(3)}-${variant}${drawn(3)}-${drawn(6)}${drawn(6)}`
}

/** RFC 9562. The hash must resist collisions, because users choose the arguments of tasks. */
function uuidV8(parts: readonly unknown[]): string {
  const hex = sha256(encodeUtf8(JSON.stringify(parts)))
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(12, 15)}-8${hex.slice(15, 18)}-${hex.slice(18, 30)}`
}
