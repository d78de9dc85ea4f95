// Large snapshots leave turns to the other work of their host.
import type { LogStorage, SnapshotPosition } from '@quorate/core'
import { systemClock } from '@quorate/core'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { silentMeters } from '@quorate/test-support/runtime/meters'
import { expect, it } from 'vitest'
import { inTurns, withPriority } from '../../src/snapshot/in-turns.ts'
import { SnapshotTaker } from '../../src/snapshot/snapshot-taker.ts'

const CHUNKS = Array.from({ length: 20 }, () => new Uint8Array(65_536))

it('writes one chunk of all snapshots of a host in a turn, after the first of each', async () => {
  let turn = 0
  const count = (): void => {
    turn++
    next = setImmediate(count)
  }
  let next = setImmediate(count)
  const turnsOfWrites: number[] = []
  const writer = {
    write: () => Promise.resolve(void turnsOfWrites.push(turn)),
    finish: () => Promise.resolve({ index: 1, sizeBytes: 0 }),
    close: () => Promise.resolve(),
  }
  const host = { clock: systemClock(), meters: silentMeters() }
  const take = (): Promise<number> => {
    const taker: SnapshotTaker = new SnapshotTaker(
      host,
      {
        log: { snapshotWriter: () => Promise.resolve(writer) } as unknown as LogStorage,
        stateMachine: { ...listMachine(), snapshot: () => CHUNKS },
        appliedIndex: 1,
        between: (job) => job(),
        position: () => ({ index: 1 }) as SnapshotPosition,
        exclusive: (job) => job(),
        onSnapshotTaken: (snapshot) => taker.recorded(snapshot),
        onSnapshotFailed: () => {},
      },
      {},
      undefined,
    )
    return taker.take()
  }
  await Promise.all([take(), take(), take()]).finally(() => clearImmediate(next))
  expect(turnsOfWrites).toHaveLength(3 * CHUNKS.length)
  expect(new Set(turnsOfWrites).size).toBe(1 + 3 * (CHUNKS.length - 1))
})

it('gathers small chunks up to 64 KiB in a turn', async () => {
  let chunks = 0
  const turns: number[] = []
  const defer = (next: () => void): void => {
    turns.push(chunks)
    next()
  }
  const small = Array.from({ length: 9 }, () => new Uint8Array(16_384))
  for await (const _chunk of inTurns({ defer }, small)) chunks++
  expect(turns).toEqual([4, 8])
})

it.each([
  [2, 4],
  [1_000, 2],
])('a load beside turns of %i ms gets three times as long, up to 50 ms', async (turnMs, turns) => {
  let [nowMs, taken] = [0, 0]
  const clock = {
    now: () => nowMs,
    defer(next: () => void): void {
      nowMs += turnMs
      taken++
      next()
    },
  }
  // A chunk takes 1 ms beside short turns, and 3 ms beside long turns.
  const read = async (): Promise<void> => {
    for await (const _chunk of inTurns(clock, CHUNKS)) nowMs += turnMs === 2 ? 1 : 3
  }
  await withPriority(clock, read)
  expect(taken).toBe(turns)
  await read()
  expect(taken).toBe(turns + CHUNKS.length)
})
