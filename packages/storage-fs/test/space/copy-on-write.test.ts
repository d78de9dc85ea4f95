// With copy-on-write every write needs a free block, also one over the zeros of a segment.
import type { CrashFs } from '@quorate/sim'
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { entry, failure, settled } from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import { codeOf, store, storeWith } from '../support/stores.ts'

beforeEach(forbidAssertions)

const SEGMENT = 16_384
const OPTIONS = { ballastBytes: SEGMENT }
const VOTE = Uint8Array.of(1)

function copyOnWrite(fs: CrashFs, freeBytes: number): CrashFs {
  fs.freeBytes = freeBytes
  fs.hook = ({ name }) => {
    if (name === 'writev' && fs.freeBytes < 4096) throw failure('ENOSPC')
  }
  return fs
}

/** Repeats a refused vote each second, as a replica does. */
async function vote({ log, clock }: Store, seq: number): Promise<string> {
  let outcome = 'NO_SPACE'
  for (let second = 0; second < 30; second++) {
    if (outcome === 'NO_SPACE') {
      outcome = 'waits'
      void codeOf(log.write({ seq, append: [], hardState: VOTE })).then((code) => (outcome = code))
    }
    await settled()
    await clock.pass(1000)
  }
  return outcome
}

it.each([
  ['in a running storage', false],
  ['after a restart', true],
])(
  'on a full copy-on-write disk, deleting the ballast file makes space for a vote %s',
  async (_, restarts) => {
    let one = await storeWith(3, OPTIONS)
    await one.clock.pass(2000)
    // A close frees the segment that was ready.
    if (restarts) one = await store(OPTIONS, copyOnWrite(await one.closed(), SEGMENT))
    else copyOnWrite(one.fs, 0)
    expect(await vote(one, restarts ? 1 : 4)).toBe('written')
    const { log } = await store({}, one.crashed())
    expect(await log.load()).toMatchObject({ hardState: VOTE, lastIndex: 3 })
  },
)

it('the log continues in new segments once space is freed on a full copy-on-write disk', async () => {
  const one = await storeWith(3, OPTIONS)
  await one.clock.pass(2000)
  copyOnWrite(one.fs, 0)
  expect(await vote(one, 4)).toBe('written')
  one.fs.freeBytes = 10 * SEGMENT
  for (let index = 4; index <= 40; index++)
    await one.log.write({ seq: index + 1, append: [entry(index)] })
  const { log } = await store({}, one.crashed())
  expect(await log.load()).toMatchObject({ hardState: VOTE, lastIndex: 40 })
})
