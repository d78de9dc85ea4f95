// An unreadable last entry: the storage says whether its epoch is the one that was written.
import type { DurableState } from '@quorate/core'
import { createRandom } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it } from 'vitest'
import { RECORD_HEADER_BYTES, TYPE_ENTRY } from '../../src/format/layout.ts'
import { segmentReader, walkFrames } from '../../src/format/segment.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { DIRECTORY, contextWith, recovered, storageOver } from '../support/crash-run.ts'

const ALGORITHM = { name: 'test', format: 1 }

/** A closed store with entry 1 of epoch 1, and entry 2 of epoch 3 whose payload is damaged. */
async function damagedStore(): Promise<CrashFs> {
  const fs = crashFs()
  const storage = storageOver(fs, createRandom(1))
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const command = { kind: 'command', payload: Uint8Array.of(1) } as const
  const append = [1, 3].map((epoch, at) => ({ ...command, index: at + 1, epoch }))
  await storage.group('g', ALGORITHM).write({ seq: 1, append })
  await storage.close()
  let place = { path: '', at: 0 }
  recovered(fs.afterCrash(fs.effects), ({ segments }) => {
    for (const segment of segments) {
      const content = segmentReader()(segment)
      walkFrames(content, content.end, ({ records }) => {
        const last = records.find(({ type, index }) => type === TYPE_ENTRY && index === 2)
        if (last !== undefined) place = { path: segment.path, at: last.at + RECORD_HEADER_BYTES }
      })
    }
  })
  const file = fs.open(place.path, 'r+')
  file.writev([Uint8Array.of(2)], place.at)
  file.close()
  return fs
}

async function load(fs: CrashFs): Promise<DurableState> {
  const storage = storageOver(fs, createRandom(2), { onDamage: 'repair' })
  await storage.open(contextWith(new ManualClock(queueMicrotask)))
  const state = await storage.group('g', ALGORITHM).load()
  await storage.close()
  return state
}

it('the storage knows the epoch of a last entry whose payload is damaged', async () => {
  const state = await load(await damagedStore())
  expect(state).toMatchObject({ faulty: [{ first: 2, last: 2 }], lastEpochKnown: true })
  expect(state.epochs.at(-1)).toEqual({ from: 2, epoch: 3 })
})

it('the epoch of the last entry is unknown after a salvage marks that entry as lost', async () => {
  const fs = await damagedStore()
  salvageStoreOn(fs, DIRECTORY, { dryRun: false })
  const state = await load(fs)
  expect(state.faulty).toEqual([{ first: 2, last: 2 }])
  expect(state.lastEpochKnown).toBeUndefined()
})
