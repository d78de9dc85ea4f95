// A close that is aborted while the segment is being changed: the change goes on for a while, and each file must
// still be closed exactly once. A second close of a descriptor would close whichever file has its number by then.
import type { Histogram } from '@quorate/core'
import { crashFs } from '@quorate/sim'
import { beforeEach, expect, it } from 'vitest'
import type { LogPipe } from '../../src/pipe/log-pipe.ts'
import { forbidAssertions } from '../support/assertions.ts'
import { contextWith } from '../support/crash-run.ts'
import { entry, settled } from '../support/samples.ts'
import { Store, codeOf, store } from '../support/stores.ts'

beforeEach(forbidAssertions)

/** Makes a pipe finish its jobs before it closes, as the writer thread does. */
function finishing(pipe: LogPipe): LogPipe {
  const close = pipe.close.bind(pipe)
  pipe.close = async () => {
    await pipe.run([])
    await settled()
    await close()
  }
  return pipe
}

it.each([
  ['drops', (pipe: LogPipe): LogPipe => pipe],
  ['finishes', finishing],
])(
  'an aborted close closes each file exactly once if the I/O thread %s its pending jobs',
  async (_, adapt) => {
    for (let abortsAt = 0; abortsAt < 30; abortsAt++) {
      const fs = crashFs()
      const open = fs.open.bind(fs)
      const closes: { path: string; count: number }[] = []
      fs.open = (path, flags) => {
        const file = open(path, flags)
        const close = file.close.bind(file)
        const counted = { path, count: 0 }
        closes.push(counted)
        file.close = () => {
          counted.count++
          close()
        }
        return file
      }
      const one = new Store({}, fs)
      one.adapt = adapt
      await one.open()
      const steps: (() => void)[] = []
      one.pace = () => new Promise((resolve) => void steps.push(resolve))
      const written = Promise.allSettled(
        [1, 2, 3].map((index) => one.write({ append: [entry(index, 9000)] })),
      )
      // The latest step first: the spare segment is then still being built when it is needed.
      const step = async (): Promise<void> => {
        steps.pop()?.()
        await settled()
      }
      for (let done = 0; done < abortsAt; done++) await step()
      const closed = one.storage.close({ signal: AbortSignal.abort() })
      await settled()
      while (steps.length > 0) await step()
      await Promise.all([closed, written])
      expect(
        closes.filter(({ count }) => count !== 1),
        `step ${abortsAt}`,
      ).toEqual([])
    }
  },
)

it('an aborted close never touches the directory after the next storage has opened it', async () => {
  for (let abortsAt = 0; abortsAt < 30; abortsAt++) {
    const one = await store()
    const steps: (() => void)[] = []
    one.pace = () => new Promise((resolve) => void steps.push(resolve))
    const written = Promise.allSettled(
      [1, 2, 3].map((index) => one.write({ append: [entry(index, 9000)] })),
    )
    const step = async (): Promise<void> => {
      steps.shift()?.()
      await settled()
    }
    for (let done = 0; done < abortsAt; done++) await step()
    const closed = one.storage.close({ signal: AbortSignal.abort() })
    await settled()
    while (one.storage.status !== 'closed') await step()
    await Promise.all([closed, written])

    const next = await store({}, one.fs)
    const late: string[] = []
    one.fs.hook = ({ name, path }) => void late.push(`${name} ${path}`)
    while (steps.length > 0) await step()
    await store({}, next.crashed())
    expect(late, `step ${abortsAt}`).toEqual([])
  }
})

it('an aborted close rejects a pending write that is larger than the ring buffer', async () => {
  const one = new Store({ ringBytes: 4096 })
  one.adapt = finishing
  await one.open()
  const resume = one.stall()
  const outcome = codeOf(one.write({ append: [entry(1, 5000)] }))
  await settled()
  const closed = one.storage.close({ signal: AbortSignal.abort() })
  expect(await outcome).toBe('STORAGE_FAILED')
  resume()
  await closed
  expect((await (await store({}, one.crashed())).log.load()).lastIndex).toBe(1)
})

it('pending writes are rejected if a metrics callback aborts the close', async () => {
  const one = new Store()
  const controller = new AbortController()
  const { logger, metrics } = one.watch
  const histogram = (): Histogram => ({ record: () => controller.abort() })
  await one.storage.open({ ...contextWith(one.clock), logger, metrics: { ...metrics, histogram } })
  await settled()
  const resume = one.stall()
  const answers: string[] = []
  const write = (batch: Parameters<Store['write']>[0]): void =>
    void codeOf(one.write(batch)).then((code) => answers.push(code))
  write({ hardState: Uint8Array.of(1) })
  await settled()
  write({ append: [entry(1)] })
  const closed = one.storage.close({ signal: controller.signal })
  await settled()
  resume()
  await closed
  expect(answers).toEqual(['STORAGE_FAILED', 'STORAGE_FAILED'])
})
