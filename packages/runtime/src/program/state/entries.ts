// The log entries of a group that replicates effects (ADR 76): a header of JSON and, after a newline, a page of text.
// The pages of a batch join to lines, and each line is a JSON array of steps.
import { decodeUtf8 } from '@quorate/core'
import type { LogIndex, NodeId } from '@quorate/core'
import type { Change } from '../../json/changes.ts'
import { bytesOf } from '../calls/messages.ts'
import type { Request } from '../calls/messages.ts'
import type { Row, Table } from '../store/callers/caller-tables.ts'

/** The bytes that an entry reserves for its header. */
const HEADER_BYTES = 256

/** One effect of a batch. */
export type Step =
  | Change
  | readonly [type: 'open', nonce: string]
  | readonly [type: 'respond', session: string, seq: number, floor: number, response: string]
  | readonly [type: 'row', table: Table, id: string, row: Row]
  | readonly [type: 'version', version: number, initial: object]

/** Starts the replication of effects, and later adds the new fields of `initial` to the state. */
export interface Declaration {
  /**
   * A store with records has its own entry type. A replica of release 0.3.0 does not know that type and stops, instead of
   * misreading the records as one shared state.
   */
  readonly type: 'declare' | 'declareRecords'
  readonly version: number
  readonly initial: object
}

/** Raises the version of a shard with records. No record changes, so it needs no claim, and commands never pause. */
export interface Raise extends Omit<Declaration, 'type'> {
  readonly type: 'raise'
}

/** Asks the other hosts to run no commands while one host migrates. It replaces only the claim that was made at `base`. */
export interface Claim {
  readonly type: 'claim'
  readonly host: NodeId
  /** The version of the state. */
  readonly version: number
  readonly base: LogIndex
}

/** A page of a batch. The last page applies the batch, if the state still has the revision `base`. */
export interface Page {
  readonly type: 'page'
  readonly base: LogIndex
  /** Identifies a batch of several pages. */
  readonly upload?: string | undefined
  /** The number of pages before this one. Default 0. */
  readonly page?: number | undefined
  readonly more?: true | undefined
}

/** The entries of a reshard; see `handover.ts`. Each is safe to repeat. */
export type HandoverEntry =
  /** Empties a new shard for another attempt, and refuses the pieces of all earlier attempts. */
  | {
      readonly type: 'receive'
      readonly token: string
      /** Set if the attempt continues an earlier copy, or if after a forced recovery the records may exist only here. */
      readonly keepsRecords?: true | undefined
    }
  /** Carries the next piece of the lines of steps that fill a new shard. Pieces are numbered from 1. */
  | { readonly type: 'install'; readonly token: string; readonly piece: number }
  /** Opens a new shard. */
  | {
      readonly type: 'own'
      /** The copy that the shard must have. Absent only if a forced recovery may have lost the original. */
      readonly copy?: { readonly token: string; readonly pieces: number } | undefined
      /** Absent if the old shards were unused. */
      readonly declared?: Pick<Declaration, 'version' | 'initial'> | undefined
    }
  /** Permanently stops a shard from serving requests. */
  | { readonly type: 'seal' }
  /** Deletes the records of a sealed shard. */
  | { readonly type: 'clear' }

export type Header = Declaration | Raise | Claim | Page | HandoverEntry

/** The result of an entry that took effect. */
export const APPLIED: Uint8Array = Uint8Array.of(1)
/** The result of an entry that was made for another revision, and was ignored. */
export const STALE: Uint8Array = Uint8Array.of(0)

export function encodeEntry(header: Header, text?: string, prefix: string = ''): Uint8Array {
  return bytesOf(prefix + JSON.stringify(header) + (text === undefined ? '' : `\n${text}`))
}

export function decodeEntry(entry: Uint8Array): readonly [Header | Request, text: string] {
  const text = decodeUtf8(entry)
  // Nearly every entry is a batch of one page.
  const single = /^\{"type":"page","base":(\d+)\}\n/.exec(text)
  if (single !== null)
    return [{ type: 'page', base: Number(single[1]) }, text.slice(single[0].length)]
  const end = text.indexOf('\n')
  if (end < 0) return [JSON.parse(text) as Header | Request, '']
  return [JSON.parse(text.slice(0, end)) as Header, text.slice(end + 1)]
}

/** The line for some steps, given as JSON. */
export function lineOf(steps: readonly string[]): string {
  return steps.length === 0 ? '' : `[${steps.join(',')}]\n`
}

/** The most characters of a page. Each can take three bytes. */
export function pageLength(commandBytesMax: number): number {
  return Math.max(16, Math.floor((Math.min(commandBytesMax, 1_048_576) - HEADER_BYTES) / 3))
}

/** The first page of a string. It never ends inside a surrogate pair, because each page is encoded as UTF-8 separately. */
export function firstPage(text: string, lengthMax: number): string {
  const splitsPair = (text.codePointAt(lengthMax - 1) ?? 0) > 0xffff
  return text.slice(0, lengthMax - (splitsPair ? 1 : 0))
}
