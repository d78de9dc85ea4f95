// A shard on disk against one in memory, under random commands, slow writes, crashes, captures and restores.
// In half of the runs the shard preloads its keys. KV_DISK_SEED repeats one run.
import { deepStrictEqual, rejects } from 'node:assert'
import { crc32c, createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { SeekingDatabase } from '@quorate/test-support/storage/seeking-database'
import { expect, test } from 'vitest'
import { kvLimits } from '../../src/index.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import type { KvCommand, Op } from '../../src/machine/command.ts'
import { ALL_KEYS } from '../../src/machine/key-range.ts'
import { ownership } from '../../src/machine/ownership.ts'
import { encodeQuery } from '../../src/machine/query.ts'
import { decodeResult } from '../../src/machine/result.ts'
import { capturedBlocks, encodeSnapshot } from '../../src/machine/snapshot.ts'
import type { CapturedBlocks } from '../../src/machine/snapshot.ts'
import { Twins, digest, received } from '../support/disk-shard.ts'
import { EVERYTHING, bytes, put, read, remove, rewrite, touch } from '../support/machine.ts'

const { KV_DISK_SEED } = process.env
const SEEDS = KV_DISK_SEED === undefined ? [1, 2, 3, 4, 5, 6] : [Number(KV_DISK_SEED)]
const STEPS = 150
const NO_BYTES = new Uint8Array(0)

class Run {
  readonly #random: Random
  readonly #twins: Twins
  /** More than one read of a range returns, in some runs. */
  readonly #keys: number
  #held: { readonly blocks: CapturedBlocks; readonly digest: number }[] = []
  #handover = 0

  constructor(random: Random, twins: Twins, keys: number) {
    this.#random = random
    this.#twins = twins
    this.#keys = keys
  }

  async step(): Promise<void> {
    const twins = this.#twins
    twins.database.beforeWrite = async () => {
      for (let turns = this.#random.below(20); turns > 0; turns--) await Promise.resolve()
    }
    const dice = this.#random.below(100)
    if (dice < 50) await twins.run(this.#ops())
    else if (dice < 55) await this.#removeRun()
    else if (dice < 62) await this.#pass(this.#random.below(400))
    else if (dice < 74) await this.#ask()
    else if (dice < 82) await twins.flush()
    else if (dice < 87) await this.#hold()
    else if (dice < 91) await this.#readHeld(1)
    else if (dice < 95) await this.#crash()
    else if (dice < 98) await this.#restore()
    else await this.#giveAndTake()
  }

  /** Removes all keys. */
  async end(): Promise<void> {
    const twins = this.#twins
    await this.#readHeld(Infinity)
    await twins.expectEqual()
    for (let first = 0; first < this.#keys; first += 1_000) {
      await twins.run(Array.from({ length: 1_000 }, (_, at) => remove(keyOf(first + at))))
    }
    await twins.flush()
  }

  #ops(): Op[] {
    const random = this.#random
    return Array.from({ length: 1 + random.below(this.#keys / 30) }, () => {
      const key = keyOf(random.below(this.#keys))
      const value = `${random.uint32()}`.padEnd([0, 257, 512, 513][random.below(4)] ?? 0, '.')
      const ttlMs = random.below(3) === 0 ? 1 + random.below(5_000) : 0
      const others = [remove(key), read(key), touch(key, ttlMs), rewrite(key, value)]
      return others[random.below(10)] ?? put(key, value, ttlMs)
    })
  }

  async #removeRun(): Promise<void> {
    const first = this.#random.below(this.#keys)
    const length = this.#random.below(this.#keys / 8)
    await this.#twins.run(Array.from({ length }, (_, at) => remove(keyOf(first + at))))
  }

  async #pass(ms: number): Promise<void> {
    this.#twins.log.timeMs += ms
    await this.#command({ type: 'tick' })
  }

  async #ask(): Promise<void> {
    const random = this.#random
    const start = bytes(keyOf(random.below(this.#keys)))
    const flags = { reverse: random.below(2) === 0, keysOnly: random.below(2) === 0 }
    const range = { ...EVERYTHING, start, ...flags, limit: 200 }
    const { durable, log } = this.#twins
    for (const query of [
      encodeQuery({ type: 'lasting', ...range }),
      encodeQuery({ type: 'sent', ...range }),
      encodeQuery({ type: 'get', keys: [start] }),
      encodeQuery({ type: 'middle' }),
    ]) {
      deepStrictEqual((await durable.query(query)).join(), log.machine.query(query).join())
    }
  }

  /** As a comparison of replicas does. */
  async #hold(): Promise<void> {
    const { shard, log } = this.#twins
    const { entries } = shard.capture()
    const blocks = capturedBlocks({ ...HEADER, entries })
    const expected = encodeSnapshot({ ...HEADER, entries: log.machine.capture().entries })
    this.#held.push({ blocks, digest: await digest(expected) })
  }

  async #readHeld(count: number): Promise<void> {
    for (const held of this.#held.splice(0, count))
      deepStrictEqual(await digest(held.blocks), held.digest)
  }

  async #crash(): Promise<void> {
    this.#held = []
    await this.#twins.crash()
    await this.#twins.expectEqual()
    const { shard, log } = this.#twins
    const after = Math.max(shard.history.compacted, log.machine.history.compacted)
    const [saved, expected] = [shard, log.machine].map(({ history }) => {
      const all: unknown[] = []
      history.read(
        after,
        (changes) =>
          all.push(
            changes.map(({ revision, key, value }) => [revision, key, value && crc32c(value)]),
          ) > 0,
      )
      return all
    })
    deepStrictEqual(saved, expected)
  }

  /** It may end by a crash, before or after the last block. */
  async #restore(): Promise<void> {
    const twins = this.#twins
    const blocks = [...(twins.log.machine.snapshot() as Iterable<Uint8Array>)]
    const ending = this.#random.below(4)
    const restored = twins.durable.restore(received(ending === 0 ? blocks.slice(0, -1) : blocks))
    if (ending === 0) await rejects(restored, { code: 'MALFORMED' })
    else await restored
    if (ending <= 1) return this.#crash()
    await twins.flush()
    await twins.expectEqual()
  }

  /** The upper keys go to another shard, and one of them comes back. */
  async #giveAndTake(): Promise<void> {
    const { log } = this.#twins
    const start = bytes(keyOf(this.#keys - this.#random.below(this.#keys / 4) - 1))
    const range = { start, end: NO_BYTES }
    let handover = ++this.#handover
    await this.#command({ type: 'yield', handover, to: 1, next: log.epoch + 1, ...range })
    log.epoch++
    await this.#pass(100)
    for (const max of [1, 3, 4_096]) await this.#command({ type: 'forget', handover, max })
    handover = ++this.#handover
    const token = await this.#command({ type: 'receive', handover, ...range })
    const stored = { version: 1, expiresMs: log.timeMs + 500, value: new Uint8Array(100) }
    const entries = [{ key: start, stored }]
    await this.#command({ type: 'install', handover, token, piece: 1, entries })
    await this.#command({ type: 'own', handover, token, next: log.epoch + 1, from: 1, revision: 1 })
    log.epoch++
  }

  async #command(body: object): Promise<number> {
    const { epoch, timeMs } = this.#twins.log
    const command = { shard: 0, epoch, timeMs, ...body } as KvCommand
    const result = decodeResult(await this.#twins.apply(encodeCommand(command)))
    if (!result.ok) throw new Error(result.message)
    return result.revision
  }
}

const HEADER = {
  shard: 0,
  epoch: 1,
  timeMs: 0,
  revision: 0,
  ownership: ownership(ALL_KEYS),
  hasNewerCommands: false,
  sessions: [],
}

/** Some keys have the largest length, and consist of bytes that database keys escape. */
function keyOf(number: number): string {
  const key = `key ${String(number).padStart(5, '0')}`
  return number % 97 === 0 ? key.padEnd(kvLimits.keyBytesMax, '\0"}') : key
}

test.each(SEEDS)('a shard on disk does what one in memory does, KV_DISK_SEED=%i', async (seed) => {
  const twins = await Twins.open({
    cacheBytes: [0, 200_000, 50_000_000][seed % 3] ?? 0,
    database: seed % 4 < 2 ? new SeekingDatabase() : new FakeDatabase(),
  })
  const run = new Run(createRandom(seed), twins, seed % 2 === 0 ? 3_600 : 960)
  for (let step = 0; step < STEPS; step++) await run.step()
  await run.end()
  expect(twins.shard.info().keys).toBe(0)
  // Only the history and two batch markers are left in the database.
  expect(twins.records().filter((key) => !/^kv\/0\/\w+\/h/.test(key))).toHaveLength(2)
})
