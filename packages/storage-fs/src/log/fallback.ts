// Drops the fallback of a group: its previous snapshot, and the compacted entries from there to the newest snapshot.
import { frameBytes } from '../format/frame.ts'
import type { GroupImage } from '../groups/group-image.ts'
import { applyMove, stateRecord } from './collection.ts'
import type { QuietLog } from './collector.ts'

/** Records a state of the group without its fallback; returns whether the disk had space for the record. */
export async function recordWithoutFallback(log: QuietLog, image: GroupImage): Promise<boolean> {
  const records = [stateRecord(image, image.stateWithoutFallback())]
  if (!(await log.makeRoom(frameBytes(records)))) return false
  const [position] = (await log.write([records])) ?? []
  if (position === undefined) return false
  image.dropFallback()
  applyMove(log.groups, records, position)
  return true
}
