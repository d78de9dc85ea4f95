// The check of snapshots at a start lets other work run.
import { expect, it } from 'vitest'
import { createFsStorage } from '../../src/fs-storage.ts'
import { pacedPipe } from '../../src/pipe/paced-pipe.ts'
import { snapshotAt } from '../support/samples.ts'
import { Store } from '../support/stores.ts'
import { contextWith } from '../support/crash-run.ts'

it('startup yields to the event loop after verifying each MiB of snapshot data', async () => {
  const first = await (await new Store().open()).append(1, 1)
  await first.write({ snapshot: await snapshotAt(first.log, 1, 5 * 2 ** 20) })
  await first.storage.close()
  let turns = 0
  const { fs, clock } = first
  const second = createFsStorage(
    first.storage.directory,
    {},
    {
      fs,
      pipe: (ringBytes) => pacedPipe(fs, ringBytes, () => Promise.resolve()),
      newStore: () => new Uint8Array(16),
      nextTurn: async () => void turns++,
    },
  )
  await second.open(contextWith(clock))
  expect(turns).toBe(5)
  await second.close()
})
