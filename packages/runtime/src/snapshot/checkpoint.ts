// A checkpoint is a snapshot without state: it records that a durable state machine has flushed up to its index.
// Cores and storages treat it like any other snapshot. It is never restored and never sent.
import type { MaybePromise, SnapshotMeta, StateMachine } from '@quorate/core'
import { isDurableStateMachine } from '@quorate/core/internal'

/** The whole content of every checkpoint. */
export const CHECKPOINT_TEXT =
  'quorate checkpoint 1: the state is in the files of the state machine'

/** Size and CRC-32C of that text, as `snapshotId` writes them. */
const ID_SUFFIX = '-44-36dc7471'

/** Whether the id of a snapshot is that of a checkpoint. */
export function isCheckpoint(id: string): boolean {
  return id.endsWith(ID_SUFFIX)
}

/** Flushes a durable state machine after a restore, so that its next start need not restore it again. */
export function flushRestored(machine: StateMachine, { index }: SnapshotMeta): MaybePromise<void> {
  return isDurableStateMachine(machine) ? machine.flush(index) : undefined
}
