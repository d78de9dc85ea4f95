// Handles a snapshot that is found damaged while its group is in use. The file is renamed, the log records the loss,
// and the previous snapshot stays as the fallback until there is a new one.
import type { GroupId, Logger, SnapshotMeta } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { FsLog } from './fs-log.ts'
import type { RecordDraft } from '../format/frame.ts'
import type { Fs } from '../files/fs.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { encodeGroupState, encodeLostSnapshot } from '../groups/group-state.ts'
import { TYPE_SNAPSHOT_LOST, TYPE_STATE } from '../format/layout.ts'
import type { DamagedSnapshot } from '../snapshots/snapshot-sweep.ts'
import { setAside } from '../snapshots/snapshot-sweep.ts'
import type { StorageMeters } from '../metrics/storage-meters.ts'

export interface LostSnapshotsContext {
  readonly fs: Fs
  readonly directory: string
  readonly logger: Logger
  readonly meters: StorageMeters
  /** Writes records of a group, after all of its pending writes. */
  readonly submit: (
    records: readonly RecordDraft[],
    apply: (position: number) => void,
  ) => Promise<void>
  /** The log of a group, where it is in use. */
  readonly logOf: (group: GroupId) => FsLog | undefined
  /** Whether a group is being dropped. No record of the group may follow its drop record. */
  readonly isDropped: (group: GroupId) => boolean
}

/** Keeps the damaged snapshots of one storage. */
export class LostSnapshots {
  readonly #context: LostSnapshotsContext
  readonly #damaged = new Map<GroupImage, DamagedSnapshot>()
  /** Pending records. */
  readonly #recording = new Map<GroupImage, Promise<void>>()
  /** Snapshots whose files may be gone. Their images lack this if the disk has refused the record of the loss. */
  readonly #givenUp = new WeakSet<SnapshotMeta>()

  constructor(context: LostSnapshotsContext) {
    this.#context = context
  }

  /** The damaged snapshots that are the current ones of their groups. */
  get damaged(): readonly DamagedSnapshot[] {
    return [...this.#damaged.values()]
  }

  /** Whether the current snapshot of a group is damaged. */
  has(image: GroupImage): boolean {
    return this.#damaged.has(image)
  }

  /**
   * Clears the recorded loss of snapshots that this start has found intact, so that they can become fallbacks. On a
   * full disk, this is left to a later start.
   */
  async recordSound(images: Iterable<GroupImage>): Promise<void> {
    const { meters, submit } = this.#context
    for (const image of images) {
      if (!image.snapshotLost || meters.spaceLow) continue
      const payload = encodeGroupState({ ...image.state(), snapshotLost: false })
      const small = { kind: 0, flags: 0, group: image.number, index: 0, epoch: 0 }
      await submit([{ ...small, type: TYPE_STATE, payload }], (position) => {
        image.snapshotLost = false
        image.stateAt = position
      }).catch((error: unknown) => {
        if (!isQuorateError(error, 'NO_SPACE')) throw error
      })
    }
  }

  /** Reports that the current snapshot of a group, or its fallback, is damaged. */
  found(image: GroupImage, meta: SnapshotMeta, reason: string): void {
    const { id } = meta
    const { identity, previous } = image
    const { meters, isDropped, logOf } = this.#context
    if (identity === undefined || isDropped(identity.id)) return
    // The damaged file is being replaced, and a batch is about to name the new one.
    if (logOf(identity.id)?.isFinished(id) === true) return
    const fields = { group: identity.id, damaged: id, reason }
    const known = this.#damaged.get(image)
    const isNewest = id === image.snapshot?.id
    // Its file has been set aside. One that is recorded as lost may also have been rewritten since.
    if (isNewest && known !== undefined && image.snapshotLost) return
    if (!isNewest && known === undefined) {
      meters.damaged(
        fields,
        'the fallback snapshot is damaged; no damage is known in the newest one, and the next snapshot replaces the fallback',
      )
      return this.#giveUp(image, meta)
    }
    const hasSpare = previous !== undefined && !this.#givenUp.has(previous)
    const used = isNewest && hasSpare && image.canFallBack ? previous.id : undefined
    if (known === undefined || (known.used !== undefined && used === undefined)) {
      this.#damaged.set(image, { ...(known ?? fields), used })
      meters.setFaultySnapshots(this.#damaged.size)
      meters.damaged(
        { ...fields, used },
        used === undefined
          ? 'a snapshot is damaged and there is no fallback: this host cannot start again before its group has taken another; where it has ended, start it without its data, with "rejoin"'
          : 'a snapshot is damaged: until its group takes another, a start uses the one before it',
      )
    }
    // Without a fallback, the next start fails, and the file stays for inspection.
    if (used !== undefined) this.#giveUp(image, meta)
  }

  /**
   * A start treats a missing file like a damaged one, so the file can be removed before the log
   * records the reason.
   */
  #giveUp(image: GroupImage, meta: SnapshotMeta): void {
    if (this.#recording.has(image)) return
    this.#givenUp.add(meta)
    const recorded = this.#record(image, meta.id).finally(() => this.#recording.delete(image))
    this.#recording.set(image, recorded)
  }

  async #record(image: GroupImage, id: string): Promise<void> {
    const { fs, directory, logger, submit, logOf } = this.#context
    const { number } = image
    const log = image.identity === undefined ? undefined : logOf(image.identity.id)
    const payload = encodeLostSnapshot(id)
    const small = { kind: 0, flags: 0, group: number, index: 0, epoch: 0 }
    try {
      setAside(fs, directory, [{ number, id }])
      log?.noteLostSnapshot(id)
      await submit([{ ...small, type: TYPE_SNAPSHOT_LOST, payload }], () => image.loseSnapshot(id))
    } catch (error) {
      // The scrubber finds the damage again in its next round, when the disk may have space.
      log?.forgetLostSnapshot()
      logger.warn({ error, group: image.identity?.id }, 'a damaged snapshot could not be set aside')
    }
  }

  /** Called when a group's snapshot is replaced or rewritten, or the group is dropped. */
  replaced(image: GroupImage): void {
    if (this.#damaged.delete(image)) this.#context.meters.setFaultySnapshots(this.#damaged.size)
  }

  /** Resolves once there are no pending records. */
  async close(): Promise<void> {
    await Promise.all(this.#recording.values())
  }
}
