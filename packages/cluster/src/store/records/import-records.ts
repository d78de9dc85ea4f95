// Writes many records into a store, for `storeAdmin` and the CLI. A first pass sends every record
// as a dry run, so that an invalid record, a conflict or the quota ends the import before it has
// changed anything (ADR 107).
import { encodeUtf8, isQuorateError } from '@quorate/core'
import type { QuorateError } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import type { RecordDocument } from '@quorate/runtime/internal'
import type { RecordLink } from '../admin-link.ts'
import type { ImportTotals, TransferProgress } from '../typing/admin.ts'
import { DistinctKeys } from './distinct-keys.ts'
import type { KeyMemory } from './distinct-keys.ts'
import { RECORD_BYTES_MAX, RECORD_WRITES_MAX, isOversized, writeRequestOf } from './protocol.ts'
import type { RecordResponses } from './protocol.ts'

/** Enough for a rolling restart of three hosts. */
const ATTEMPTS_MAX = 4
/** The host handles one request while the next one travels. More would only delay commands. */
const REQUESTS_MAX = 2
/** The characters of a request's records. A shard's leader keeps a request of this size parsed while it waits. */
const BATCH_LENGTH_MAX = 250_000
/**
 * A command takes several turns of the host's event loop, and a request can delay each of them. So a
 * pass sends this number of smaller requests at its start, and whenever the connected host has
 * reported commands. Small requests cost a fifth more processor time.
 */
const BESIDE_COMMANDS = { lengthMax: 64_000, requests: 32 }
/**
 * How many characters are read at most while a record waits for more records of its shard. This
 * bounds the memory even if each record's text keeps a larger piece of its file alive.
 */
const WAITING_LENGTH_MAX = 8_388_608

/** A record that has passed `checkedDocument`. */
export interface ImportedRecord {
  readonly key: string
  /** The whole document. */
  readonly json: string
  readonly hasEtag: boolean
}

/** @param json - a JSON text of the document, if the caller has one */
export function importedRecord(
  document: RecordDocument,
  json: string = JSON.stringify(document),
): ImportedRecord {
  return { key: document.key, json, hasEtag: document.etag !== undefined }
}

/** Why a record cannot be imported. */
export type Refusal = Pick<QuorateError, 'code' | 'message'>

export interface ImportJob<Item extends ImportedRecord> {
  /** Reads the records from the beginning. Each pass calls it, and the first may do so repeatedly. */
  read(): AsyncIterable<Item>
  /** Makes the error for a record, which names its place in the source. */
  errorOf(record: Item, refusal: Refusal): Error
  readonly overwrite: boolean
  readonly onProgress?: ((progress: TransferProgress) => void) | undefined
  readonly keyMemory?: KeyMemory | undefined
}

/** The result of the first pass. */
export interface ImportPlan {
  readonly totals: ImportTotals
  /** Whether no record has any field of the store, so that they probably belong to another. */
  readonly isUnrelated: boolean
}

/** Finds out what an import would do, and throws if it would fail. Writes nothing. */
export async function checkImport<Item extends ImportedRecord>(
  link: RecordLink,
  job: ImportJob<Item>,
): Promise<ImportPlan> {
  const pass = new Pass(link, job)
  const keys = new DistinctKeys(job.keyMemory)
  const message = 'an earlier record has the same key; remove one of them'
  const refuse = (record: Item): never => {
    throw job.errorOf(record, { code: 'INVALID_ARGUMENT', message })
  }
  const settle = async (): Promise<void> => {
    const repeated = await keys.settle(pass.reread(), ({ key }) => key)
    if (repeated !== undefined) refuse(repeated)
  }
  // The records stay in their order, so that an error names the first invalid one.
  const totals = await pass.run((record, waiting) => {
    const { key } = record
    const verdict = keys.add(key)
    // A host refuses a request with a repeated key, but cannot name the record.
    const isWaiting = verdict === 'suspect' && waiting(0).some((one) => one.key === key)
    if (verdict === 'repeated' || isWaiting) refuse(record)
    return keys.isFull ? settle().then(() => 0) : 0
  })
  await settle()
  const growths = Array.from(pass.growths, (bytes = 0) => bytes)
  if (growths.some((bytes) => bytes > 0))
    await link.ask('fit', JSON.stringify({ op: 'fit', growths }))
  return { totals, isUnrelated: pass.unrelated > 0 && pass.unrelated === totals.records }
}

/**
 * Writes the records that {@link checkImport} has accepted.
 *
 * @param restore - the pass of a restore that has closed the records
 */
export async function writeImport<Item extends ImportedRecord>(
  link: RecordLink,
  job: ImportJob<Item>,
  plan: ImportPlan,
  restore?: number,
): Promise<ImportTotals> {
  // A request whose records belong to one shard needs one log entry and one sync, instead of one
  // for each shard. The host routes each record anyway, so another partitioner only costs time.
  const shards = (await link.layouts()) ?? hashRing({ shards: link.shards })
  const pass = new Pass(link, job, { records: plan.totals.records, restore })
  return pass.run(({ key }) => shards.shardOf(key))
}

/** Returns the refusal of a record that is too large for a request. */
export function sizeRefusalOf(json: string): Refusal | undefined {
  if (!isOversized(json)) return undefined
  const message = `a record must have at most ${RECORD_BYTES_MAX} bytes of JSON, got ${encodeUtf8(json).length}`
  return { code: 'LIMIT_EXCEEDED', message }
}

interface Batch<Item> {
  readonly records: Item[]
  /** The characters that had been read before its first record. */
  readonly offset: number
  length: number
}

/** Chooses the batch of a record by its number. `waiting` lists the records that a batch has so far. */
type Sort<Item> = (
  record: Item,
  waiting: (batch: number) => readonly Item[],
) => number | Promise<number>

/** Sends every record once, in batches: as a dry run, or with `writes` to store it. */
class Pass<Item extends ImportedRecord> {
  /** The bytes by which each shard grows. */
  readonly growths: (number | undefined)[] = []
  unrelated = 0
  readonly #link: RecordLink
  readonly #job: ImportJob<Item>
  readonly #writes: { readonly records: number; readonly restore: number | undefined } | undefined
  readonly #totals = { records: 0, created: 0, replaced: 0, unchanged: 0 }
  /** The batches that have not been sent. */
  readonly #batches = new Map<number, Batch<Item>>()
  #lengthOfTurn = 0
  #smallRequestsLeft = BESIDE_COMMANDS.requests
  readonly #requests: Promise<void>[] = []

  constructor(
    link: RecordLink,
    job: ImportJob<Item>,
    writes?: { readonly records: number; readonly restore: number | undefined },
  ) {
    this.#link = link
    this.#job = job
    this.#writes = writes
  }

  async run(sort: Sort<Item>): Promise<ImportTotals> {
    const batches = this.#batches
    const waiting = (at: number): readonly Item[] => batches.get(at)?.records ?? []
    let offset = 0
    try {
      for await (const read of this.#job.read()) {
        const record = read.json.length > BATCH_LENGTH_MAX ? this.#compacted(read) : read
        const { length } = record.json
        const sorted = sort(record, waiting)
        const at = typeof sorted === 'number' ? sorted : await sorted
        const lengthMax = this.#smallRequestsLeft > 0 ? BESIDE_COMMANDS.lengthMax : BATCH_LENGTH_MAX
        if ((batches.get(at)?.length ?? 0) + length > lengthMax) await this.#send(at)
        const batch = batches.get(at) ?? { records: [], offset, length: 0 }
        batches.set(at, batch)
        batch.length += length
        offset += length
        if (batch.records.push(record) === RECORD_WRITES_MAX) await this.#send(at)
        if (!this.#endsTurn(length)) continue
        for (const [old, { offset: start }] of batches)
          if (offset - start > WAITING_LENGTH_MAX) await this.#send(old)
        await this.#link.pause()
      }
      for (const at of batches.keys()) await this.#send(at)
      for (const request of this.#requests) await request
      return this.#totals
    } finally {
      // No write of a failed import may still be in flight when its caller continues.
      await Promise.allSettled(this.#requests)
    }
  }

  /** Reads the records without sending them. */
  async *reread(): AsyncGenerator<Item> {
    for await (const record of this.#job.read()) {
      yield record
      if (this.#endsTurn(record.json.length)) await this.#link.pause()
    }
  }

  /** The size limit applies to a record's shortest spelling, without the spaces and escapes of its file. */
  #compacted(record: Item): Item {
    const json = JSON.stringify(JSON.parse(record.json))
    const refusal = sizeRefusalOf(json)
    if (refusal !== undefined) throw this.#job.errorOf(record, refusal)
    return { ...record, json }
  }

  /** A source in memory never waits, so it would block the event loop, which may be a host's. */
  #endsTurn(length: number): boolean {
    const sum = this.#lengthOfTurn + length
    this.#lengthOfTurn = sum % BATCH_LENGTH_MAX
    return sum >= BATCH_LENGTH_MAX
  }

  async #send(at: number): Promise<void> {
    const batch = this.#batches.get(at)
    if (batch === undefined) return
    this.#batches.delete(at)
    if (this.#requests.length === REQUESTS_MAX) await this.#requests.shift()
    const request = this.#request(batch.records)
    request.catch(() => {})
    this.#requests.push(request)
  }

  async #request(records: readonly Item[]): Promise<void> {
    const [job, writes, totals] = [this.#job, this.#writes, this.#totals]
    const op = writes ? 'write' : 'plan'
    const documents = records.map(({ json }) => json)
    const request = writeRequestOf(
      { op, overwrite: job.overwrite, pass: writes?.restore },
      documents,
    )
    const response = JSON.parse(await this.#withRetries(op, request)) as RecordResponses['write']
    const { outcomes, growths, unrelated, isBusy = false } = response
    this.#smallRequestsLeft = isBusy ? BESIDE_COMMANDS.requests : this.#smallRequestsLeft - 1
    for (const [at, outcome] of outcomes.entries()) {
      if (typeof outcome !== 'string') throw job.errorOf(records[at] as Item, outcome)
      if (outcome !== 'deleted') totals[outcome]++
    }
    for (const [shard, bytes] of growths) this.growths[shard] = (this.growths[shard] ?? 0) + bytes
    this.unrelated += unrelated
    totals.records += records.length
    job.onProgress?.({
      phase: writes ? 'write' : 'check',
      records: totals.records,
      progress: writes && Math.min(1, totals.records / writes.records),
    })
  }

  /** A batch can be sent again after a failover, because a record that it has written counts as unchanged. */
  async #withRetries(op: 'plan' | 'write', request: string): Promise<string> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#link.ask(op, request)
      } catch (error) {
        if (!isQuorateError(error, 'OUTCOME_UNKNOWN') || attempt === ATTEMPTS_MAX) throw error
      }
    }
  }
}
