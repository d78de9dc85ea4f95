// The check of snapshots at a start lets other work run.
import { expect, it } from 'vitest'
import { snapshotAt } from '../support/samples.ts'
import { Store } from '../support/stores.ts'

it('takes a turn after each MiB of the snapshots that it checks', async () => {
  const first = await (await new Store().open()).append(1, 1)
  await first.write({ snapshot: await snapshotAt(first.log, 1, 5 * 2 ** 20) })
  await first.storage.close()
  const second = new Store({}, first.fs)
  let turns = 0
  second.clock.defer = (next) => {
    if (second.storage.status === 'opening') turns++
    queueMicrotask(next)
  }
  await second.open()
  expect(turns).toBe(5)
  await second.storage.close()
})
