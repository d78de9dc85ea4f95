// A custom store's section of a backup. It contains one snapshot of each shard, in shard order. A
// manifest describes the section.
//
// A store is defined either with the option `initial` (one state per shard) or with the option
// `perKey` (one record per key).
import { QuorateError } from '@quorate/core'
import type { CallOptions, Clock, ShardId } from '@quorate/core'
import { inTurns } from '@quorate/runtime/internal'
import type { Discarded } from '../backup/api.ts'
import { Discards } from '../backup/discards.ts'
import { fromJson } from '../protocol/sections.ts'
import type { Captured, CutOutcome, CutStep } from '../protocol/sections.ts'
import type { CutSection } from '../backup/section-cut.ts'
import type { SectionRestoreOptions, SectionSummary } from '../backup/section.ts'
import type { RestoreStep } from './restorable-machine.ts'
import {
  cutStore,
  describeShard,
  exportAlone,
  exportCaptured,
  sendBackupRequest,
} from './section-export.ts'
import {
  RECORDS,
  importRepartitioned,
  importSnapshots,
  repartitionedSizes,
} from './section-import.ts'
import { PER_KEY_FORMAT, WITH_CALLERS, layoutOf } from './section-manifest.ts'
import type { Manifest } from './section-manifest.ts'
import { ShardUpload } from './shard-upload.ts'
import { protocolOf } from './form-protocol.ts'
import { servingUnder } from './store-access.ts'
import type { ServingShards, StoreAccess } from './store-access.ts'

/** The shards into which a backup is restored. */
type Target = ServingShards & Pick<Manifest, 'hashing'>

/** Exports and imports all shards of a custom store. */
export class StoreSection implements CutSection {
  readonly name: string
  readonly #store: StoreAccess
  #uploads = 0

  constructor(kind: string, store: StoreAccess) {
    this.name = kind
    this.#store = store
  }

  get clock(): Clock {
    return this.#store.cluster.host.clock
  }

  cut(step: CutStep, options: CallOptions): Promise<CutOutcome> {
    return cutStore(this.#store, step, options)
  }

  export(options: CallOptions, captured?: Captured): AsyncGenerator<Uint8Array, SectionSummary> {
    return captured ? exportCaptured(this.#store, captured, options) : exportAlone(this, options)
  }

  async check(
    { manifest }: SectionSummary,
    { overwrite, pass, ...options }: SectionRestoreOptions,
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
    const target = await this.#target(options)
    const hasSameShards = shards === target.shards && hashing === target.hashing
    if (!hasSameShards && !protocolOf(this.#store.spec).hasRecords) {
      const message = `${this.name} was backed up with another partitioner, of ${shards} shards: open the store with that partitioner`
      throw new QuorateError('INVALID_OPTIONS', message)
    }
    if (storeVersion > this.#store.spec.program.version) {
      const message = `${this.name} was backed up at version ${storeVersion}, and this host runs version ${this.#store.spec.program.version}: deploy version ${storeVersion} first`
      throw new QuorateError('STORAGE_VERSION_MISMATCH', message)
    }
    if ((await this.#shardsWithData(target, options, pass)) > 0 && !overwrite)
      throw new QuorateError('CONFLICT', `${this.name} has data`)
    // The manifest's shard sizes apply only if the store is sharded in the same way as the backup.
    // Otherwise the sizes depend on which shard each key goes to, so `previewImport` computes and
    // checks them.
    if (version > 1 && hasSameShards && sizes !== undefined) await target.checkSizes(sizes, options)
  }

  async previewImport(
    section: AsyncIterable<Uint8Array>,
    { overwrite, ...options }: SectionRestoreOptions,
  ): Promise<readonly Discarded[]> {
    const target = await this.#target(options)
    const { records, isRepartitioned } = await this.#readLayout(section, target)
    if (isRepartitioned) await target.checkSizes(await repartitionedSizes(records, target), options)
    const discards = new Discards(this.name, {
      shards: 'shard states, with all changes since the backup',
    })
    if (overwrite) discards.add('shards', await this.#shardsWithData(target, options))
    return discards.list()
  }

  /** With the pass of a restore, it first settles the commands in flight. */
  async #shardsWithData(target: Target, options: CallOptions, pass?: number): Promise<number> {
    const existing = (await this.#store.exists(options)) ? target.shards : 0
    let count = 0
    for (let shard = 0; shard < existing; shard++) {
      if (pass !== undefined)
        await sendBackupRequest(target, shard, { op: 'settle', pass }, options)
      if ((await describeShard(target, shard, options)).hasData) count++
    }
    return count
  }

  async import(
    section: AsyncIterable<Uint8Array>,
    { signal, timeoutMs, pass }: SectionRestoreOptions,
  ): Promise<void> {
    const { id, clock, limits } = this.#store.cluster.host
    const target = await this.#target({ signal, timeoutMs })
    const open = (shard: ShardId): ShardUpload =>
      new ShardUpload({
        id: `${id}/${clock.wallNow()}/${this.#uploads++}`,
        pageBytesMax: Math.floor(limits.commandBytesMax / 2),
        options: { signal, timeoutMs },
        propose: (step, options) => this.#step(target, shard, { ...step, pass }, options),
      })
    const { records, isRepartitioned } = await this.#readLayout(section, target)
    if (isRepartitioned) await importRepartitioned(records, target, open)
    else await importSnapshots(records, open)
  }

  /**
   * Reads the section's first entry, `layout`, which says how the backup is sharded. Returns the
   * remaining entries as `records`. `isRepartitioned` is true if the store is sharded differently
   * from the backup, so that the keys must be redistributed.
   */
  async #readLayout(
    section: AsyncIterable<Uint8Array>,
    { shards, hashing }: Target,
  ): Promise<{ readonly records: AsyncIterable<Uint8Array>; readonly isRepartitioned: boolean }> {
    const { cluster, spec } = this.#store
    if (!protocolOf(spec).hasRecords) return { records: section, isRepartitioned: false }
    const records = inTurns(cluster.host.clock, section)
    const first = (await records.next()).value as Uint8Array | undefined
    // Only a backup of a store with `initial` has no `layout`. `check` refuses to restore such a
    // backup into this store, which has `perKey`.
    if (first?.[0] !== RECORDS.layout) return { records, isRepartitioned: false }
    const layout = fromJson(first.subarray(1)) as Pick<Manifest, 'shards' | 'hashing'>
    return { records, isRepartitioned: layout.shards !== shards || layout.hashing !== hashing }
  }

  async #step(
    target: Target,
    shard: ShardId,
    step: RestoreStep,
    options: CallOptions,
  ): Promise<void> {
    const problem = fromJson(
      await sendBackupRequest(target, shard, step, { ...options, write: true }),
    ) as string | null
    if (problem !== null)
      throw new QuorateError(
        'CONFLICT',
        `cannot restore shard ${shard} of ${this.name}: ${problem}`,
      )
  }

  async #target(options: CallOptions): Promise<Target> {
    await this.#store.cluster.refresh(options)
    await this.#store.exists(options)
    const layouts = this.#store.routes.layouts()
    if (layouts?.isRunning === true)
      throw new QuorateError(
        'CONFLICT',
        `store "${this.#store.spec.name}" is being resharded: restore it once that is complete`,
      )
    return { ...servingUnder(this.#store, layouts), ...layoutOf(this.#store) }
  }
}
