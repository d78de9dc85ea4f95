// The production log on simulated files. It is a module of its own so that a page loads it only on demand.
import type { StorageFactory } from '@quorate/sim'
import { fsStorageOn } from '@quorate/storage-fs/platform'

/** Small segments and no reserve, since all files are in memory. */
export const diskStorage: StorageFactory = ({ fs, pace, random }) =>
  fsStorageOn(
    { fs, pace, newStore: () => new Uint8Array(16).map(() => random.below(256)) },
    '/data',
    {
      segmentBytes: 16_384,
      ringBytes: 1_048_576,
      lowWaterBytes: 16_384,
      ballastBytes: 0,
      scrubBytesPerSecond: 0,
    },
  )
