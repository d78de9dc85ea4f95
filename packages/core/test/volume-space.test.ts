// The free space of a volume, also where `bsize` is not the size of its blocks.
import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, test } from 'vitest'
import { blockBytes, volumeSpace } from '../src/volume-space.ts'

const counts = { bsize: 1_048_576, blocks: 1000, bavail: 500 }

test.each([
  ['the frsize field of statfs, if Node reports it', { ...counts, frsize: 4096 }, undefined, 4096],
  ['the bsize field of statfs, if bsize is small', { ...counts, bsize: 4096 }, undefined, 4096],
  ['derived from the output of df, if bsize is large', counts, 3996, 4096],
  ['the bsize field of statfs, if df is unavailable', counts, undefined, 1_048_576],
])('the block size of a volume is %s', (_how, given, kibibytes, expected) => {
  expect(blockBytes(given, () => kibibytes)).toBe(expected)
})

test('a large bsize from statfs does not inflate the reported space of a real volume', () => {
  const real = statfsSync(tmpdir())
  const mounted = { ...counts, blocks: real.blocks, bavail: real.bavail }
  // Another spelling of the path, because block sizes are cached.
  expect(volumeSpace(`${tmpdir()}/.`, mounted)).toEqual(volumeSpace(tmpdir(), real))
})
