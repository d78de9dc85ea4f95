// The format of a program's log entries. A program is the application's commands, queries and
// initial state. One host runs a batch of commands and writes their effects, such as state changes
// and responses, to the log. All replicas then apply those effects (ADR 76).
//
// The effects are encoded as lines of text. Each line is a JSON array of steps, and each step is
// one effect. The text is split into pages, and each page fits into one log entry. An entry
// consists of a JSON header, optionally followed by a newline and a page.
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
 * Declares a program's version and initial state. A shard's first declaration switches the shard
 * from logging commands to logging their effects. A later declaration extends the state with the
 * fields that are new in `initial`.
 */
export interface Declaration {
  /**
   * A store with `perKey` uses the type `declareRecords`. A replica whose program has the other
   * form stops at this entry, instead of misreading the state.
   */
  readonly type: 'declare' | 'declareRecords'
  readonly version: number
  readonly initial: object
}

/**
 * Raises the version of one shard in a store with `perKey`. The shard's records are migrated later,
 * one by one, so commands do not have to pause.
 */
export interface Raise extends Omit<Declaration, 'type'> {
  readonly type: 'raise'
}

/**
 * A claim asks the other hosts to run no commands while `host` migrates the state. If the shard
 * already has a claim, the new claim replaces the old one only if `base` is the log index of the
 * old claim.
 */
export interface Claim {
  readonly type: 'claim'
  readonly host: NodeId
  /** The version to migrate from. The claim is ignored if the state has another version. */
  readonly version: number
  readonly base: LogIndex
}

/**
 * The header of one page of a batch. The whole batch is applied when its last page arrives, but
 * only if the state's revision (the log index of the state's last change) still equals `base`.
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
 * It is safe to apply any of these entries twice.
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
       * Tells the shard to keep its records. It is set in two cases. In the first, this attempt
       * continues an earlier one. In the second, the move had finished, but a forced recovery after
       * a quorum loss has undone this shard's `own` entry. This shard may then have the only copy
       * of its records.
       */
      readonly keepsRecords?: true | undefined
    }
  /**
   * Carries the next piece of the data that is being copied into a new shard. The data consists of
   * lines of steps, like the text of a batch. Pieces are numbered from 1.
   */
  | {
      readonly type: 'install'
      readonly token: string
      readonly piece: number
      /**
       * Promises that the shard has none of the records that end in this piece, so that a shard on
       * disk need not look them up. A replica that ignores this field reaches the same state.
       */
      readonly areNew?: true | undefined
    }
  /** Makes a new shard start serving requests. */
  | {
      readonly type: 'own'
      /**
       * The token of the attempt that copied the records, and the number of pieces that were sent.
       * The shard ignores this entry unless it has received all those pieces. This field is absent
       * only after a forced recovery, when the old shards may have lost their records.
       */
      readonly copy?: { readonly token: string; readonly pieces: number } | undefined
      /**
       * The version and initial state of the old shards. This field is absent if the old shards
       * were never used.
       */
      readonly declared?: Pick<Declaration, 'version' | 'initial'> | undefined
    }
  /** Seals an old shard, which permanently stops it from serving requests. */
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
