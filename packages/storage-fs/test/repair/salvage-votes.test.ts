// A vote that the log has lost is taken from `meta`. With one slot damaged, the other may be from before the last vote.
import { expect, it } from 'vitest'
import { META_SLOT_BYTES, slotsOf } from '../../src/format/meta-file.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { entry } from '../support/samples.ts'
import {
  contentOf,
  flip,
  flipIn,
  overwrite,
  recordsIn,
  store,
  storeWith,
} from '../support/stores.ts'

it.each([
  ['restores the last vote if the older', 1, 2, false],
  ['restores an earlier vote and reports the group as uncertain if the newer', 0, 1, true],
])(
  'with no vote left in the log, a salvage %s meta file slot is damaged',
  async (_, age, vote, uncertain) => {
    const host = await storeWith(1)
    for (const epoch of [1, 2]) await host.write({ hardState: Uint8Array.of(epoch) })
    await host.write({ append: [entry(2)] })
    // A crash after the frame of a clean close, before its slot.
    const meta = contentOf(host.fs, '/data/meta')
    const fs = await host.closed()
    overwrite(fs, '/data/meta', meta)
    const votes = recordsIn(fs).filter(({ type }) => type === 'hard-state')
    expect(votes).toHaveLength(2)
    for (const { position } of votes) flip(fs, position)
    flipIn(fs, '/data/meta', ((slotsOf(fs, '/data')[0]!.seq + age) % 2) * META_SLOT_BYTES)

    const { groups } = salvageStoreOn(fs, '/data', { dryRun: false })
    const { log, storage } = await store({}, fs)
    expect((await log.load()).hardState).toEqual(Uint8Array.of(vote))
    await storage.close()
    expect(groups).toMatchObject([{ id: 'g', lastIndex: 2, uncertain }])
  },
)
