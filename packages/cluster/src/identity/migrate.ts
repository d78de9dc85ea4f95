// Derives the first record of a disk that has groups but no record, as after a repair.
import type { GroupId } from '@quorate/core'
import { readMarkerGroups } from '../stored-formats/marker-groups.ts'
import type { HostRecord } from './record.ts'

/** What a storage holds. */
export interface DiskContents {
  /** The name of the store. */
  readonly name: string
  readonly diskId: string
  readonly groups: readonly GroupId[]
  /** Whether a repair may have dropped groups, including the record. */
  readonly isRepaired: boolean
}

/** The record for a disk that has data of the store but no record; `undefined` for an empty disk. */
export function migratedRecord(contents: DiskContents): HostRecord | undefined {
  const { name, diskId: disk, groups, isRepaired } = contents
  const replicaGroup = new RegExp(`^${name}-(?:\\d+|map)$`)
  const marked = readMarkerGroups(name, groups)
  const hasData = marked !== undefined || groups.some((group) => replicaGroup.test(group))
  if (!hasData && !isRepaired) return undefined
  const heldShards = marked?.heldShards
  // A dropped record may have had any generation.
  const record = {
    disk,
    generation: isRepaired ? undefined : 0,
    cluster: [],
    disks: [],
    heldShards,
  }
  if (marked?.isRejoining === true) {
    return { ...record, state: 'joining', replacesDisk: true }
  }
  return { ...record, state: heldShards === undefined ? 'bootstrapping' : 'member' }
}
