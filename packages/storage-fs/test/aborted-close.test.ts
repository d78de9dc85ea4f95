// A close that is aborted while the segment is being changed: the change goes on for a while, and each file must
// still be closed exactly once. A second close of a descriptor would close whichever file has its number by then.
import { crashFs } from '@quorate/sim'
import { expect, it } from 'vitest'
import { entry, settled } from './fs/samples.ts'
import { store } from './fs/stores.ts'

it('closes each file once, at whichever step of two changes of the segment', async () => {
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
    const one = await store({}, fs)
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
})
