// Takes a backup in each period, on the host that leads the cluster's first group. If that fails, the group's other
// voters take turns.
//
// The only shared state is the time of the last backup, which hosts keep in their records. A restore does not touch those.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { NodeId, Timer, Unsubscribe } from '@quorate/core'
import { backoffMs, isoTime } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { within } from '@quorate/runtime/internal'
import type { BackupOptions, BackupProgress, BackupSchedule } from '../backup/api.ts'
import { SCHEDULED_SKIP } from '../backup/job.ts'
import type { HostIdentity } from '../identity/host-identity.ts'
import { fromJson, toJson } from '../protocol/sections.ts'
import type { Operations } from '../sets/operations.ts'
import { CHECK_EVERY_MS } from './backup-option.ts'

const RETRY_MS = { first: 1_000, max: 300_000 }
/** How often a cluster without data is read again. */
const EMPTY_MS = 10_000
/** A `write` that has neither read nor returned for this long has failed. */
const STALLED_MS = 600_000
/** A store that no host runs is left out after this many failures, since its hosts may only be starting. */
const FAILURES_BEFORE_PARTIAL = 3
const ASK_TIMEOUT_MS = 3_000
/** A backup of more bytes than this is taken to have data, so that the check need not read it to its end. */
const EMPTY_BYTES_MAX = 1_048_576

/** The store that is backed up. */
export interface BackupSubject {
  readonly host: Host
  readonly identity: HostIdentity
  /** The group whose leader takes the backups. */
  readonly group: string
  readonly operations: Pick<Operations, 'report'>
  backup(options: BackupOptions): AsyncIterable<Uint8Array>
}

export class BackupScheduler {
  readonly #subject: BackupSubject
  readonly #schedule: BackupSchedule
  readonly #closed = new AbortController()
  readonly #stopServing: Unsubscribe
  #timer: Timer | undefined
  #upload: AbortController | undefined
  /** The failed attempts of this host since the cluster's last complete backup. */
  #failures = 0
  #partialAtMs = -Infinity
  /** The time that `write` gets after the end of the stream. It grows, since `write` may begin a long upload only then. */
  #finishMs = STALLED_MS

  constructor(subject: BackupSubject, schedule: BackupSchedule) {
    this.#subject = subject
    this.#schedule = schedule
    this.#stopServing = subject.host.serve(this.#service, () => toJson(this.#failures))
    this.#checkAfter(CHECK_EVERY_MS)
  }

  /** Aborts a running backup. Another host repeats it. */
  close(): void {
    if (this.#closed.signal.aborted) return
    this.#timer?.cancel()
    this.#stopServing()
    this.#closed.abort()
    this.#upload?.abort()
  }

  get #service(): string {
    return `backups-${this.#subject.group}`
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
    if (!(await this.#hasTurn()) || !this.#isDue()) return CHECK_EVERY_MS
    try {
      return await this.#backUpAll()
    } catch (error) {
      const missing = isQuorateError(error, 'UNAVAILABLE') && error.details['missing']
      if (!Array.isArray(missing) || this.#failures < FAILURES_BEFORE_PARTIAL) throw error
      return this.#backUpWithout(missing as string[])
    }
  }

  /** Stores the other data once in each period, while a store has been removed from the hosts but not from the cluster. */
  async #backUpWithout(missing: readonly string[]): Promise<number> {
    const { clock } = this.#subject.host
    const { everyMs } = this.#schedule
    if (clock.now() - this.#partialAtMs >= everyMs) {
      await this.#backUp(missing)
      this.#partialAtMs = clock.now()
    }
    return Math.min(everyMs, RETRY_MS.max)
  }

  async #backUpAll(): Promise<number> {
    const { everyMs } = this.#schedule
    const isFirst = this.#subject.identity.record.backup === undefined
    if (isFirst && (await this.#isEmpty())) return Math.min(everyMs, EMPTY_MS)
    await this.#backUp([])
    // Another host may have recorded the time, and this one may not know it yet.
    return everyMs
  }

  /** A time in the future is from a wrong clock, and must not stop the backups. */
  #isDue(): boolean {
    const { host, identity } = this.#subject
    const sinceMs = host.clock.wallNow() - (identity.record.backup?.atMs ?? -Infinity)
    return Math.abs(sinceMs) >= this.#schedule.everyMs
  }

  /**
   * The turn is with the voter that has failed least often, and among equals with the leader. The barrier wakes a hibernating
   * group, and fails for a leader that has been replaced.
   */
  async #hasTurn(): Promise<boolean> {
    const { host, group } = this.#subject
    const replica = host.replica(group)
    const barrier = replica?.readBarrier('quorum', { signal: this.#closed.signal })
    if (replica === undefined || (await barrier?.catch(() => undefined)) === undefined) return false
    const { leader, membership } = replica.consensus()
    if (leader === undefined) return false
    const first = await this.#failuresOf(leader)
    // A leader that does not respond may run release 0.8.0, which takes no turns.
    if (first === 0 || first === Infinity) return leader === host.id
    const hosts = [leader, ...membership.voters.filter((id) => id !== leader).sort()]
    const failures = await Promise.all(hosts.map((id) => this.#failuresOf(id)))
    return hosts[failures.indexOf(Math.min(...failures))] === host.id
  }

  /** `Infinity` for a host that is down or has no schedule. */
  async #failuresOf(id: NodeId): Promise<number> {
    const { host } = this.#subject
    if (id === host.id) return this.#failures
    if (!host.reachable(id)) return Infinity
    const options = { signal: this.#closed.signal, timeoutMs: ASK_TIMEOUT_MS }
    return host.call(id, this.#service, new Uint8Array(0), options).then(
      (response) => fromJson(response) as number,
      () => Infinity,
    )
  }

  #read(options: BackupOptions): AsyncIterable<Uint8Array> {
    const all = { ...options, [SCHEDULED_SKIP]: this.#schedule.skip }
    return this.#subject.backup(all)
  }

  /** New hosts that are waiting for a restore must not store an empty backup, which would look like the latest. */
  async #isEmpty(): Promise<boolean> {
    let isEmpty = true
    let bytes = 0
    const onProgress = (progress: BackupProgress): void => void (isEmpty &&= !hasData(progress))
    const options = { signal: this.#closed.signal, onProgress, deferRecord: () => {} }
    for await (const chunk of this.#read(options))
      if (!isEmpty || (bytes += chunk.length) > EMPTY_BYTES_MAX) return false
    return isEmpty
  }

  async #backUp(skip: readonly string[]): Promise<void> {
    const { host, identity, operations } = this.#subject
    const { clock, logger } = host
    const time = isoTime(clock.wallNow()).replace(/[-:]|\.\d+/g, '')
    const name = `${time}-${identity.status().clusterId ?? host.cluster}.qbk`
    const beganMs = clock.now()
    let record: (() => Promise<void>) | undefined
    let warnings: BackupProgress['warnings']
    const chunks = this.#read({
      skip,
      signal: this.#closed.signal,
      onProgress({ current, ...done }) {
        warnings = done.warnings
        if (current === undefined) return
        const { section, progress } = current
        operations.report({
          kind: 'backup',
          subject: 'the cluster',
          step: `reading ${section}`,
          progress,
        })
      },
      deferRecord: (deferred) => (record = deferred),
    })
    await this.#write(chunks[Symbol.asyncIterator](), name)
    const isComplete = record !== undefined
    await record?.()
    const fields = { name, ms: Math.round(clock.now() - beganMs), isComplete }
    if (warnings === undefined) logger.info(fields, 'a backup was stored')
    else logger.warn({ alarm: 'backup-warning', ...fields, warnings }, 'a backup has warnings')
    if (isComplete) this.#endAlarm()
  }

  /** Passes a backup to `write`, and aborts its signal unless it stores the whole stream. */
  async #write(chunks: AsyncIterator<Uint8Array>, name: string): Promise<void> {
    const { clock } = this.#subject.host
    const upload = (this.#upload = new AbortController())
    const { signal } = upload
    // A backup that is refused fails here, before `write` has created a file.
    let next = await chunks.next()
    let readMs = clock.now()
    let isRead = false
    async function* stream(): AsyncGenerator<Uint8Array> {
      for (; next.done !== true; next = await chunks.next()) {
        readMs = clock.now()
        yield next.value
      }
      // A reader that outlives this attempt gets an error, and never a clean end of a truncated stream.
      if (signal.aborted) throw new QuorateError('ABORTED', 'the backup is incomplete')
      isRead = true
    }
    const limitMs = (): number => (isRead ? this.#finishMs : STALLED_MS)
    const leftMs = (): number => readMs + limitMs() - clock.now()
    try {
      const writing = Promise.resolve(this.#schedule.write(stream(), { name, signal }))
      while ((await within(clock, writing, leftMs(), { signal })) === 'late') {
        if (leftMs() > 0) continue
        const message = `write has made no progress for ${limitMs()} ms`
        if (isRead)
          this.#finishMs = Math.min(
            2 * this.#finishMs,
            Math.max(this.#schedule.everyMs, STALLED_MS),
          )
        throw new QuorateError('TIMEOUT', message)
      }
      await writing
      if (!isRead) {
        const message = 'write has returned before the end of the stream: await the whole upload'
        throw new QuorateError('INVALID_ARGUMENT', message)
      }
    } catch (error) {
      upload.abort(error)
      throw error
    } finally {
      this.#upload = undefined
      // Releases the snapshots of the shards.
      await chunks.return?.()
    }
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
