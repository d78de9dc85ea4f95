// Takes a backup in each period, on the host that leads the cluster's first group.
//
// The only shared state is the time of the last backup, which hosts keep in their records. A restore does not touch those.
import { QuorateError } from '@quorate/core'
import type { Timer } from '@quorate/core'
import { backoffMs, checkInteger, checkOptionNames, isoTime } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { within } from '@quorate/runtime/internal'
import type { BackupOptions, BackupProgress, BackupSchedule } from '../backup/api.ts'
import type { HostIdentity } from '../identity/host-identity.ts'

const CHECK_EVERY_MS = 1_000
const RETRY_MS = { first: 1_000, max: 300_000 }
/** How often a cluster without data is read again. */
const EMPTY_MS = 10_000
/**
 * The longest wait between a new cluster's first data and its first backup, since that data may be the start of a restore.
 * It is below the hour after which `QuorateBackupOld` fires.
 */
const FIRST_BACKUP_MS = 1_800_000
/** A backup that has read nothing for this long, and for a period, has failed. */
const STALLED_MS = 600_000
/** A backup of more bytes than this is taken to have data, so that the check need not read it to its end. */
const EMPTY_BYTES_MAX = 1_048_576

/** The store that is backed up. */
export interface BackupSubject {
  readonly host: Host
  readonly identity: HostIdentity
  /** The group whose leader takes the backups. */
  readonly group: string
  backup(options: BackupOptions): AsyncIterable<Uint8Array>
}

/** @throws QuorateError `INVALID_OPTIONS` */
export function checkBackupSchedule(schedule: BackupSchedule | undefined): void {
  if (schedule === undefined) return
  if (typeof schedule?.write !== 'function') {
    const message = 'backup must be { everyMs, write }, where write stores the stream'
    throw new QuorateError('INVALID_OPTIONS', message)
  }
  checkOptionNames('backup', schedule, { everyMs: true, write: true })
  checkInteger('backup.everyMs', schedule.everyMs, CHECK_EVERY_MS)
}

export class BackupScheduler {
  readonly #subject: BackupSubject
  readonly #schedule: BackupSchedule
  readonly #closed = new AbortController()
  #timer: Timer | undefined
  #failures = 0
  /** What this host has last found while it waited for the first backup. */
  #data: 'unknown' | 'none' | 'found' = 'unknown'

  constructor(subject: BackupSubject, schedule: BackupSchedule) {
    this.#subject = subject
    this.#schedule = schedule
    this.#checkAfter(CHECK_EVERY_MS)
  }

  /** Aborts a running backup. Another host repeats it. */
  close(): void {
    this.#timer?.cancel()
    this.#closed.abort()
  }

  #checkAfter(delayMs: number): void {
    if (this.#closed.signal.aborted) return
    this.#timer = this.#subject.host.clock.setTimer(delayMs, () => {
      this.#check().then(
        (nextMs) => this.#checkAfter(nextMs),
        (error: unknown) => this.#retry(error),
      )
    })
  }

  /** Takes a backup if it is this host's turn, and resolves with the time until the next check. */
  async #check(): Promise<number> {
    if (!this.#isDue()) {
      this.#endAlarm()
      return CHECK_EVERY_MS
    }
    if (!(await this.#isLeader()) || !this.#isDue()) return CHECK_EVERY_MS
    const { everyMs } = this.#schedule
    const isFirst = this.#subject.identity.record.backup === undefined
    const delayMs = isFirst && this.#data !== 'found' ? await this.#firstDelayMs() : 0
    if (delayMs > 0) return Math.min(everyMs, delayMs)
    await this.#backUp()
    // Another host may have recorded the time, and this one may not know it yet.
    return everyMs
  }

  /**
   * The time until a cluster without a backup is checked again; 0 to back it up now. A host that restarts with data does not
   * wait, because frequent restarts would otherwise prevent the first backup.
   */
  async #firstDelayMs(): Promise<number> {
    if (await this.#isEmpty()) {
      this.#data = 'none'
      return EMPTY_MS
    }
    const isNew = this.#data === 'none' || (await this.#subject.identity.decided) === 'bootstrap'
    this.#data = 'found'
    return isNew ? FIRST_BACKUP_MS : 0
  }

  /** A time in the future is from a wrong clock, and must not stop the backups. */
  #isDue(): boolean {
    const { host, identity } = this.#subject
    const sinceMs = host.clock.wallNow() - (identity.record.backup?.atMs ?? -Infinity)
    return Math.abs(sinceMs) >= this.#schedule.everyMs
  }

  /** The barrier wakes a hibernating group, and fails for a leader that has been replaced. */
  async #isLeader(): Promise<boolean> {
    const { host, group } = this.#subject
    const replica = host.replica(group)
    const barrier = replica?.readBarrier('quorum', { signal: this.#closed.signal })
    const isCurrent = (await barrier?.catch(() => undefined)) !== undefined
    return isCurrent && replica?.consensus().role === 'leader'
  }

  /** New hosts that are waiting for a restore must not store an empty backup, which would look like the latest. */
  async #isEmpty(): Promise<boolean> {
    let isEmpty = true
    let bytes = 0
    const onProgress = (progress: BackupProgress): void => void (isEmpty &&= !hasData(progress))
    const options = { signal: this.#closed.signal, onProgress, deferRecord: () => {} }
    for await (const chunk of this.#subject.backup(options))
      if (!isEmpty || (bytes += chunk.length) > EMPTY_BYTES_MAX) return false
    return isEmpty
  }

  async #backUp(): Promise<void> {
    const { host, identity } = this.#subject
    const { clock, logger } = host
    const { signal } = this.#closed
    const time = isoTime(clock.wallNow()).replace(/[-:]|\.\d+/g, '')
    const name = `${time}-${identity.status().clusterId ?? host.cluster}.qbk`
    const beganMs = clock.now()
    const limitMs = Math.max(this.#schedule.everyMs, STALLED_MS)
    let readMs = beganMs
    let record: (() => Promise<void>) | undefined
    let warnings: BackupProgress['warnings']
    const chunks = this.#subject.backup({
      signal,
      onProgress: (progress) => (warnings = progress.warnings),
      deferRecord: (deferred) => (record = deferred),
    })
    // A reader that outlives this attempt gets an error, and never a clean end of a truncated stream.
    async function* stream(): AsyncGenerator<Uint8Array> {
      for await (const chunk of chunks) {
        readMs = clock.now()
        yield chunk
      }
      if (record === undefined) throw new QuorateError('ABORTED', 'the backup is incomplete')
    }
    try {
      const writing = Promise.resolve(this.#schedule.write(stream(), { name, signal }))
      const leftMs = (): number => readMs + limitMs - clock.now()
      while ((await within(clock, writing, leftMs(), { signal })) === 'late') {
        if (leftMs() <= 0)
          throw new QuorateError('TIMEOUT', `write has made no progress for ${limitMs} ms`)
      }
      await writing
    } finally {
      // Releases the snapshots of the shards.
      await chunks[Symbol.asyncIterator]().return?.()
    }
    if (record === undefined) {
      const message = 'write has returned before the end of the stream: await the whole upload'
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    await record()
    const fields = { name, ms: Math.round(clock.now() - beganMs) }
    if (warnings === undefined) logger.info(fields, 'a backup was stored')
    else logger.warn({ alarm: 'backup-warning', ...fields, warnings }, 'a backup has warnings')
    this.#endAlarm()
  }

  #endAlarm(): void {
    if (this.#failures > 0)
      this.#subject.host.logger.warn({ alarmEnded: 'backup' }, 'a backup has succeeded again')
    this.#failures = 0
  }

  #retry(error: unknown): void {
    if (this.#closed.signal.aborted) return
    const maxMs = Math.min(this.#schedule.everyMs, RETRY_MS.max)
    const retryMs = backoffMs(this.#failures++, RETRY_MS.first, maxMs)
    this.#subject.host.logger.error({ alarm: 'backup', error, retryMs }, 'a backup has failed')
    this.#checkAfter(retryMs)
  }
}

/** Applications create users, topics and the shards of custom stores as they start, so those alone are no data. */
function hasData({ entries, sections = [] }: BackupProgress): boolean {
  const totals = sections.flatMap(({ name, counts }) =>
    name === 'users' ? [] : (counts['records'] ?? Object.values(counts)),
  )
  return entries > 0 || totals.some((total) => total > 0)
}
