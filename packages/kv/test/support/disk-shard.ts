// A shard on a fake database beside one in memory: both get the same commands, and must give the same bytes.
import { deepStrictEqual } from 'node:assert'
import { crc32c } from '@quorate/core'
import type { DurableStateMachine } from '@quorate/core'
import { CheckedDatabase, ShardStorage } from '@quorate/runtime/internal'
import { DiskShard } from '../../src/disk/disk-shard.ts'
import { EntryCache } from '../../src/disk/entry-cache.ts'
import type { Op } from '../../src/machine/command.ts'
import type { HistoryLimits } from '../../src/machine/history.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { Log } from './machine.ts'

export interface TwinOptions {
  readonly cacheBytes?: number
  readonly database?: FakeDatabase
  readonly history?: Partial<HistoryLimits>
}

export class Twins {
  /** The log, with the shard in memory. */
  readonly log: Log
  database: FakeDatabase
  shard!: DiskShard
  durable!: DurableStateMachine
  readonly #options: TwinOptions
  #session = 0
  #seq = 0

  private constructor(options: TwinOptions) {
    this.#options = options
    this.database = options.database ?? new FakeDatabase()
    this.log = new Log(shardMachine({ shard: 0, history: options.history }))
  }

  static async open(options: TwinOptions = {}): Promise<Twins> {
    const twins = new Twins(options)
    twins.#session = twins.log.open()
    await twins.crash()
    return twins
  }

  /** Starts the shard again from what the database has, and replays the rest of the log. */
  async crash(): Promise<void> {
    const { cacheBytes = 0, history } = this.#options
    this.database = this.database.afterCrash()
    const records = new ShardStorage(new CheckedDatabase(this.database), 'kv', 0)
    this.shard = await DiskShard.open({ shard: 0, history }, records, new EntryCache(cacheBytes))
    this.shard.claim()
    await records.writing
    this.durable = this.shard.durable()
    for (const [at, payload] of this.log.payloads.entries()) {
      if (at >= this.durable.appliedIndex) await this.durable.apply([{ index: at + 1, payload }])
    }
  }

  /** Applies a command to both, and returns the result. */
  async apply(payload: Uint8Array): Promise<Uint8Array> {
    const expected = this.log.raw(payload)
    const [result] = await this.durable.apply([{ index: this.log.payloads.length, payload }])
    deepStrictEqual(crc32c(result as Uint8Array), crc32c(expected))
    return expected
  }

  run(ops: readonly Op[]): Promise<Uint8Array> {
    return this.apply(this.log.command(this.#session, ++this.#seq, ops))
  }

  async flush(): Promise<void> {
    await this.durable.flush(this.log.payloads.length)
  }

  /** The shard's records in the database. */
  records(): readonly string[] {
    return this.database.under('kv/0/')
  }

  /** The records of long values. */
  values(): readonly string[] {
    return this.records().filter((key) => /^kv\/0\/\w+\/v/.test(key))
  }

  async expectEqual(): Promise<void> {
    deepStrictEqual(this.shard.info(), this.log.machine.info())
    deepStrictEqual(this.shard.nextExpiryMs, this.log.machine.nextExpiryMs)
    deepStrictEqual(await digest(this.shard.snapshot()), await digest(this.log.machine.snapshot()))
  }
}

/** The checksum of a snapshot. Each block ends with its own, which would cancel it out. */
export async function digest(
  blocks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<number> {
  let crc = 0
  for await (const block of blocks) crc = crc32c(block, crc, 0, block.length - 4)
  return crc
}

/** A snapshot as a replica receives it. */
export async function* received(
  blocks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield* blocks
}
