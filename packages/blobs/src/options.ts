// The options of a blob store, their defaults, and the checks of options and arguments.
import type { Cluster } from '@quorate/cluster'
import type { AbortOptions } from '@quorate/core'
import { QuorateError, isId } from '@quorate/core'
import { checkInteger, rejectUnknownOptions, requirePart } from '@quorate/core/internal'
import type { BasicKv, HostedKv, KvIdentity } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import type { BlobsSimulation } from './blocks/simulated-files.ts'

/** Options of `createBlobs`; `signal` aborts only the opening. */
export interface BlobsOptions extends AbortOptions {
  /** The host whose connections carry blocks to and from its peers. */
  readonly host: Host
  /**
   * The key-value store for the metadata, which is kept under `blobs/NAME/`.
   *
   * Pass the same store on every host. Blobs follow the cluster of a managed store.
   */
  readonly kv: BasicKv
  /** The directory for this host's blocks; created if it is missing. */
  readonly directory: string
  /**
   * Distinguishes the blob stores of one cluster: 1 to 32 characters of `A-Z a-z 0-9 _ -`.
   *
   * @defaultValue `'default'`
   */
  readonly name?: string | undefined
  /**
   * This host's failure domain, such as a rack.
   *
   * If hosts set different zones, an upload needs two zones.
   *
   * @defaultValue the host's zones in the cluster
   */
  readonly zone?: string | undefined
  /**
   * This host's relative share of blocks, 0 to 1,000; with 0 its blocks move to the others.
   *
   * @defaultValue 1
   */
  readonly weight?: number | undefined
  /**
   * Number of replicas of each block, 1 to 16.
   *
   * The largest value that any host has passed applies, so the number cannot be lowered.
   *
   * @defaultValue the cluster's replication factor; 3 without a cluster
   */
  readonly replicas?: number | undefined
  /**
   * Minimum number of replicas for a `put` on this host to succeed when no more can be written.
   *
   * @defaultValue a majority of `replicas`
   */
  readonly replicasMin?: number | undefined
  /**
   * The block size of uploads on this host, 1 KiB to 64 MiB.
   *
   * @defaultValue 8 MiB
   */
  readonly blockBytes?: number | undefined
  /**
   * Free disk space below which this host accepts no blocks, in bytes.
   *
   * @defaultValue 512 MiB
   */
  readonly reserveBytes?: number | undefined
  /**
   * The time limit of one step, such as a call of `kv` or the transfer of a block to one host.
   *
   * @defaultValue 30,000
   */
  readonly stepTimeoutMs?: number | undefined
  /**
   * How long abandoned uploads and replaced versions are kept; the same on all hosts.
   *
   * @defaultValue 600,000
   */
  readonly leaseMs?: number | undefined
  /**
   * How long a host may be unreachable before other hosts take over its blocks.
   *
   * @defaultValue as for the cluster, or 600,000
   */
  readonly replaceAfterMs?: number | undefined
  /**
   * Pause between passes of repair and garbage collection, in milliseconds.
   *
   * With 0, only `maintain()` runs a pass.
   *
   * @defaultValue 300,000
   */
  readonly maintainEveryMs?: number | undefined
  /**
   * Read rate of the background scrub.
   *
   * With 0, only `scrub()` runs a scrub.
   *
   * @defaultValue 4 MiB per second
   */
  readonly scrubBytesPerSecond?: number | undefined
  /**
   * Runs the store on a simulated disk.
   *
   * @defaultValue the machine's file system
   */
  readonly simulation?: BlobsSimulation | undefined
}

const MIB = 1024 * 1024
const TIMER_MS_MAX = 2 ** 31 - 1
export const BLOCK_BYTES_MAX: number = 64 * MIB
export const NAME_BYTES_MAX = 1024

type Optional = 'zone' | 'replicas' | 'replicasMin' | 'replaceAfterMs' | 'simulation'
/** The options with their defaults. */
type Defaulted = Pick<BlobsOptions, Optional> & {
  readonly [K in Exclude<keyof BlobsOptions, Optional | 'signal'>]: NonNullable<BlobsOptions[K]>
}

/** The options, and what `kv` tells about its cluster if it runs on this host. */
export interface Settings extends Defaulted {
  readonly cluster: Cluster | undefined
  readonly identity: KvIdentity | undefined
  readonly kvName: string | undefined
}

/** Checks the options and fills in defaults. */
export function settingsOf(options: BlobsOptions): Settings {
  const { host, kv, directory, name = 'default', zone } = options
  const integer = (key: keyof BlobsOptions, min: number, max?: number): number | undefined =>
    optionalInteger(key, options[key], min, max)
  const settings: Defaulted = {
    host,
    kv,
    directory,
    name,
    zone,
    weight: integer('weight', 0, 1000) ?? 1,
    replicas: integer('replicas', 1, 16),
    replicasMin: integer('replicasMin', 1, options.replicas ?? 16),
    blockBytes: integer('blockBytes', 1024, BLOCK_BYTES_MAX) ?? 8 * MIB,
    reserveBytes: integer('reserveBytes', 0) ?? 512 * MIB,
    stepTimeoutMs: integer('stepTimeoutMs', 100, TIMER_MS_MAX) ?? 30_000,
    leaseMs: integer('leaseMs', 1000, TIMER_MS_MAX) ?? 600_000,
    replaceAfterMs: integer('replaceAfterMs', 0),
    simulation: options.simulation,
    maintainEveryMs: integer('maintainEveryMs', 0, TIMER_MS_MAX) ?? 300_000,
    scrubBytesPerSecond: integer('scrubBytesPerSecond', 0) ?? 4 * MIB,
  }
  rejectUnknownOptions(options, [...Object.keys(settings), 'signal'], 'createBlobs')
  requirePart('the host of createBlobs', host, ['serve', 'call'], 'store.host')
  requirePart('the kv of createBlobs', kv, ['compareAndSet', 'scan'], 'store.kv')
  if (typeof directory !== 'string' || directory === '') throw invalid('directory', 'a path')
  if (!isId(name) || name.length > 32)
    throw invalid('name', '1 to 32 of A-Z, a-z, 0-9, "_" and "-"')
  if (zone !== undefined && !isId(zone))
    throw invalid('zone', '1 to 64 of A-Z, a-z, 0-9, "_" and "-"')
  const { cluster, identity, name: kvName } = kv as Partial<HostedKv>
  return {
    ...settings,
    cluster: cluster?.host.id === host.id ? cluster : undefined,
    identity,
    kvName,
  }
}

/** Returns an option that is absent or an integer within bounds. */
export function optionalInteger(
  option: string,
  value: unknown,
  min: number,
  max?: number,
): number | undefined {
  return value === undefined ? undefined : checkInteger(option, value, min, max)
}

/** Refuses text that is too long or that UTF-8 cannot represent. */
export function checkText(what: string, text: unknown, bytesMax: number): void {
  if (typeof text !== 'string') throw new TypeError(`${what} must be a string, got ${typeof text}`)
  const size = Buffer.byteLength(text)
  if (size > bytesMax) {
    throw new QuorateError('LIMIT_EXCEEDED', `${what} has ${size} bytes; use at most ${bytesMax}`, {
      details: { size, limit: bytesMax },
    })
  }
  if (!text.isWellFormed()) {
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `${what} has a lone surrogate; use well-formed Unicode`,
    )
  }
}

/** Refuses what cannot name a blob. */
export function checkName(name: string): void {
  checkText('the name of a blob', name, NAME_BYTES_MAX)
  if (name === '')
    throw new QuorateError('INVALID_ARGUMENT', 'the name of a blob must not be empty')
}

function invalid(option: string, expected: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `${option} must be ${expected}`, {
    details: { option },
  })
}
