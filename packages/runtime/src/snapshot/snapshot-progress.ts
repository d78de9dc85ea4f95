// How far a replica has got with a peer's snapshot, for the status of a cluster.
import type { Replica } from '@quorate/core'

/** A replica first copies the snapshot to its disk, and then loads it into its state machine. */
export interface SnapshotProgress {
  readonly isLoading: boolean
  readonly bytes: number
  /** An estimate, if the donor streams its state. */
  readonly sizeBytes: number
}

/** `undefined` unless the replica is a host's own, and is copying or loading a peer's snapshot. */
export function snapshotProgressOf(replica: Replica): SnapshotProgress | undefined {
  return (replica as { readonly snapshotProgress?: SnapshotProgress }).snapshotProgress
}
