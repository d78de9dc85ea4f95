// Gives each timer and task a UUID, called its identity. The identity of a task is its idempotency
// key (ADR 102).
//
// A restore from a backup undoes everything that happened after the backup. Some timers therefore
// run again, and so do some tasks' `done` and `failed` commands. If a repeated command starts a
// task, that task must get the same idempotency key as the first time. So its identity is derived
// from the identity of its parent: the timer or task that ran the command. A restore does not
// repeat clients' calls, so the timers and tasks that a client starts get random identities.
//
// The derivation must never change: a later release must compute the same identities from a backup.
import { encodeUtf8 } from '@quorate/core'
import type { Random } from '@quorate/core'
import type { StoredTimer } from '../timers/stored-timers.ts'
import { sha256 } from './sha256.ts'

/** Generates the identities of the timers and tasks that one command or migration starts. */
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
 * Returns deterministic identities, for a command that a timer or task runs. `parent` is the
 * identity of that timer or task.
 *
 * A task's identity depends on `parent` and on the task's name and arguments. It does not depend on
 * the order in which tasks are started, because the command may see a different state after a
 * restore. For example, a command starts tasks to charge Ann and Bob. After a restore, it starts
 * only the task for Bob, and that task must keep its identity. A counter is used only to
 * distinguish tasks with equal names and arguments.
 *
 * A timer's identity depends only on `parent` and the timer's id. These two values are enough,
 * because a second timer with the same id replaces the first. The identity therefore stays the same
 * if the timer's arguments differ after a restore, for example because they contain the current
 * time.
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
 * Like {@link derivedIdentities}, for a record that the command of a timer calls. The key is part of
 * the derivation, because two records may use the same timer id, or start equal tasks.
 */
export function calleeIdentities(parent: string, key: string): Identities {
  return derivedIdentities(JSON.stringify([parent, 'call', key]))
}

/**
 * Returns a timer's identity. If the timer has no stored identity, it is derived from values that a
 * backup preserves.
 *
 * @param scope - the record's key in a store with `perKey`, or the shard number in a store with
 *   `initial`. The shard number cannot be used for a record, because a restore may move the record
 *   to another shard.
 */
export function identityOf(
  { identity, at, name, args }: StoredTimer,
  id: string,
  store: string | undefined,
  scope: string | number,
): string {
  return identity ?? uuidV8([store, scope, id, at, name, args])
}

/**
 * Returns a version 7 UUID (RFC 9562). Its timestamp keeps identities unique even if a reopened
 * replica repeats its sequence of random numbers.
 */
function uuidV7(nowMs: number, random: Random): string {
  const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0')
  const drawn = (digits: number): string => hex(random.below(16 ** digits), digits)
  const time = hex(Math.floor(nowMs), 12)
  const variant = hex(8 + random.below(4), 1)
  return `${time.slice(0, 8)}-${time.slice(8)}-7${drawn(3)}-${variant}${drawn(3)}-${drawn(6)}${drawn(6)}`
}

/**
 * Returns a version 8 UUID (RFC 9562) that is a hash of `parts`. The hash must be
 * collision-resistant, because users can choose the arguments of tasks.
 */
function uuidV8(parts: readonly unknown[]): string {
  const hex = sha256(encodeUtf8(JSON.stringify(parts)))
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(12, 15)}-8${hex.slice(15, 18)}-${hex.slice(18, 30)}`
}
