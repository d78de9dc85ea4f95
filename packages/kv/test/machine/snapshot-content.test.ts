// Snapshots whose checksums are right: what they hold has to be a state that a shard can be in.
import { describe, expect, test } from 'vitest'
import { ALL_KEYS } from '../../src/machine/key-range.ts'
import { ownership } from '../../src/machine/ownership.ts'
import { pageOf } from '../../src/machine/packed-history.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import type { ShardMachine } from '../../src/machine/shard-machine.ts'
import { encodeSnapshot } from '../../src/machine/snapshot.ts'
import type { Stored } from '../../src/machine/stored.ts'

const session = (own = {}): object => ({ id: 5, usedMs: 100, floor: 2, answers: new Map(), ...own })
const page = (after: number, revision: number, size = 1): object =>
  pageOf(after, [[{ revision, key: 'k', value: new Uint8Array(size) }]], false)

interface State {
  readonly keys?: readonly string[]
  readonly version?: number
  readonly size?: number
  readonly sessions?: readonly object[]
  readonly history?: readonly object[]
}

/** The blocks of a state at revision 5 and log time 100. */
function blocksOf({ keys = ['a'], version = 5, size = keys.length, ...rest }: State) {
  const stored: Stored = { value: Uint8Array.of(1), version, expiresMs: 0 }
  const scan = (
    _from: string,
    _to: unknown,
    visit: (key: string, value: Stored) => boolean,
  ): void => keys.forEach((key) => visit(key, stored))
  const header = { shard: 0, epoch: 1, timeMs: 100, revision: 5, ownership: ownership(ALL_KEYS) }
  const state = { ...header, entries: { size, scan }, sessions: [session()], ...rest }
  return [...encodeSnapshot(state as never)]
}

async function restored(blocks: readonly Uint8Array[]): Promise<ShardMachine> {
  const machine = shardMachine({ shard: 0 })
  await machine.restore(
    (async function* () {
      yield* blocks
    })(),
  )
  return machine
}

describe('a snapshot', () => {
  test.each<[string, State]>([
    ['keys out of order', { keys: ['b', 'a'] }],
    ['a key twice', { keys: ['a', 'a'], size: 1 }],
    ['an empty key', { keys: [''] }],
    ['a key that is too long', { keys: ['k'.repeat(4_097)] }],
    ['fewer keys than it says', { size: 2 }],
    ['version 0', { version: 0 }],
    ['a version of the future', { version: 6 }],
    ['a session of the future', { sessions: [session({ id: 6 })] }],
    ['a session that was used in the future', { sessions: [session({ usedMs: 101 })] }],
    ['sessions out of order', { sessions: [session(), session({ id: 4, usedMs: 99 })] }],
    ['a session twice', { sessions: [session(), session()] }],
    [
      'an answer below the floor',
      { sessions: [session({ answers: new Map([[1, Uint8Array.of(1)]]) })] },
    ],
    ['a change of the future', { history: [page(0, 6)] }],
    ['a change before its page', { history: [page(3, 3)] }],
  ])('with %s is refused', async (_, state) => {
    await expect(restored(blocksOf(state))).rejects.toMatchObject({ code: 'MALFORMED' })
  })

  test('is restored with all of its blocks in their order, and in no other way', async () => {
    const answers = new Map([2, 3, 4].map((seq) => [seq, new Uint8Array(40_000)]))
    const state = { keys: ['k'.repeat(4_096)], sessions: [session({ answers })] }
    const blocks = blocksOf(state)
    expect(blocks).toHaveLength(5)
    const again = (await restored(blocks)).snapshot() as Iterable<Uint8Array>
    expect(Buffer.concat([...again]).equals(Buffer.concat(blocks))).toBe(true)
    for (const [at, block] of blocks.entries()) {
      const without = blocks.toSpliced(at, 1)
      const moved = without.toSpliced((at + 1) % 5, 0, block)
      for (const wrong of [without, moved, blocks.toSpliced(at, 0, block)]) {
        await expect(restored(wrong)).rejects.toMatchObject({ code: 'MALFORMED' })
      }
    }
  })

  test('has no history before a command that no block holds, and says so', async () => {
    const history = [page(0, 2), page(2, 3, 4_194_304), page(3, 5)]
    const machine = await restored(blocksOf({ history }))
    const revisions: unknown[] = []
    machine.history.read(3, ([change]) => revisions.push(change?.revision) > 0)
    expect([machine.history.compacted, revisions]).toEqual([3, [5]])
  })
})
