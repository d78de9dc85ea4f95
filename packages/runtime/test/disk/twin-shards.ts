// A shard of records in memory and one on disk, without consensus, which get the same requests.
import { createRandom, decodeUtf8 } from '@quorate/core'
import type { Command, DurableStateMachine, Random } from '@quorate/core'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { assert } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import type { DiskState } from '../../src/program/disk/disk-state.ts'
import { SharedDatabase } from '../../src/program/disk/shared-database.ts'
import type { Program } from '../../src/program/program.ts'
import type { ProgramContext } from '../../src/program/replica/context.ts'
import { encodeEntry } from '../../src/program/state/entries.ts'
import type { Header } from '../../src/program/state/entries.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import type { Placement } from '../../src/program/state/placement.ts'
import type { Restorable } from '../../src/program/state/state-storage.ts'
import { IndexBuilder } from '../../src/program/store/indexes/index-builder.ts'

/** About ten records. */
const CACHE_BYTES = 10_000
const clock = { defer: (job: () => void): void => queueMicrotask(job) }

export async function linesOf(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<Uint8Array[]> {
  const lines: Uint8Array[] = []
  for await (const chunk of chunks) lines.push(chunk)
  return lines
}

export const textsOf = (lines: readonly Uint8Array[]): string[] =>
  lines.map((line) => decodeUtf8(line))

/** A builder of a shard's indexes, whose migrations have no time limit. */
export function builderOf(machine: ProgramMachine, slow: object = {}): IndexBuilder {
  const run: ProgramContext['slow']['run'] = async (_, work, end) => {
    await Promise.resolve()
    work(() => {})
    end?.(true)
    return true
  }
  return new IndexBuilder({
    host: { clock: { ...clock, now: () => 0 }, logger: { error() {} } },
    machine,
    replica: { status: 'open' },
    slow: { run, mustWait: () => false, wasStopped: () => false, ...slow },
    runOf: () => ({}),
  } as unknown as ProgramContext)
}

export class TwinShards {
  nowMs = 1e12
  allowsSessionRows = true
  /** Takes effect at the next start of the shard on disk. */
  cacheBytes: number = CACHE_BYTES
  memory!: ProgramMachine
  disk!: ProgramMachine
  database: FakeDatabase = new FakeDatabase()
  readonly #randoms: readonly [Random, Random]
  readonly #log: Command[] = []
  state!: DiskState
  #durable!: DurableStateMachine

  readonly #placement: Placement | undefined

  private constructor(seed: number, placement: Placement | undefined) {
    this.#placement = placement
    this.#randoms = [createRandom(seed), createRandom(seed)]
  }

  static async of(
    program: Program,
    seed: number,
    placement?: Placement,
    database?: FakeDatabase,
  ): Promise<TwinShards> {
    const twins = new TwinShards(seed, placement)
    if (database !== undefined) twins.database = database
    twins.memory = twins.#machineOf(program, 0)
    await twins.#openDisk(program)
    await twins.append(twins.memory.declaration)
    return twins
  }

  /** Expects both shards to give the same result, and returns it. */
  equal<T>(read: (machine: ProgramMachine) => T): T {
    const expected = read(this.memory)
    assert.strictEqual(JSON.stringify(read(this.disk)), JSON.stringify(expected))
    return expected
  }

  /** Fills a batch on both shards, compares its results and effects, and applies it. */
  async batch<T>(fill: (batch: Batch) => T): Promise<T> {
    const [result, text] = this.equal((machine) => {
      const batch = new Batch({ machine }, this.nowMs)
      const filled = fill(batch)
      batch.undo()
      return [filled, [...batch.lines()].join('')] as const
    })
    await this.append({ type: 'page', base: this.memory.requireLedger().revision }, text)
    return result
  }

  async append(header: Header, text?: string): Promise<void> {
    const command = { index: this.#log.length + 1, payload: encodeEntry(header, text) }
    this.#log.push(command)
    const expected = await this.memory.apply([command])
    assert.deepEqual(await this.#durable.apply([command]), expected)
  }

  /** Loses all that the database has not written, and replays the log. Returns the number of replayed entries. */
  async crash(beforeReplay?: () => void): Promise<number> {
    this.database = this.database.afterCrash()
    await this.#openDisk(this.disk.program)
    beforeReplay?.()
    const replayed = this.#log.slice(this.#durable.appliedIndex)
    await this.#durable.apply(replayed)
    return replayed.length
  }

  /** Restarts each shard from the snapshot of the other. */
  async exchange(program: Program): Promise<void> {
    const [ofMemory, ofDisk] = [
      await linesOf(this.memory.snapshot()),
      await linesOf(this.disk.snapshot()),
    ]
    await this.state.close()
    await this.#openDisk(program)
    this.memory = this.#machineOf(program, 0)
    await this.memory.restore(ofDisk)
    await this.#durable.restore(
      (async function* () {
        yield* ofMemory
      })(),
    )
    await this.flush()
  }

  /** Closes both shards, and starts them with another program. */
  async restart(program: Program): Promise<void> {
    const lines = await linesOf(this.memory.snapshot())
    this.memory = this.#machineOf(program, 0)
    await this.memory.restore(lines)
    await this.state.close()
    await this.#openDisk(program)
  }

  /** Completes the indexes of both shards. */
  async build(): Promise<void> {
    for (const builder of [builderOf(this.memory), builderOf(this.disk)])
      while (builder.dueInMs() === 0) assert.strictEqual(await builder.step(), 0, 'the pause')
  }

  async flush(): Promise<void> {
    await this.#durable.flush(this.#log.length)
  }

  async #openDisk(program: Program): Promise<void> {
    const records = Object.assign(SharedDatabase.of(this.database), { cacheBytes: this.cacheBytes })
    this.state = await records.open('s1', 0, program)
    this.state.allowsSessionRows = () => this.allowsSessionRows
    const machine = (this.disk = this.#machineOf(program, 1, this.state))
    const outer: Restorable = {
      progress: { json: null, pages: this.state.newPages() },
      apply: (commands) => machine.apply(commands),
      query: (query) => machine.query(query),
      snapshot: () => machine.snapshot(),
      restore: (chunks) => machine.restore(chunks),
    }
    this.#durable = await this.state.start(machine, outer)
    this.state.claim(() => {})
  }

  #machineOf(program: Program, side: 0 | 1, state?: DiskState): ProgramMachine {
    const machine = new ProgramMachine(program, clock, this.#placement, state)
    machine.random = this.#randoms[side]
    machine.timeMs = () => this.nowMs
    return machine
  }
}
