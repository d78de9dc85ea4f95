// Validates the option `backup`, which asks a cluster to take a backup in each period.
import { QuorateError } from '@quorate/core'
import { checkInteger, checkOptionNames } from '@quorate/core/internal'
import type { BackupSchedule } from '../backup/api.ts'

/** How often a host checks whether a backup is due. This is also the shortest period. */
export const CHECK_EVERY_MS = 1_000

/** @throws QuorateError `INVALID_OPTIONS` */
export function checkBackupSchedule(schedule: BackupSchedule | undefined): void {
  if (schedule === undefined) return
  if (typeof schedule?.write !== 'function') {
    const message = 'backup must be { everyMs, write }, where write stores the stream'
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  checkOptionNames('backup', schedule, { everyMs: true, write: true, skip: true })
  const { skip = [] } = schedule
  if (!Array.isArray(skip) || skip.some((name) => typeof name !== 'string'))
    throw new QuorateError('INVALID_OPTIONS', "backup.skip must be an array such as ['blobs']")
  checkInteger('backup.everyMs', schedule.everyMs, CHECK_EVERY_MS)
}
