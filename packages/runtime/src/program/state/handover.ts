// How a shard of records takes part in a reshard (ADR 112). A new shard is filled through its log, and then opened. An old
// shard is sealed, and later cleared. Outside its time of service, a shard applies only the entries of this file.
import type { LogIndex } from '@quorate/core'
import type { Declaration, Header } from './entries.ts'
import type { Request } from '../calls/messages.ts'

/** The state of a shard that does not serve. */
export type Handover =
  | {
      readonly stage: 'filling'
      /** Names the attempt whose pieces the shard accepts. */
      readonly token: string
      readonly pieces: number
      /** The text after the last whole line. */
      readonly rest: readonly string[]
    }
  | { readonly stage: 'sealed' | 'cleared' }

/** A new shard before its first entry. */
export const UNFILLED: Handover = { stage: 'filling', token: '', pieces: 0, rest: [] }

/** The parts of `ProgramMachine` that the entries of a reshard change. */
export interface HandoverTarget {
  readonly handover: Handover | undefined
  enter(handover: Handover | undefined): void
  /** Deletes the records and the rows of callers, and keeps the sessions. */
  empty(): void
  /** Returns the text after the last whole line. */
  applyLines(text: string): string
  /** Starts or stops serving, including the shard's timers and tasks. */
  settle(revision: LogIndex, declared?: Pick<Declaration, 'version' | 'initial'>): void
}

const TYPES: ReadonlySet<string> = new Set(['receive', 'install', 'own', 'seal', 'clear'])

export function isHandoverEntry({ type }: Header | Request): boolean {
  return TYPES.has(type)
}

/** Returns whether the entry has taken effect, now or earlier. */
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
      const left = text.includes('\n') ? [shard.applyLines(rest.join('') + text)] : [...rest, text]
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
