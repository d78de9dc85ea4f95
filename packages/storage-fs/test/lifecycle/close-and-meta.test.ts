// The file `meta` has two slots, which are written alternately. On a full disk, a write of one slot fails and is
// retried. A close must not write the other slot meanwhile: it is the only valid one if the retry fails too.
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { ALGORITHM, failure, settled } from '../support/samples.ts'
import { store } from '../support/stores.ts'

beforeEach(forbidAssertions)

it.each([0, 1, 2, 3, 4, 5])(
  'on a full disk, the hard state survives if the storage closes at step %i of a meta file write',
  async (closesAt) => {
    const one = await store({ ballastBytes: 16_384, markerIdleMs: 50 })
    const hardState = new Uint8Array(500).fill(1)
    const gone = one.storage.group('gone', ALGORITHM)
    await gone.write({ seq: 1, append: [], hardState: new Uint8Array(400).fill(2) })
    await gone.close()
    await one.write({ hardState })
    // After the drop, the next write of `meta` differs from both slots beyond its first sector, so it can be torn.
    await one.storage.drop('gone')
    expect(one.fs.readdir('/data')).toContain('ballast')

    let writes = 0
    one.fs.hook = ({ name, path }) => {
      if (name !== 'writev' || !path.endsWith('/meta')) return undefined
      if (++writes % 2 === 0) throw failure('ENOSPC')
      return 512
    }
    const steps: (() => void)[] = []
    one.pace = () => new Promise((resolve) => void steps.push(resolve))
    const step = async (): Promise<void> => {
      steps.shift()?.()
      await settled()
    }
    await one.clock.pass(50)
    for (let done = 0; done < closesAt; done++) await step()
    const closed = Promise.allSettled([one.storage.close()])
    await settled()
    while (steps.length > 0) await step()
    await closed
    one.fs.hook = undefined

    const next = await store({}, one.fs)
    expect((await next.log.load()).hardState).toEqual(hardState)
  },
)
