// Random calls at any moment, with writes pending on a slow disk and small segments; then a close, an aborted close
// or a power failure. The next start must find each group as after an acknowledged write or a later one.
import { deepStrictEqual } from 'node:assert'
import type { GroupId, LogStorage, Random, SnapshotMeta, WriteBatch } from '@quorate/core'
import { createRandom } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { beforeEach, expect, it } from 'vitest'
import type { FsStorage } from '../../src/fs-storage.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { contextWith, storageOver } from '../support/crash-run.ts'
import { ALGORITHM, MEMBERSHIP, settled } from '../support/samples.ts'

beforeEach(forbidAssertions)

const ONLY = process.env['LIVES_SEED']
const firstSeed = Number(process.env['SOAK_SEED'] ?? 1)
const COUNT = Number(process.env['LIVES_SEEDS'] ?? 24)
const SEEDS =
  ONLY === undefined ? Array.from({ length: COUNT }, (_, at) => firstSeed + at) : [Number(ONLY)]
const IDS = ['busy', 'busy', 'busy', 'other', 'other', 'quiet']

/** All that can be read of a group; an entry is its epoch, its size and its first byte. */
interface State {
  readonly hardState: number | undefined
  readonly snapshot: SnapshotMeta | undefined
  readonly first: number
  readonly baseEpoch: number
  readonly entries: readonly (readonly [number, number, number])[]
}

const EMPTY: State = {
  hardState: undefined,
  snapshot: undefined,
  first: 1,
  baseEpoch: 0,
  entries: [],
}

function lastOf({ first, entries }: State): number {
  return first + entries.length - 1
}

function epochAt({ first, entries, baseEpoch }: State, index: number): number | undefined {
  return index === first - 1 ? baseEpoch : entries[index - first]?.[0]
}

function after(state: State, batch: WriteBatch): State {
  const { truncateFrom = Infinity, snapshot = state.snapshot, compactTo = 0 } = batch
  const cut = { ...state, entries: state.entries.slice(0, truncateFrom - state.first) }
  const first = Math.max(state.first, compactTo + 1)
  const added = batch.append.map(
    ({ epoch, payload }) => [epoch, payload.length, payload[0] ?? 0] as const,
  )
  return {
    hardState: batch.hardState?.[0] ?? state.hardState,
    snapshot,
    first,
    baseEpoch: epochAt(cut, first - 1) ?? snapshot!.epoch,
    entries: [...cut.entries.slice(first - state.first), ...added],
  }
}

async function stored(log: LogStorage): Promise<State> {
  const { hardState, snapshot, firstIndex, epochs, tail, faulty } = await log.load()
  expect(faulty).toEqual([])
  return {
    hardState: hardState?.[0],
    snapshot,
    first: firstIndex,
    baseEpoch: epochs[0]!.epoch,
    entries: tail.map(({ epoch, payload }) => [epoch, payload.length, payload[0] ?? 0]),
  }
}

/** A group in use. */
interface Group {
  log: LogStorage
  seq: number
  /** The state after the last acknowledged change, and after each later one. */
  readonly states: State[]
  /** Whether it is being closed or dropped. */
  isClosed: boolean
  writesSnapshot: boolean
}

/** One storage from its start to its end. */
class Life {
  readonly groups = new Map<GroupId, Group>()
  readonly #fs: CrashFs
  readonly #random: Random
  readonly #clock = new ManualClock(queueMicrotask)
  readonly #storage: FsStorage
  readonly #steps: (() => void)[] = []
  readonly #errors: unknown[] = []
  #isSlow = false
  #isEnding = false

  constructor(fs: CrashFs, random: Random) {
    this.#fs = fs
    this.#random = random
    const options = { ringBytes: 4096 << random.below(4), scrubBytesPerSecond: random.below(2) }
    this.#storage = storageOver(fs, random, options, async () => {
      if (this.#isSlow) await new Promise<void>((resolve) => this.#steps.push(resolve))
    })
  }

  /** Opens the storage, and loads its groups. */
  async open(): Promise<void> {
    await this.#storage.open(contextWith(this.#clock))
    deepStrictEqual(this.#storage.fallbacks, [])
    for (const id of new Set(IDS)) {
      const log = this.#storage.group(id, ALGORITHM)
      const state = await stored(log)
      this.groups.set(id, { log, seq: 0, states: [state], isClosed: false, writesSnapshot: false })
    }
    this.#isSlow = true
  }

  /** Makes one call, or none, and lets the disk go on a little. */
  async step(): Promise<void> {
    const id = IDS[this.#random.below(IDS.length)]!
    const group = this.groups.get(id)!
    const kind = this.#random.below(40)
    if (kind === 0) this.#clock.fire()
    else if (group.isClosed) await this.#disk()
    else if (kind === 1 && !group.writesSnapshot) this.#watch(this.#reopen(id, group))
    else if (kind < 10 && id !== 'quiet') this.#watch(this.#snapshot(group))
    else this.#write(group, {}, id === 'quiet' ? 40 : 3000)
    for (let steps = this.#random.below(8); steps > 0; steps--) await this.#disk()
  }

  /** Closes or crashes the storage, and returns the files that remain. */
  async end(): Promise<CrashFs> {
    const how = this.#random.below(4)
    this.#isEnding = true
    if (how > 0) await this.#close(how === 1)
    deepStrictEqual(this.#errors, [])
    return this.#fs.afterCrash(this.#fs.effects.filter(() => this.#random.below(2) === 0))
  }

  async #close(aborts: boolean): Promise<void> {
    const abort = new AbortController()
    const closing = this.#storage.close({ signal: abort.signal })
    while (this.#storage.status !== 'closed' || this.#steps.length > 0) {
      if (aborts && this.#random.below(4) === 0) abort.abort()
      await this.#disk()
      if (this.#steps.length === 0) await settled()
    }
    await closing
    deepStrictEqual(this.#fs.openFiles, 0)
    if (!aborts) for (const { states } of this.groups.values()) deepStrictEqual(states.length, 1)
  }

  /** Completes one of the pending disk operations. */
  async #disk(): Promise<void> {
    this.#steps.splice(this.#random.below(this.#steps.length || 1), 1)[0]?.()
    for (let turn = 0; turn < 20; turn++) await Promise.resolve()
  }

  #watch(work: Promise<void>): void {
    work.catch((error: { code?: string }) => {
      const isExpected = this.#isEnding && ['CLOSED', 'STORAGE_FAILED'].includes(error.code ?? '')
      if (!isExpected) this.#errors.push(error)
    })
  }

  async #change({ states }: Group, state: State, done: Promise<void>): Promise<void> {
    states.push(state)
    await done
    states.splice(0, states.lastIndexOf(state))
  }

  #write(group: Group, part: Partial<WriteBatch>, bytesMax: number): void {
    const random = this.#random
    const state = group.states.at(-1)!
    const open = lastOf(state) - (state.snapshot?.index ?? 0)
    const truncates = part.snapshot === undefined && open > 0 && random.below(6) === 0
    const truncateFrom = truncates ? lastOf(state) - random.below(open) : undefined
    const hardState = random.below(3) === 0 ? Uint8Array.of(random.below(256)) : undefined
    const isHint = hardState !== undefined && hardState[0]! % 2 === 1
    const rest = { seq: ++group.seq, truncateFrom, hardState, isHint, append: [], ...part }
    const last = lastOf(after(state, rest))
    const append = Array.from({ length: random.below(4) }, (_, at) => ({
      index: last + 1 + at,
      epoch: 1 + random.below(3),
      kind: 'command' as const,
      payload: new Uint8Array(random.below(random.below(60) === 0 ? 8 * bytesMax : bytesMax)).fill(
        random.below(256),
      ),
    }))
    const batch = { ...rest, append }
    this.#watch(this.#change(group, after(state, batch), group.log.write(batch)))
  }

  /** Takes a snapshot, or installs one that the log does not match or reach. */
  async #snapshot(group: Group): Promise<void> {
    if (group.writesSnapshot) return
    group.writesSnapshot = true
    const random = this.#random
    const before = group.states.at(-1)!
    const from = before.snapshot?.index ?? 1
    const index = from + random.below(lastOf(before) - from + 4)
    const epoch = epochAt(before, index) ?? 1
    const writer = await group.log.snapshotWriter({ index, epoch, membership: MEMBERSHIP })
    try {
      await writer.write(Uint8Array.of(random.below(256)))
      const snapshot = await writer.finish()
      if (this.#isEnding) return
      const state = group.states.at(-1)!
      const open = index - (state.snapshot?.index ?? 0)
      const truncateFrom =
        open > 0 && random.below(3) === 0 ? index - random.below(open) : undefined
      const installs = truncateFrom !== undefined || index > lastOf(state)
      this.#write(
        group,
        {
          snapshot,
          truncateFrom,
          compactTo: Math.max(0, index - (installs ? 0 : random.below(3))),
        },
        40,
      )
    } finally {
      await writer.close()
      group.writesSnapshot = false
    }
  }

  /** Closes a log, perhaps drops its group, and opens it again. */
  async #reopen(id: GroupId, group: Group): Promise<void> {
    group.isClosed = true
    await group.log.close()
    if (this.#isEnding) return
    if (this.#random.below(2) === 0) await this.#change(group, { ...EMPTY }, this.#storage.drop(id))
    group.log = this.#storage.group(id, ALGORITHM)
    deepStrictEqual(await stored(group.log), group.states.at(-1))
    group.seq = 0
    group.isClosed = false
  }
}

it.each(SEEDS)(
  'the storage keeps acknowledged writes through random calls, closes and power failures (LIVES_SEED=%s)',
  async (seed) => {
    const random = createRandom(seed)
    let fs = crashFs()
    let before: Life | undefined
    for (let lives = 0; lives < 8; lives++) {
      const life = new Life(fs, random)
      await life.open()
      for (const [id, { states }] of life.groups)
        expect(before?.groups.get(id)?.states ?? [EMPTY]).toContainEqual(states[0])
      for (let steps = random.below(60); steps > 0; steps--) await life.step()
      fs = await life.end()
      before = life
    }
  },
)
