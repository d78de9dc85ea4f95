// The backup section of a custom store: one snapshot of each shard, in the order of the shards.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { inTurns } from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../api/sets.ts'
import type { Discarded } from '../backup/api.ts'
import { Discards } from '../backup/discards.ts'
import { transformed } from '../backup/records.ts'
import { remoteSection } from '../backup/remote-section.ts'
import { fromJson, toJson } from '../backup/section-protocol.ts'
import { encodeWithData } from '../protocol/admin.ts'
import type { BackupSection, SectionRestoreOptions, SectionSummary } from '../backup/section.ts'
import { CallerSupport } from './caller-support.ts'
import type { RestoreStep } from './restorable-machine.ts'
import {
  RECORDS,
  importRepartitioned,
  importSnapshots,
  repartitionedSizes,
} from './section-import.ts'
import type { ShardBackupRequest, ShardDescription } from './shard-backup.ts'
import { ShardUpload } from './shard-upload.ts'
import { TAGS, tagged } from './tags.ts'
import { protocolOf } from './form-protocol.ts'
import type { StoreAccess } from './store-shard.ts'

const PER_KEY_FORMAT = 3
/** Added to the format if a shard has the tables of callers, so that release 0.4.0 refuses the backup. */
const WITH_CALLERS = 2
const ATTEMPTS_MAX = 5
const REPLICA_LOST = new Set([
  'UNAVAILABLE',
  'NOT_LEADER',
  'NO_QUORUM',
  'TIMEOUT',
  'OUTCOME_UNKNOWN',
  'CLOSED',
  'ABORTED',
])

interface Manifest {
  /** The highest format of the snapshots, 1 or 2; 3 for a store with `perKey`, so that release 0.3.0 refuses it. */
  readonly version: number
  /** The highest version of the store's definition among the shards. Default 1. */
  readonly storeVersion: number
  readonly shards: number
  /** The fingerprint of the partitioner. */
  readonly hashing: number
  /** The bytes of each shard that count against the quota. */
  readonly sizes?: readonly number[]
}

/** What the section needs of its store. */
export interface BackedUpStore extends StoreAccess, Pick<Manifest, 'hashing'> {
  readonly kind: string
  /** Rejects with `NO_SPACE` unless shards of these sizes fit. */
  checkSizes(sizes: readonly number[], options: CallOptions): Promise<void>
}

/** Exports and imports all shards of a custom store. */
export class StoreSection implements BackupSection {
  readonly name: string
  readonly #store: BackedUpStore
  #uploads = 0

  constructor(store: BackedUpStore) {
    this.name = store.kind
    this.#store = store
  }

  async *export(options: CallOptions): AsyncGenerator<Uint8Array, SectionSummary> {
    const shards = await this.#existingShards(options)
    let bytes = 0
    /** `NaN` if the count is unknown, since a host of release 0.4.0 reports none. */
    let records = 0
    const sizes: number[] = []
    let needsCallers = false
    const { hashing, spec } = this.#store
    const manifest = { version: 1, storeVersion: 1, shards, sizes, hashing }
    if (protocolOf(spec).hasRecords && shards > 0) {
      manifest.version = PER_KEY_FORMAT
      yield tagged(RECORDS.layout, toJson({ shards, hashing }))
    }
    for (let shard = 0; shard < shards; shard++) {
      const exported = yield* this.#exportShard(shard, options)
      bytes += exported.bytes
      records += exported.records
      // Asked afterwards, because a migration may have come just before the snapshot.
      const { version, hasCallers, bytes: size = 0 } = await this.#describe(shard, options)
      sizes.push(size)
      needsCallers ||= hasCallers === true
      if (version === undefined) continue
      manifest.version = Math.max(manifest.version, 2)
      manifest.storeVersion = Math.max(manifest.storeVersion, version)
    }
    if (needsCallers) manifest.version += WITH_CALLERS
    const isCounted = protocolOf(spec).hasRecords && !Number.isNaN(records)
    return { counts: { ...(isCounted && { records }), shards, bytes }, manifest }
  }

  async *#exportShard(
    shard: ShardId,
    options: CallOptions,
  ): AsyncGenerator<Uint8Array, Record<'bytes' | 'records', number>> {
    for (let attempt = 1; ; attempt++) {
      const { host } = await this.#describe(shard, options)
      const replica = remoteSection(
        { name: `shard ${shard}` },
        (request, call) => this.#send(shard, request, { ...call, host }),
        this.#store.cluster.host.limits.commandBytesMax,
      )
      let bytes = 0
      yield tagged(RECORDS.begin)
      try {
        const { counts } = yield* transformed(replica.export(options), async function* (chunks) {
          for await (const chunk of chunks) {
            bytes += chunk.length
            yield tagged(RECORDS.data, chunk)
          }
        })
        yield tagged(RECORDS.end)
        return { bytes, records: counts['records'] ?? Number.NaN }
      } catch (error) {
        if (!isQuorateError(error) || !REPLICA_LOST.has(error.code) || attempt === ATTEMPTS_MAX)
          throw error
      }
    }
  }

  async check(
    { manifest }: SectionSummary,
    { overwrite, ...options }: SectionRestoreOptions,
  ): Promise<void> {
    const {
      version: format = 0,
      storeVersion = 1,
      shards,
      hashing,
      sizes,
    } = (manifest ?? {}) as Partial<Manifest>
    const version = format > PER_KEY_FORMAT ? format - WITH_CALLERS : format
    if (version !== 1 && version !== 2 && version !== PER_KEY_FORMAT) {
      throw new QuorateError(
        'STORAGE_VERSION_MISMATCH',
        `${this.name} was backed up by a newer release: upgrade the hosts`,
      )
    }
    const form = version === PER_KEY_FORMAT ? 'perKey' : 'initial'
    if (form !== this.#store.spec.program.form) {
      const message = `${this.name} was backed up as a store with ${form}, and a store cannot change its form: define it with ${form}, or leave it out with skip (--skip)`
      throw new QuorateError('INVALID_OPTIONS', message)
    }
    const hasSameShards = shards === this.#store.shards && hashing === this.#store.hashing
    if (!hasSameShards && !protocolOf(this.#store.spec).hasRecords) {
      const message = `${this.name} was backed up with another partitioner, of ${shards} shards: open the store with that partitioner`
      throw new QuorateError('INVALID_OPTIONS', message)
    }
    if (storeVersion > this.#store.spec.program.version) {
      const message = `${this.name} was backed up at version ${storeVersion}, and this host runs version ${this.#store.spec.program.version}: deploy version ${storeVersion} first`
      throw new QuorateError('STORAGE_VERSION_MISMATCH', message)
    }
    if (version > 1 && (await this.#describe(0, options)).readsFormat2 !== true) {
      const message = `${this.name} was backed up by release 0.3.0 or later: upgrade and start all hosts`
      throw new QuorateError('STORAGE_VERSION_MISMATCH', message)
    }
    if (format !== version) await new CallerSupport(this.#store.cluster).confirm(options)
    if ((await this.#shardsWithData(options)) > 0 && !overwrite)
      throw new QuorateError('CONFLICT', `${this.name} has data`)
    // The sizes of other shards depend on the keys, so `previewImport` checks them.
    if (version > 1 && hasSameShards && sizes !== undefined)
      await this.#store.checkSizes(sizes, options)
  }

  async previewImport(
    section: AsyncIterable<Uint8Array>,
    { overwrite, ...options }: SectionRestoreOptions,
  ): Promise<readonly Discarded[]> {
    const { records, isRepartitioned } = await this.#readLayout(section)
    if (isRepartitioned)
      await this.#store.checkSizes(
        await repartitionedSizes(records, this.#store.spec.partitioner),
        options,
      )
    const discards = new Discards(this.name, {
      shards: 'shard states, with all changes since the backup',
    })
    if (overwrite) discards.add('shards', await this.#shardsWithData(options))
    return discards.list()
  }

  async #shardsWithData(options: CallOptions): Promise<number> {
    const existing = await this.#existingShards(options)
    let count = 0
    for (let shard = 0; shard < existing; shard++)
      if ((await this.#describe(shard, options)).hasData) count++
    return count
  }

  async import(
    section: AsyncIterable<Uint8Array>,
    { signal, timeoutMs }: SectionRestoreOptions,
  ): Promise<void> {
    const { id, clock, limits } = this.#store.cluster.host
    const open = (shard: ShardId): ShardUpload =>
      new ShardUpload({
        id: `${id}/${clock.wallNow()}/${this.#uploads++}`,
        pageBytesMax: Math.floor(limits.commandBytesMax / 2),
        options: { signal, timeoutMs },
        propose: (step, options) => this.#step(shard, step, options),
      })
    const { records, isRepartitioned } = await this.#readLayout(section)
    if (isRepartitioned) await importRepartitioned(records, this.#store.spec.partitioner, open)
    else await importSnapshots(records, open)
  }

  /** Finds out from the first record whether the keys must go to other shards. */
  async #readLayout(
    section: AsyncIterable<Uint8Array>,
  ): Promise<{ readonly records: AsyncIterable<Uint8Array>; readonly isRepartitioned: boolean }> {
    const { cluster, spec, shards, hashing } = this.#store
    if (!protocolOf(spec).hasRecords) return { records: section, isRepartitioned: false }
    const records = inTurns(cluster.host.clock, section)
    const first = (await records.next()).value as Uint8Array | undefined
    // Any other first record belongs to a store with `initial`, which `check` refuses.
    if (first?.[0] !== RECORDS.layout) return { records, isRepartitioned: false }
    const layout = fromJson(first.subarray(1)) as Pick<Manifest, 'shards' | 'hashing'>
    return { records, isRepartitioned: layout.shards !== shards || layout.hashing !== hashing }
  }

  async #step(shard: ShardId, step: RestoreStep, options: CallOptions): Promise<void> {
    const problem = fromJson(await this.#send(shard, step, { ...options, write: true })) as
      | string
      | null
    if (problem !== null)
      throw new QuorateError(
        'CONFLICT',
        `cannot restore shard ${shard} of ${this.name}: ${problem}`,
      )
  }

  async #existingShards(options: CallOptions): Promise<number> {
    await this.#store.cluster.refresh(options)
    return (await this.#store.exists(options)) ? this.#store.shards : 0
  }

  async #describe(shard: ShardId, options: CallOptions): Promise<ShardDescription> {
    return fromJson(await this.#send(shard, { op: 'describe' }, options)) as ShardDescription
  }

  #send(
    shard: ShardId,
    request: ShardBackupRequest,
    options: ShardCallOptions,
  ): Promise<Uint8Array> {
    return this.#store.send(shard, tagged(TAGS.backup, encodeWithData(request)), options)
  }
}
