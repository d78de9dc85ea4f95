// The removal of a segment has two steps, and the system can refuse the second one: the sync of the directory.
import { beforeEach, describe, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, failure, segmentCount, workOn } from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import { FIRST_SEGMENT, store } from '../support/stores.ts'

beforeEach(forbidAssertions)

/** A storage that is refused the sync after the removal of its first segment, and the calls from that removal on. */
async function refused(): Promise<{ one: Store; calls: string[] }> {
  const one = await store({ scrubBytesPerSecond: 1_048_576 })
  const calls: string[] = []
  one.fs.hook = ({ name, path }) => {
    if (name === 'unlink' && path.endsWith('.seg')) calls.push(path)
    if (name !== 'syncDir' || path !== '/data/log' || calls.length === 0) return
    if (calls.push(name) === 2) throw failure('EACCES')
  }
  return { one, calls }
}

describe('a segment whose removal could not be synced', () => {
  it('is not removed a second time', async () => {
    const { one, calls } = await refused()
    await workOn(one.log, 120)
    expect(calls.filter((call) => call === FIRST_SEGMENT)).toHaveLength(1)
    const beforeNext = calls.slice(2, calls.indexOf('/data/log/0000000002.seg'))
    expect(beforeNext).toContain('syncDir')
    expect(segmentCount(one.fs)).toBeLessThan(6)
    const { storage } = await store({}, one.crashed())
    expect(await storage.group('g', ALGORITHM).load()).toMatchObject({ lastIndex: 120 })
  })

  it('is not reported as damage by the scrubber', async () => {
    const { one, calls } = await refused()
    await workOn(one.log, 30)
    await one.clock.pass(5000)
    expect(calls[0]).toBe(FIRST_SEGMENT)
    expect(one.logged('error', /./)).toEqual([])
  })
})
