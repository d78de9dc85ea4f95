// Applies the log entries of a reshard. A reshard moves the records of a store from old shards to
// new shards (ADR 112).
//
// A new shard first receives its records as lines of text through its log, and then starts serving
// calls. An old shard is first sealed, which means that it stops serving calls. Its records are
// deleted later. A shard that is not serving ignores all log entries except those of the reshard.
import type { LogIndex } from '@quorate/core'
import type { Declaration, Header } from './entries.ts'
import type { Request } from '../calls/messages.ts'

/** The reshard stage of a shard that is not serving: `filling`, `sealed` or `cleared`. */
export type Handover =
  | {
      readonly stage: 'filling'
      /**
       * Identifies the current attempt to copy the records. Data from other attempts is ignored.
       */
      readonly token: string
      /**
       * The number of `install` entries of this attempt that the shard has applied. Each entry
       * carries one piece of the records' text.
       */
      readonly pieces: number
      /** The received parts of an incomplete line. The line is applied when its end arrives. */
      readonly rest: readonly string[]
    }
  | { readonly stage: 'sealed' | 'cleared' }

/** The stage of a new shard that has not applied any entry yet. */
export const UNFILLED: Handover = { stage: 'filling', token: '', pieces: 0, rest: [] }

/** The parts of `ProgramMachine` that the entries of a reshard change. */
export interface HandoverTarget {
  readonly handover: Handover | undefined
  /** Sets the shard's reshard stage. `undefined` means that the shard is serving. */
  enter(handover: Handover | undefined): void
  /**
   * Deletes the records, the responses stored for idempotency keys, and the counts of how many
   * bytes each user stores. Client sessions are kept.
   */
  empty(): void
  /** Applies the changes in the complete lines of `text`, and returns the remaining text. */
  applyLines(text: string, areNew?: true): string
  /**
   * Completes a change of stage after `enter`. It sets the state's revision (the log index of its
   * last change), and starts or stops the shard's timers and tasks.
   */
  settle(revision: LogIndex, declared?: Pick<Declaration, 'version' | 'initial'>): void
}

const TYPES: ReadonlySet<string> = new Set(['receive', 'install', 'own', 'seal', 'clear'])

export function isHandoverEntry({ type }: Header | Request): boolean {
  return TYPES.has(type)
}

/**
 * Applies an entry of a reshard. Returns true if the entry has taken effect, or if an earlier copy
 * of the entry already took effect.
 */
export function applyHandover(
  shard: HandoverTarget,
  entry: Header | Request,
  text: string,
  index: LogIndex,
): boolean {
  const { handover } = shard
  if (handover?.stage === 'filling') return fill(shard, handover, entry, text, index)
  if (entry.type === 'seal') {
    if (handover !== undefined) return true
    shard.enter({ stage: 'sealed' })
    shard.settle(index)
    return true
  }
  if (entry.type !== 'clear' || handover === undefined) return false
  shard.enter({ stage: 'cleared' })
  shard.empty()
  return true
}

function fill(
  shard: HandoverTarget,
  filling: Handover & { readonly stage: 'filling' },
  entry: Header | Request,
  text: string,
  index: LogIndex,
): boolean {
  const { token, pieces, rest } = filling
  switch (entry.type) {
    case 'receive':
      if (entry.token === token) return true
      shard.enter({ ...filling, token: entry.token, pieces: 0, rest: [] })
      if (entry.keepsRecords !== true) shard.empty()
      return true
    case 'install': {
      if (entry.token !== token || entry.piece > pieces + 1) return false
      if (entry.piece <= pieces) return true
      const left = text.includes('\n')
        ? [shard.applyLines(rest.join('') + text, entry.areNew)]
        : [...rest, text]
      shard.enter({ ...filling, pieces: entry.piece, rest: left })
      return true
    }
    case 'own':
      if (entry.copy !== undefined && (entry.copy.token !== token || entry.copy.pieces !== pieces))
        return false
      shard.enter(undefined)
      shard.settle(index, entry.declared)
      return true
    default:
      return false
  }
}
