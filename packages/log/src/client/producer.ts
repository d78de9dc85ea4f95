// Encodes the records of an append, splits them by partition, and limits the bytes that wait for an acknowledgement.
import {
  ByteWriter,
  QuorateError,
  checkId,
  encodeUtf8,
  flatKey,
  isQuorateError,
} from '@quorate/core'
import { checkInteger, isBytes } from '@quorate/core/internal'
import { murmur3 } from '@quorate/ring'
import type { Key, KeyPart } from '@quorate/core'
import { BATCH_BYTES_MAX, BATCH_RECORDS_MAX, isMissingTopic } from '../checks.ts'
import type { AppendOptions, NewRecord, Position } from '../log.ts'
import { writeRecord } from '../wire/batch.ts'
import { concat } from '../wire/message.ts'
import type { Replies } from '../wire/requests.ts'
import type { AppendCall } from './append-call.ts'
import { AppendQueue } from './append-queue.ts'
import type { LogCalls } from './log-calls.ts'
import { interruption, unknownOutcome } from './log-calls.ts'

/** What a call and a record count in the buffer besides their bytes. */
const CALL_BYTES = 1_024
const RECORD_BYTES = 64

/** A copy of a record, as the caller may reuse its buffers. */
interface Encoded {
  readonly bytes: Uint8Array
  readonly hash: number | undefined
}

interface Target {
  /** Its queues replace it after a restore. */
  topic: Replies['topic']
  readonly queues: AppendQueue[]
  /** Selects the partition of the next call without keys. */
  turn: number
}

/** The look-up of a topic, which all its appends share so that they keep their order. */
interface Lookup {
  readonly target: Promise<Target>
  readonly abort: AbortController
  users: number
  isDone: boolean
}

export class Producer {
  readonly #calls: LogCalls
  readonly #lookups = new Map<string, Lookup>()
  #freeBytes: number

  constructor(calls: LogCalls, bufferBytes: number) {
    this.#calls = calls
    this.#freeBytes = bufferBytes
  }

  async append(
    name: string,
    records: readonly NewRecord<Key | readonly KeyPart[]>[],
    options: AppendOptions,
    call: AppendCall,
  ): Promise<readonly Position[]> {
    const producer = options.producer && {
      id: checkId(options.producer.id, 'the id of a producer'),
      sequence: checkInteger('producer.sequence', options.producer.sequence, 0),
    }
    const routing = { producer, partition: options.partition }
    const encoded = encodeAll(records)
    const cost = encoded.reduce((sum, { bytes }) => sum + bytes.length + RECORD_BYTES, CALL_BYTES)
    if (cost > this.#freeBytes) {
      throw new QuorateError(
        'LIMIT_EXCEEDED',
        'the buffer of appends is full; await earlier ones, or raise bufferBytes',
        { retryable: true },
      )
    }
    this.#freeBytes -= cost
    const lookup = this.#lookups.get(name) ?? this.#lookUp(name)
    lookup.users++
    try {
      // Even after the look-up, every append waits here, so that it cannot overtake one that is about to resume.
      const target = await new Promise<Target>((resolve, reject) => {
        call.onInterrupt((interrupted) => reject(interruption(interrupted)))
        lookup.target.then(resolve, reject)
      })
      return await this.#send(target, encoded, routing, call)
    } catch (error) {
      const isUseless =
        isMissingTopic(error) ||
        (!lookup.isDone && (lookup.users === 1 || call.interrupted === undefined))
      if (isUseless && this.#lookups.get(name) === lookup) {
        this.#lookups.delete(name)
        lookup.abort.abort()
      }
      throw error
    } finally {
      lookup.users--
      this.#freeBytes += cost
    }
  }

  /** Forgets a topic that was deleted, or that now has the id `current`. */
  async forget(name: string, current?: number): Promise<void> {
    const lookup = this.#lookups.get(name)
    if (lookup?.isDone === true && (await lookup.target).topic.id !== current)
      this.#lookups.delete(name)
  }

  #lookUp(name: string): Lookup {
    const abort = new AbortController()
    const target = this.#calls.ask('topic', { name }, abort.signal).then(({ head: topic }) => {
      lookup.isDone = true
      return { topic, queues: [], turn: this.#calls.context.random.below(topic.partitions) }
    })
    const lookup: Lookup = { target, abort, users: 0, isDone: false }
    this.#lookups.set(name, lookup)
    return lookup
  }

  async #send(
    target: Target,
    encoded: readonly Encoded[],
    options: AppendOptions,
    call: AppendCall,
  ): Promise<readonly Position[]> {
    const positions = encoded.map((): Position | undefined => undefined)
    const parts: Promise<void>[] = []
    for (const [partition, places] of split(target, encoded, options)) {
      const queue = (target.queues[partition] ??= new AppendQueue(this.#calls, target, partition))
      const records = concat(places.map((at) => (encoded[at] as Encoded).bytes))
      const part = { records, count: places.length, producer: options.producer }
      const onAppended = (offset: number): void => {
        for (const at of places) positions[at] = { partition, offset: offset++ }
      }
      parts.push(queue.add(part, call).then(onAppended))
    }
    // Most appends have one partition, whose error is that of the call.
    await (parts.length === 1 ? parts[0] : allParts(parts))
    return positions as Position[]
  }
}

/** Waits for all partitions of a call. If only some fail, the call has partly taken effect. */
async function allParts(parts: readonly Promise<void>[]): Promise<void> {
  const errors = (await Promise.allSettled(parts))
    .filter((result) => result.status === 'rejected')
    .map(({ reason }): unknown => reason)
  if (errors.length === 0) return
  const isPartial =
    errors.length < parts.length || errors.some((error) => isQuorateError(error, 'OUTCOME_UNKNOWN'))
  throw isPartial ? unknownOutcome(errors[0]) : errors[0]
}

/** The places in the call of the records of each partition. */
function split(
  target: Target,
  encoded: readonly Encoded[],
  { partition, producer }: AppendOptions,
): Map<number, number[]> {
  const { partitions, compact, name } = target.topic
  if (partition !== undefined) checkInteger('partition', partition, 0, partitions - 1)
  // A repeated append of a named producer must reach the same partition.
  const keyless = producer === undefined ? target.turn++ : murmur3.hash(producer.id)
  const places = new Map<number, number[]>()
  for (const [at, { hash }] of encoded.entries()) {
    if (compact && hash === undefined)
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `topic "${name}" is compacted, so every record needs a key`,
      )
    const chosen = partition ?? (hash ?? keyless) % partitions
    if (places.get(chosen)?.push(at) === undefined) places.set(chosen, [at])
  }
  return places
}

function encodeAll(records: readonly NewRecord<Key | readonly KeyPart[]>[]): readonly Encoded[] {
  if (!Array.isArray(records)) throw new TypeError('records are a list such as [{ key, value }]')
  if (records.length > BATCH_RECORDS_MAX) throw tooLarge()
  const writer = new ByteWriter()
  const spans = [...records].map((record: NewRecord<Key | readonly KeyPart[]>) => {
    const key = record.key === undefined ? undefined : bytesOf(flatKey(record.key), 'key')
    const start = writer.length
    writeRecord(writer, {
      key,
      value: record.value === null ? null : bytesOf(record.value, 'value'),
    })
    if (writer.length > BATCH_BYTES_MAX) throw tooLarge()
    return { start, end: writer.length, hash: key && murmur3.hash(key) }
  })
  const bytes = writer.view()
  return spans.map(({ start, end, hash }) => ({ bytes: bytes.subarray(start, end), hash }))
}

function bytesOf(value: unknown, what: string): Uint8Array {
  if (typeof value !== 'string' && !isBytes(value))
    throw new TypeError(`the ${what} of a record is a string or a Uint8Array, got ${typeof value}`)
  if (value.length > BATCH_BYTES_MAX) throw tooLarge()
  if (typeof value !== 'string') return value
  if (value.isWellFormed()) return encodeUtf8(value)
  throw new QuorateError(
    'INVALID_ARGUMENT',
    `the ${what} of a record has a lone surrogate; pass bytes instead`,
  )
}

function tooLarge(): QuorateError {
  return new QuorateError(
    'LIMIT_EXCEEDED',
    `an append must have at most ${BATCH_RECORDS_MAX} records and ${BATCH_BYTES_MAX} bytes; split it`,
  )
}
