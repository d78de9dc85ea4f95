// How much of the log stays behind a snapshot at index 5,000.
import type { ConsensusStatus, PeerProgress } from '@quorate/core'
import { membershipOf } from '@quorate/core'
import { expect, it } from 'vitest'
import { Retention } from '../../src/snapshot/retention.ts'

const MIB = 2 ** 20

interface Scene {
  entryBytes?: number
  firstIndex?: number
  keepEntries?: number
  /** What the leader knows of b; none on a follower. */
  peer?: Partial<PeerProgress>
  isAbsent?: boolean
}

function retentionOf(scene: Scene): Retention {
  const membership = membershipOf({ voters: ['a', 'b'] })
  const peers = scene.peer ? [{ id: 'b', active: false, ...scene.peer }] : []
  return new Retention(
    {
      log: { sizeOf: ({ first, last }) => (last - first + 1) * (scene.entryBytes ?? MIB) },
      status: () =>
        ({
          id: 'a',
          membership,
          peers,
          firstIndex: scene.firstIndex ?? 1,
        }) as unknown as ConsensusStatus,
      reachable: () => scene.isAbsent !== true,
    },
    { keepEntries: scene.keepEntries },
  )
}

it.each<[string, Scene, stateMib: number, limitMib: number, kept: number]>([
  ['1,000 small entries', { entryBytes: 100 }, 100, Infinity, 1_000],
  ['8 MiB of large entries', {}, 100, Infinity, 8],
  ['1 MiB behind an empty state', {}, 0, Infinity, 1],
  ['an explicit keepEntries', { keepEntries: 50 }, 0, Infinity, 50],
  ['less than keepEntries if space is short', { keepEntries: 50 }, 0, 4, 1],
  ['what an absent member lacks', { peer: { matchIndex: 4_900 } }, 100, Infinity, 100],
  ['only the tail if a copy is smaller', { peer: { matchIndex: 4_899 } }, 100, Infinity, 8],
  ['only the tail if space is short', { peer: { matchIndex: 4_900 } }, 100, 4, 1],
  ['the entries in flight', { peer: { matchIndex: 4_990, active: true } }, 0, Infinity, 10],
  [
    'the whole log on a new leader',
    { peer: { matchIndex: 0 }, firstIndex: 4_951 },
    100,
    Infinity,
    50,
  ],
  ['the whole log on a follower', { isAbsent: true, firstIndex: 4_951 }, 100, Infinity, 50],
])('keeps %s', (_, scene, stateMib, limitMib, kept) => {
  expect(retentionOf(scene).compactionIndex(5_000, stateMib * MIB, limitMib * MIB)).toBe(
    5_000 - kept,
  )
})

it('keeps nothing more for an absent member that already needs a copy', () => {
  const scene = { isAbsent: true, firstIndex: 1 }
  const retention = retentionOf(scene)
  scene.firstIndex = retention.compactionIndex(5_000, 100 * MIB, Infinity) + 1
  expect(retention.compactionIndex(5_050, 100 * MIB, Infinity)).toBe(5_042)
})
