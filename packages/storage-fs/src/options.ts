// What a user can set, with its defaults and bounds.
import { QuorateError } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'
import { SEGMENT_HEADER_BYTES } from './format/layout.ts'

/** Options of {@link fsStorage}. */
export interface FsStorageOptions {
  /**
   * Size of a log segment in bytes, from 16,384 to 1,073,741,824.
   *
   * Segments are preallocated with zeros, so that a write neither changes the file size nor runs
   * out of disk space. Unless this option or `ballastBytes` is set, segments and the ballast start
   * at 1 MiB and grow to the default size with use.
   *
   * @defaultValue `33_554_432` (32 MiB)
   */
  readonly segmentBytes?: number | undefined
  /**
   * Action to take when log entries are corrupt.
   *
   * - `halt`: opening the storage, or loading the group, fails with `STORAGE_CORRUPT`.
   * - `repair`: the entries are reported as faulty, so that the consensus algorithm can fetch them
   *   from peers.
   *
   * Corruption that no peer could repair always halts.
   *
   * @defaultValue `'halt'`
   */
  readonly onDamage?: 'halt' | 'repair' | undefined
  /**
   * Free disk space below which `spaceLow` is set, in bytes.
   *
   * @defaultValue `4 * segmentBytes`
   */
  readonly lowWaterBytes?: number | undefined
  /**
   * Size of the ballast file, in bytes.
   *
   * The file is deleted when the disk is full, so that the log can still be written and compacted.
   * With 0, there is no ballast file, and the last segment is not reserved for compaction.
   *
   * @defaultValue `segmentBytes`
   */
  readonly ballastBytes?: number | undefined
  /**
   * Rate at which finished segments and snapshots are checked in the background.
   *
   * Scrubbing detects corruption while peers still have the data. 0 disables scrubbing.
   *
   * @defaultValue `262_144` (256 KiB)
   */
  readonly scrubBytesPerSecond?: number | undefined
  /**
   * Whether a torn write at the end of the log fails with `STORAGE_CORRUPT` instead of being
   * truncated.
   *
   * Without a later write, a torn write looks like an acknowledged write that was corrupted
   * afterwards. If that risk is unacceptable, enable this option, and rebuild a host that fails to
   * open from its peers.
   *
   * @defaultValue `false`
   */
  readonly strictTail?: boolean | undefined
  /**
   * Idle time after which a marker records that the last write is durable, in milliseconds.
   *
   * @defaultValue `50`
   */
  readonly markerIdleMs?: number | undefined
  /**
   * Size of the ring buffer to the writer thread in bytes, from 4,096 to 1,073,741,824.
   *
   * @defaultValue `16_777_216` (16 MiB)
   */
  readonly ringBytes?: number | undefined
  /**
   * Whether to lock the directory while the storage is open.
   *
   * Two processes in one directory destroy each other's data. Disable the lock only if something
   * else ensures exclusive access, such as a volume that only one container can mount.
   *
   * @defaultValue `true`
   */
  readonly lock?: boolean | undefined
}

/** Options with every default filled in. */
export type ResolvedOptions = {
  readonly [Name in keyof FsStorageOptions]-?: NonNullable<FsStorageOptions[Name]>
}

/**
 * Fills in defaults.
 *
 * @throws QuorateError `INVALID_OPTIONS` where one is unknown or out of range
 */
export function resolveOptions(options: FsStorageOptions): ResolvedOptions {
  const segmentBytes = options.segmentBytes ?? 33_554_432
  const resolved: ResolvedOptions = {
    segmentBytes,
    onDamage: options.onDamage ?? 'halt',
    lowWaterBytes: options.lowWaterBytes ?? 4 * segmentBytes,
    ballastBytes: options.ballastBytes ?? segmentBytes,
    scrubBytesPerSecond: options.scrubBytesPerSecond ?? 262_144,
    strictTail: options.strictTail ?? false,
    markerIdleMs: options.markerIdleMs ?? 50,
    ringBytes: options.ringBytes ?? 16_777_216,
    lock: options.lock ?? true,
  }
  rejectUnknownOptions(options, Object.keys(resolved), 'fsStorage')
  range('segmentBytes', resolved.segmentBytes, 4 * SEGMENT_HEADER_BYTES, 1_073_741_824)
  range('lowWaterBytes', resolved.lowWaterBytes, 0, Number.MAX_SAFE_INTEGER)
  range('ballastBytes', resolved.ballastBytes, 0, 1_099_511_627_776)
  range('scrubBytesPerSecond', resolved.scrubBytesPerSecond, 0, 1_073_741_824)
  range('markerIdleMs', resolved.markerIdleMs, 0, 86_400_000)
  range('ringBytes', resolved.ringBytes, 4096, 1_073_741_824)
  if (!['halt', 'repair'].includes(resolved.onDamage)) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `onDamage must be "halt" or "repair", not "${resolved.onDamage}"`,
    )
  }
  for (const name of ['strictTail', 'lock'] as const) {
    if (typeof resolved[name] !== 'boolean')
      throw new QuorateError('INVALID_OPTIONS', `${name} must be true or false`)
  }
  return resolved
}

function range(name: string, value: number, min: number, max: number): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return
  throw new QuorateError(
    'INVALID_OPTIONS',
    `${name} must be an integer from ${min} to ${max}, not ${value}`,
  )
}
