// Tells operators, through the log and a metric, that a restore has closed the store.
import type { PlacedStore } from '../hosts/placed-store.ts'
import { closedError } from '../hosts/restore-register.ts'
import type { RestoreMark } from '../protocol/restore-state.ts'

/** Returns a function to call with the mark of the host's record whenever that record changes. */
export function restoreReport({
  host,
  name,
}: PlacedStore): (mark: RestoreMark | undefined) => void {
  const gauge = host.metrics.gauge(
    'kv_restore_unfinished',
    '1 while a running or interrupted restore keeps data closed',
    { store: name },
  )
  let wasClosed = false
  return (mark) => {
    const restore = mark?.state.restore
    gauge.set(restore === undefined ? 0 : 1)
    if (restore !== undefined && !wasClosed)
      host.logger.warn({ alarm: 'restore' }, closedError(restore).message)
    if (restore === undefined && wasClosed)
      host.logger.warn({ alarmEnded: 'restore' }, 'the restore has ended, and the store is open')
    wasClosed = restore !== undefined
  }
}
