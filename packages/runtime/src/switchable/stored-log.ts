// What the storage would load once the batches so far are durable. A pure core cannot ask the storage,
// and the next algorithm needs this to start. It holds no commands: the new core reads those back.
import type { DurableState, Entry, Epoch, LogIndex, WriteBatch } from '@quorate/core'

export type StoredLog = { -readonly [Key in keyof DurableState]: DurableState[Key] }

/** A batch that has no number yet. */
export type Write = Omit<WriteBatch, 'seq'>

export const EMPTY_LOG: DurableState = {
  hardState: undefined,
  snapshot: undefined,
  firstIndex: 1,
  lastIndex: 0,
  epochs: [{ from: 0, epoch: 0 }],
  tail: [],
  membershipEntries: [],
  faulty: [],
}

export function epochAt(log: DurableState, index: LogIndex): Epoch | undefined {
  if (index === log.snapshot?.index) return log.snapshot.epoch
  return index > log.lastIndex ? undefined : log.epochs.findLast(({ from }) => from <= index)?.epoch
}

export function applyWrite(
  log: StoredLog,
  { truncateFrom, snapshot, compactTo, append, hardState }: Write,
): void {
  if (truncateFrom !== undefined)
    keepRange(log, log.firstIndex, Math.min(log.lastIndex, truncateFrom - 1))
  log.snapshot = snapshot ?? log.snapshot
  if (compactTo !== undefined && compactTo >= log.firstIndex)
    keepRange(log, compactTo + 1, Math.max(log.lastIndex, compactTo))
  for (let at = 0; at < append.length; at++) {
    const entry = append[at] as Entry
    if (entry.epoch !== log.epochs[log.epochs.length - 1]?.epoch)
      log.epochs = [...log.epochs, { from: entry.index, epoch: entry.epoch }]
    if (entry.kind === 'membership') log.membershipEntries = [...log.membershipEntries, entry]
    log.lastIndex = entry.index
  }
  log.hardState = hardState ?? log.hardState
}

function keepRange(log: StoredLog, firstIndex: LogIndex, lastIndex: LogIndex): void {
  const isKept = (index: LogIndex): boolean => index >= firstIndex && index <= lastIndex
  const base = { from: firstIndex - 1, epoch: epochAt(log, firstIndex - 1) ?? 0 }
  log.epochs = [base, ...log.epochs.filter(({ from }) => isKept(from))]
  log.membershipEntries = log.membershipEntries.filter(({ index }) => isKept(index))
  log.faulty = log.faulty
    .map(({ first, last }) => ({
      first: Math.max(first, firstIndex),
      last: Math.min(last, lastIndex),
    }))
    .filter(({ first, last }) => first <= last)
  log.firstIndex = firstIndex
  log.lastIndex = lastIndex
}
