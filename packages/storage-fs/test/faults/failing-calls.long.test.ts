// A whole workload in which the n-th call of the file system fails, alone or with the next ones. Nothing is thrown
// uncaught, every error has a code, and the store opens with all that was acknowledged, also after a loss of power.
import type { Entry, LogStorage } from '@quorate/core'
import { crc32c, createRandom, isQuorateError } from '@quorate/core'
import { crashFs } from '@quorate/sim'
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, MEMBERSHIP, entry, failure, settled } from '../support/samples.ts'
import { Store } from '../support/stores.ts'

beforeEach(forbidAssertions)

/** `FAILING_EVERY=1` tries every call; `FAILING_SEED` chooses another sample. */
const EVERY = Number(process.env['FAILING_EVERY'] ?? 60)
const SEED = Number(process.env['FAILING_SEED'] ?? 1)
const OPTIONS = { ballastBytes: 16_384, scrubBytesPerSecond: 1_048_576 }
const SNAPSHOT_BYTES = 2000
const GROUPS = ['busy', 'idle', 'behind'] as const
type Group = (typeof GROUPS)[number]
type Batch = Partial<Parameters<LogStorage['write']>[0]>

/** A host that repeats each step until it succeeds, and restarts after the second error. */
class Host {
  readonly fs = crashFs()
  readonly acked = { busy: 0, idle: 0, behind: 0 }
  vote = 0
  #store: Store | undefined
  #logs = new Map<Group, { log: LogStorage; seq: number; last: number }>()

  async work(): Promise<void> {
    await this.#step(() => this.#append('idle', 2))
    await this.#step(() => this.#append('behind', 1))
    for (let last = 10; last <= 40; last += 10) {
      await this.#step(() => this.#append('busy', last - 5))
      await this.#step(() => this.#append('busy', last))
      await this.#step(() => this.#compact(last))
      if (last === 20) await this.#step(() => this.#fetch(false))
      if (last === 30) await this.#step(() => this.#fetch(true))
      if (last === 20) this.#kill()
      else await this.#step(async (one) => one.clock.pass(2000))
    }
    await this.#close()
  }

  async #step(step: (one: Store) => Promise<void>): Promise<void> {
    for (let errors = 1; ; errors++) {
      try {
        return await step(this.#store ?? (await this.#open()))
      } catch (error) {
        if (!isQuorateError(error) || errors > 50) throw error
        if (errors > 1 || this.#logs.size < GROUPS.length) await this.#close()
      }
    }
  }

  async #open(): Promise<Store> {
    const one = (this.#store = new Store(OPTIONS, this.fs))
    await this.#patiently(one.open())
    for (const id of GROUPS) {
      const log = one.storage.group(id, ALGORITHM)
      this.#logs.set(id, { log, seq: 0, last: (await log.load()).lastIndex })
    }
    return one
  }

  async #close(): Promise<void> {
    await this.#store?.storage.close().catch((error: unknown) => {
      if (!isQuorateError(error)) throw error
    })
    this.#kill()
  }

  /** Simulates a kill: an idle storage does nothing more while its clock stands still. */
  #kill(): void {
    this.#store = undefined
    this.#logs.clear()
    this.fs.endProcess()
  }

  /** Lets time pass while something waits for room or a descriptor. */
  async #patiently(work: Promise<unknown>): Promise<void> {
    const done = work.then(() => true)
    for (let waits = 0; !(await Promise.race([done, settled()])); waits++) {
      if (waits > 50) throw new Error('a call never ends')
      await this.#store!.clock.pass(1000)
    }
  }

  async #write(id: Group, last: number, batch: Batch): Promise<void> {
    const group = this.#logs.get(id)!
    await this.#patiently(group.log.write({ seq: group.seq + 1, append: [], ...batch }))
    group.seq++
    this.acked[id] = group.last = last
  }

  async #append(id: Group, last: number): Promise<void> {
    const append = entries(this.#logs.get(id)!.last + 1, last)
    await this.#write(id, last, { append, hardState: Uint8Array.of(last) })
    if (id === 'busy') this.vote = last
  }

  async #compact(index: number): Promise<void> {
    const { log } = this.#logs.get('busy')!
    const writer = await log.snapshotWriter({ index, epoch: 1, membership: MEMBERSHIP })
    try {
      await writer.write(content(index))
      await this.#write('busy', index, { snapshot: await writer.finish(), compactTo: index })
    } finally {
      await writer.close()
    }
  }

  /** Receives half of a snapshot, or the rest of it. */
  async #fetch(isWhole: boolean): Promise<void> {
    const bytes = content(9)
    const announced = { id: 'theirs', sizeBytes: bytes.length, checksum: crc32c(bytes) }
    const target = { index: 9, epoch: 1, membership: MEMBERSHIP, ...announced }
    const writer = await this.#logs.get('behind')!.log.snapshotWriter(target)
    try {
      await writer.write(bytes.subarray(writer.offset, bytes.length / (isWhole ? 1 : 2)))
      if (isWhole) await this.#write('behind', 9, { snapshot: await writer.finish(), compactTo: 9 })
    } finally {
      await writer.close({ keep: true })
    }
  }
}

/** Opens what is left after a loss of power. */
async function expectKept({ fs, acked, vote }: Host): Promise<void> {
  const { storage } = await new Store({}, fs.afterCrash([])).open()
  for (const id of GROUPS) {
    const log = storage.group(id, ALGORITHM)
    const { snapshot, firstIndex, lastIndex, tail, hardState } = await log.load()
    expect(lastIndex).toBe(acked[id])
    expect(firstIndex).toBe((snapshot?.index ?? 0) + 1)
    expect(tail.map(checksumOf)).toEqual(entries(firstIndex, lastIndex).map(checksumOf))
    if (id === 'busy') expect(hardState).toEqual(Uint8Array.of(vote))
    if (snapshot !== undefined) expect(snapshot.checksum).toBe(crc32c(content(snapshot.index)))
  }
  await storage.close()
}

function entries(first: number, last: number): Entry[] {
  return Array.from({ length: last - first + 1 }, (_, at) => entry(first + at))
}

function checksumOf({ payload }: Entry): number {
  return crc32c(payload)
}

function content(index: number): Uint8Array {
  return new Uint8Array(SNAPSHOT_BYTES).fill(index)
}

/** The rejections that nothing handles, from now until the test ends. */
function uncaught(): unknown[] {
  const errors: unknown[] = []
  const note = (error: unknown): void => void errors.push(error)
  process.on('unhandledRejection', note)
  onTestFinished(() => void process.off('unhandledRejection', note))
  return errors
}

/** Runs the workload with `count` failing calls from number `first` on. Returns whether it made that many. */
async function run(code: string, first: number, count: number, failed: string[]): Promise<boolean> {
  const host = new Host()
  let calls = 0
  host.fs.hook = ({ name, path }) => {
    if (++calls < first || calls >= first + count) return
    failed.push(`${name} ${path}`)
    throw failure(code)
  }
  await host.work()
  await expectKept(host)
  return calls >= first
}

describe('the storage loses no data', () => {
  const faults = ['EIO', 'ENOSPC', 'EMFILE', 'EACCES', 'ENOMEM'].flatMap((code) =>
    [1, 3, 12].map((count): [string, string, number] => [
      count === 1
        ? 'any single file system call fails'
        : `any ${count} consecutive file system calls fail`,
      code,
      count,
    ]),
  )

  it.each(faults)(
    'if %s with %s',
    async (_, code, count) => {
      const errors = uncaught()
      const random = createRandom((SEED + crc32c(Buffer.from(`${code} ${count}`))) >>> 0)
      const wrong: string[] = []
      for (let first = 0, goesOn = true; goesOn;) {
        first += 1 + random.below(2 * EVERY - 1)
        const failed: string[] = []
        goesOn = await run(code, first, count, failed).catch((error: unknown) => {
          errors.push(error)
          return failed.length > 0
        })
        for (const error of errors.splice(0))
          wrong.push(`call ${first} (${failed.slice(0, 3).join(', ')}): ${String(error)}`)
      }
      expect(wrong, `FAILING_SEED=${SEED} FAILING_EVERY=${EVERY}`).toEqual([])
    },
    600_000 / EVERY + 30_000,
  )
})
