// The state by which a cluster closes the data that a restore writes, and the request that changes that state.
import type { CallOptions } from '@quorate/core'
import { field } from './field-checks.ts'

/** What a restore writes, and from which backup. */
export interface RestoreScope {
  /** A checksum of the backup's header and totals. */
  readonly backup: number
  /** The names of the sections, and `keys`. */
  readonly sections: readonly string[]
  /** The prefix of the keys, with one character for each byte, or of the records. Absent if everything is closed. */
  readonly prefix?: string | undefined
  /** The key prefixes of services such as blobs. They stay open, because the services write their sections through them. */
  readonly except?: readonly string[] | undefined
}

/** A restore that has closed its scope. */
export interface UnfinishedRestore extends RestoreScope {
  /** Tells apart two attempts that begin at the same time. */
  readonly id: string
  /** The version of the state at which this attempt began. Only requests with this number pass. */
  readonly pass: number
  /** In the stage `closed`, nothing has been written yet. */
  readonly stage: 'closed' | 'writing' | 'written'
}

/** A cluster runs one restore at a time. */
export interface RestoreState {
  /** Counts the changes. */
  readonly version: number
  readonly restore?: UnfinishedRestore | undefined
}

/** A compare-and-set of the state. It is safe to retry. */
export interface RestoreChange {
  readonly from: RestoreState
  readonly to: RestoreState
}

/** The state as a host stores it. The mark with the highest ballot is the newest. */
export interface RestoreMark {
  readonly ballot: number
  /** When the state was set, in milliseconds since 1970. */
  readonly atMs: number
  readonly state: RestoreState
}

/** Makes a change, or without one reads the state. Rejects with `CONFLICT` if the state is not `change.from`. */
export type AskRestores = (
  change: RestoreChange | undefined,
  options: CallOptions,
) => Promise<RestoreState>

/** Returns the newer of two marks. */
export function laterMark(
  a: RestoreMark | undefined,
  b: RestoreMark | undefined,
): RestoreMark | undefined {
  return (b?.ballot ?? 0) > (a?.ballot ?? 0) ? b : a
}

/** Whether a decoded value is a valid change. */
export function isRestoreChange(value: unknown): value is RestoreChange {
  const { from, to } = Object(value) as Partial<RestoreChange>
  if (!isState(from) || !isState(to)) return false
  const staysOpen = from.restore === undefined && to.restore === undefined
  return to.version === from.version + (staysOpen ? 0 : 1)
}

function isState(state: RestoreState | undefined): state is RestoreState {
  const { version, restore } = Object(state) as RestoreState
  if (restore === undefined) return field.whole(version)
  const { sections, except = [], prefix = '', id, pass } = Object(restore) as UnfinishedRestore
  return (
    [version, pass].every(field.whole) &&
    [sections, except, [prefix, id]].every(
      (list) => Array.isArray(list) && list.every(field.string),
    )
  )
}
