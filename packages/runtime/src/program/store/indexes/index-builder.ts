// A background job of every replica. It builds new secondary indexes by a scan of all records, and
// indexes the records that need a migration. It works in short steps, between which commands run.
import { ownTurn } from '../../../time/own-turn.ts'
import { ignore } from '../../../time/waiting.ts'
import type { Begin } from '../../limits/slow-functions.ts'
import { recordLimitOf } from '../../limits/time-limits.ts'
import type { BackgroundWork } from '../../replica/background.ts'
import type { ProgramContext } from '../../replica/context.ts'
import { trialOf } from '../migrations/store-trial.ts'
import type { RecordIndex } from '../records/record-index.ts'
import { migratedCopy, migrationCodeOf } from '../records/record-migration.ts'
import type { StoredRecord } from '../records/record.ts'
import { recordRunOf } from '../records/trial-migration.ts'
import type { SecondaryIndexes } from './secondary-indexes.ts'

/** A step ends at the first of these limits. `bytes` applies both to the records read from disk, and to new entries. */
const STEP = { records: 512, bytes: 1_048_576, ms: 2 }
/** The scan continues once fewer keys are pending. Commands on old records may keep a few pending. */
const PENDING_MIN = 64
/** A run ends after this many steps, so that the job can be closed. */
const STEPS_PER_RUN = 128
/** The pause while the replica applies a large batch or a snapshot, and the pause for any other reason. */
const PAUSE_MS = { busy: 20, other: 500 }

type Found = Parameters<SecondaryIndexes['add']>

export class IndexBuilder implements BackgroundWork {
  readonly #context: ProgramContext
  #code: string | undefined
  /** The last record that was logged as too large. */
  #loggedKey: string | undefined

  constructor(context: ProgramContext) {
    this.#context = context
  }

  dueInMs(): number {
    const { machine, replica } = this.#context
    const { indexes } = machine.records
    if (indexes.pending.size === 0 && !indexes.isScanning) return Infinity
    // A shard that a reshard has sealed never serves again.
    const mayServe = machine.handover === undefined || machine.handover.stage === 'filling'
    return mayServe && replica.status === 'open' ? 0 : Infinity
  }

  async run(): Promise<number> {
    const { host, logFields } = this.#context
    try {
      for (let steps = 0; steps < STEPS_PER_RUN && this.dueInMs() === 0; steps++) {
        await ownTurn(host.clock)
        const pauseMs = await this.step()
        if (pauseMs > 0) return pauseMs
      }
      return 0
    } catch (error) {
      host.logger.debug({ ...logFields, error }, 'the building of indexes will be retried')
      return PAUSE_MS.other
    }
  }

  /** Scans or indexes a few records, and resolves with the pause before the next step, in milliseconds. */
  async step(): Promise<number> {
    const { records, applying } = this.#context.machine
    const { indexes, indexStorage } = records
    if (this.dueInMs() > 0) return 0
    if (applying !== undefined || !indexStorage.canSave()) return PAUSE_MS.busy
    indexes.pause = this.#obstacleOf(records)
    if (indexes.pause !== undefined) return PAUSE_MS.other
    const { isBuilt: wasBuilt, pending } = indexes
    const pendingBefore = pending.size
    if (indexes.isScanning && pending.size < PENDING_MIN) await indexes.scan()
    else if (!indexes.hasOldRecords) this.#add(indexes, this.#read(records, ignore))
    else if (!(await this.#addMigrated(records))) return PAUSE_MS.other
    await indexStorage.save(Math.max(0, pendingBefore - pending.size), indexes.isBuilt && !wasBuilt)
    return indexes.pause === undefined ? 0 : PAUSE_MS.other
  }

  /** Indexes records until the step is full, or a record must wait. */
  #add(indexes: SecondaryIndexes, all: Iterable<Found>): void {
    const bytesMax = indexes.bytes + STEP.bytes
    for (const found of all) if (!indexes.add(...found) || indexes.bytes >= bytesMax) break
    const key = indexes.blockerOf()
    if (key === undefined || key === this.#loggedKey) return
    this.#loggedKey = key
    const { host, logFields } = this.#context
    const message =
      'a record has too many entries for an index; shorten its array, delete it, or drop the index'
    host.logger.error({ ...logFields, key }, message)
  }

  /**
   * A build must not take the last disk space. It also leaves a new migration to the trial, which
   * gives up at the first record that blocks the host, and waits while a migration blocks a peer.
   */
  #obstacleOf({ indexes, indexStorage }: RecordIndex): SecondaryIndexes['pause'] {
    const context = this.#context
    if (!indexes.isBuilt && indexStorage.isSpaceLow()) return 'disk space'
    if (!indexes.hasOldRecords) return undefined
    this.#code ??= migrationCodeOf(context.machine.program)
    const isOnTrial = trialOf(context).heldAt(context) !== undefined
    const mustWait = isOnTrial || context.slow.mustWait(recordRunOf(context, '', this.#code))
    return mustWait ? 'migration' : undefined
  }

  /** Resolves with false if a migration was stopped at its time limit. The next step skips that migration. */
  #addMigrated(records: RecordIndex): Promise<boolean> {
    const { machine, slow } = this.#context
    const { limits } = machine.program
    let all: readonly Found[] = []
    const work = (begin: Begin): void => {
      const isCurrent = records === machine.records && machine.applying === undefined
      all = isCurrent ? [...this.#read(records, begin)] : []
    }
    // The last argument runs before any further change is applied, and outside the time limit.
    return slow.run(limits[recordLimitOf(limits)], work, (hasFinished) => {
      if (hasFinished) this.#add(records.indexes, all)
    })
  }

  /** Reads the pending records of one step, and migrates copies of the old ones. It changes nothing. */
  *#read(records: RecordIndex, begin: Begin): Generator<Found> {
    const { clock } = this.#context.host
    const untilMs = clock.now() + STEP.ms
    let [count, bytes] = [0, 0]
    for (const key of records.indexes.pending) {
      const [stored, readBytes] = records.peek(key)
      const isOld = stored !== undefined && records.indexes.isOld(stored)
      yield [key, stored, isOld ? this.#migrated(key, stored, begin) : stored]
      bytes += readBytes
      if (++count === STEP.records || bytes >= STEP.bytes || clock.now() > untilMs) return
    }
  }

  /** Returns `stored` if its migration fails. The trial and the sweep report the error. */
  #migrated(key: string, stored: StoredRecord, begin: Begin): StoredRecord {
    const { machine, slow } = this.#context
    const { program, shard, timeMs: now } = machine
    // Revision 0 tells other hosts that they need not pause the shard's commands for this run.
    const run = { ...recordRunOf(this.#context, key, this.#code), revision: 0 }
    if (slow.wasStopped(run)) return stored
    begin(run)
    try {
      return migratedCopy(program, stored, { key, shard, now })
    } catch {
      return stored
    }
  }
}
