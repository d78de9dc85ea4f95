// The format of a program's log entries. One host runs a batch of commands and writes their effects
// to the log, and all replicas apply those effects (ADR 76).
//
// The effects are encoded as lines of text. Each line is a JSON array of steps, and each step is
// one effect. The text is split into pages that each fit into one log entry. An entry consists of a
// JSON header, optionally followed by a newline and a page.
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

/**
 * Declares a program's version and initial state. The first declaration starts the replication of
 * effects. A later declaration adds the fields that are new in `initial` to the state.
 */
export interface Declaration {
  /**
   * A store with `perKey` uses the type `declareRecords`. A replica of release 0.3.0 stops at that
   * unknown type, instead of misreading the records as one shared state.
   */
  readonly type: 'declare' | 'declareRecords'
  readonly version: number
  readonly initial: object
}

/**
 * Raises the version of a shard of a store with `perKey`. The records are migrated later, one by
 * one, so commands do not have to pause.
 */
export interface Raise extends Omit<Declaration, 'type'> {
  readonly type: 'raise'
}

/**
 * Asks the other hosts to run no commands while `host` migrates the state. If the shard already has
 * a claim, this entry replaces it only if `base` is the log index of that claim.
 */
export interface Claim {
  readonly type: 'claim'
  readonly host: NodeId
  /** The version of the state. */
  readonly version: number
  readonly base: LogIndex
}

/**
 * The header of one page of a batch. The last page applies the whole batch, provided that the
 * state's revision (the log index of its last change) still equals `base`.
 */
export interface Page {
  readonly type: 'page'
  readonly base: LogIndex
  /** The id that all pages of a batch share. It is absent if the batch has only one page. */
  readonly upload?: string | undefined
  /** The number of pages before this one. Default 0. */
  readonly page?: number | undefined
  /** Set on every page except the last. */
  readonly more?: true | undefined
}

/**
 * The entries that move records from old shards to new shards during a reshard; see `handover.ts`.
 * Applying an entry twice is safe.
 */
export type HandoverEntry =
  /**
   * Starts an attempt to copy records into a new shard. The shard deletes its records, and from
   * then on accepts only the `install` entries that have this `token`.
   */
  | {
      readonly type: 'receive'
      readonly token: string
      /**
       * Tells the shard to keep its records. It is set if the attempt continues an earlier copy, or
       * if the shard may hold the only copy of the records after a forced recovery.
       */
      readonly keepsRecords?: true | undefined
    }
  /**
   * Carries the next piece of the text that fills a new shard. The text consists of lines of steps,
   * like the text of a batch. Pieces are numbered from 1.
   */
  | { readonly type: 'install'; readonly token: string; readonly piece: number }
  /** Makes a new shard start serving requests. */
  | {
      readonly type: 'own'
      /**
       * The attempt and the number of pieces that the shard must have received, or else the entry
       * is ignored. It is absent only after a forced recovery, when the old shards may have lost
       * their records.
       */
      readonly copy?: { readonly token: string; readonly pieces: number } | undefined
      /** The version and initial state of the old shards. It is absent if they were never used. */
      readonly declared?: Pick<Declaration, 'version' | 'initial'> | undefined
    }
  /** Permanently stops a shard from serving requests. */
  | { readonly type: 'seal' }
  /** Deletes the records of a sealed shard. */
  | { readonly type: 'clear' }

export type Header = Declaration | Raise | Claim | Page | HandoverEntry

/** The result of an entry that took effect. */
export const APPLIED: Uint8Array = Uint8Array.of(1)
/**
 * The result of an entry that was ignored, for example because the state had changed since the
 * entry was created.
 */
export const STALE: Uint8Array = Uint8Array.of(0)

export function encodeEntry(header: Header, text?: string, prefix: string = ''): Uint8Array {
  return bytesOf(prefix + JSON.stringify(header) + (text === undefined ? '' : `\n${text}`))
}

export function decodeEntry(entry: Uint8Array): readonly [Header | Request, text: string] {
  const text = decodeUtf8(entry)
  // Fast path: nearly every entry is a batch of one page, whose header needs no JSON parsing.
  const single = /^\{"type":"page","base":(\d+)\}\n/.exec(text)
  if (single !== null)
    return [{ type: 'page', base: Number(single[1]) }, text.slice(single[0].length)]
  const end = text.indexOf('\n')
  if (end < 0) return [JSON.parse(text) as Header | Request, '']
  return [JSON.parse(text.slice(0, end)) as Header, text.slice(end + 1)]
}

/** Joins JSON-encoded steps into one line. Returns an empty string if there are no steps. */
export function lineOf(steps: readonly string[]): string {
  return steps.length === 0 ? '' : `[${steps.join(',')}]\n`
}

/**
 * Returns the maximum length of a page in characters, allowing for three bytes of UTF-8 per
 * character.
 */
export function pageLength(commandBytesMax: number): number {
  return Math.max(16, Math.floor((Math.min(commandBytesMax, 1_048_576) - HEADER_BYTES) / 3))
}

/**
 * Returns the first page of `text`. The page never ends inside a surrogate pair, because each page
 * is encoded as UTF-8 separately.
 */
export function firstPage(text: string, lengthMax: number): string {
  const splitsPair = (text.codePointAt(lengthMax - 1) ?? 0) > 0xffff
  return text.slice(0, lengthMax - (splitsPair ? 1 : 0))
}
