// The validated options and the progress of one backup or restore.
import { QuorateError, abortError, encodeUtf8, flatPrefix } from '@quorate/core'
import type { CallOptions, Key, KeyPart } from '@quorate/core'
import type { OptionNames } from '@quorate/core/internal'
import type { BackupOptions, BackupProgress, RestoreOptions, SectionContents } from './api.ts'
import type { RestoreAttempt } from './closing.ts'

const TIMEOUT_MS = 60_000
/** These names are valid in `skip` even if the cluster has no such data, so that one script fits all clusters. */
const BUILT_IN = ['keys', 'users', 'topics', 'blobs', 'versions']

/** The `skip` of a schedule. It defines a complete backup, and may name data that the cluster does not have. */
export const SCHEDULED_SKIP: unique symbol = Symbol.for('@quorate/scheduled-skip')

/** The options that a restore accepts. */
export const RESTORE_OPTIONS: OptionNames<RestoreOptions> = {
  signal: true,
  timeoutMs: true,
  onProgress: true,
  skip: true,
  compress: true,
  overwrite: true,
  prefix: true,
  users: true,
  dryRun: true,
  confirm: true,
}

/** One running backup or restore. */
export class BackupJob {
  /** The options of each request. */
  readonly call: CallOptions
  readonly overwrite: boolean
  readonly compress: boolean
  readonly skip: readonly string[]
  readonly prefix: Uint8Array | undefined
  readonly users: readonly string[]
  readonly dryRun: boolean
  readonly confirm: RestoreOptions['confirm']
  readonly deferRecord: BackupOptions['deferRecord']
  progress: BackupProgress = { entries: 0, bytes: 0, shards: 0 }
  /** Whether data is left out, so that a backup does not count as the cluster's last one. */
  isPartial = false
  /** In a restore: the cluster IDs of the backup, from its header on. */
  origin: readonly string[] = []
  /** In a restore: the attempt; absent if the target cannot be closed. */
  attempt: RestoreAttempt | undefined
  /** In a backup: the groups that `skip` leaves out. */
  skippedGroups: readonly string[] = []
  readonly #scheduledSkip: readonly string[]
  readonly #onProgress: RestoreOptions['onProgress']

  constructor({
    signal,
    timeoutMs = TIMEOUT_MS,
    skip = [],
    users = [],
    [SCHEDULED_SKIP]: scheduledSkip = [],
    ...options
  }: BackupOptions &
    RestoreOptions<Key | readonly KeyPart[]> & { readonly [SCHEDULED_SKIP]?: readonly string[] }) {
    const { dryRun = false, confirm, deferRecord } = options
    const flat = flatPrefix(options.prefix)
    const prefix = typeof flat === 'string' ? encodeUtf8(flat) : flat
    if (!Array.isArray(skip) || skip.some((name) => typeof name !== 'string'))
      throw invalid(`skip must be an array such as ['blobs'], got ${JSON.stringify(skip)}`)
    if (!Array.isArray(users))
      throw invalid(`users must be an array such as ['shop'], got a ${typeof users}`)
    if (users.length > 0 && (prefix !== undefined || skip.includes('users')))
      throw invalid('users (--users) must not be combined with prefix, or with skipping users')
    if (typeof dryRun !== 'boolean')
      throw invalid(`dryRun must be a boolean, got a ${typeof dryRun}`)
    for (const [name, value] of Object.entries({ confirm, deferRecord })) {
      if (value !== undefined && typeof value !== 'function')
        throw invalid(`${name} must be a function, got a ${typeof value}`)
    }
    if (prefix !== undefined && !(prefix instanceof Uint8Array && prefix.length > 0))
      throw invalid(
        'prefix must be a non-empty string, Uint8Array or tuple; omit it to restore everything',
      )
    if (prefix !== undefined && skip.includes('keys'))
      throw invalid('prefix restores only keys, so skip must not include keys')
    this.prefix = prefix
    this.dryRun = dryRun
    this.confirm = confirm
    this.deferRecord = deferRecord
    this.call = { signal, timeoutMs }
    this.overwrite = options.overwrite === true
    this.compress = options.compress !== false
    this.skip = [...skip, ...scheduledSkip]
    this.#scheduledSkip = scheduledSkip
    this.users = users
    this.#onProgress = options.onProgress
  }

  /** Whether an earlier restore has closed data, which therefore cannot be compared with the backup. */
  get findsClosed(): boolean {
    return this.attempt?.found.restore !== undefined
  }

  /** Whether a restore includes a section, `keys` or `versions`. */
  includes(name: string): boolean {
    return this.prefix === undefined ? !this.skip.includes(name) : name === 'keys'
  }

  /** Refuses misspelt names in `skip`, and warns of each section that is skipped. */
  checkSkip(names: readonly string[], what: 'backup' | 'restore'): void {
    const skipped = this.dryRun ? 'would skip' : 'skipped'
    for (const name of new Set(this.skip)) {
      const isScheduled = this.#scheduledSkip.includes(name)
      const isGroup = what === 'backup' && (this.skippedGroups.includes(name) || name.endsWith('*'))
      if (names.includes(name)) {
        this.isPartial ||= !isScheduled
        this.warn(`the ${what} ${skipped} ${name}, as requested`)
      } else if (!BUILT_IN.includes(name) && !isScheduled && !isGroup) {
        const message = `cannot skip ${JSON.stringify(name)}: the sections are ${names.join(', ')}`
        throw invalid(message)
      }
    }
  }

  /** Refuses names in `users` that the manifest of the backup's users lacks. */
  checkUsers(manifest: unknown): void {
    const names: readonly unknown[] = Array.isArray(manifest) ? manifest : []
    const unknown = this.users.find((name) => name !== '*' && !names.includes(name))
    if (unknown === undefined) return
    throw invalid(`the backup has no user ${JSON.stringify(unknown)}: correct users (--users)`)
  }

  checkSignal(what: string): void {
    if (this.call.signal?.aborted === true) throw abortError(this.call.signal, what)
  }

  report(change: Partial<BackupProgress>, current?: BackupProgress['current']): void {
    this.progress = { ...this.progress, ...change }
    this.#onProgress?.(current ? { ...this.progress, current } : this.progress)
  }

  completed(section: SectionContents): void {
    this.report({ sections: [...(this.progress.sections ?? []), section] })
  }

  warnPartial(warning: string): void {
    this.isPartial = true
    this.warn(warning)
  }

  warn(warning: string): void {
    this.progress = { ...this.progress, warnings: [...(this.progress.warnings ?? []), warning] }
  }
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
