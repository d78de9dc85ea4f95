// Many calls share one signal: an abort ends exactly those that still wait, in whichever order the others ended.
import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { offAbort, onAbort } from '../src/index.ts'

test('aborting a signal calls exactly the listeners that have not been removed', () => {
  const all = [0, 1, 2, 3]
  for (let removed = 0; removed < 2 ** all.length; removed++) {
    const controller = new AbortController()
    const { signal } = controller
    const called: number[] = []
    const listeners = all.map((at) => (): void => void called.push(at))
    const remaining = all.filter((at) => (removed & (1 << at)) === 0)
    for (const listener of listeners) onAbort(signal, listener)
    for (const [at, listener] of listeners.entries()) {
      if (!remaining.includes(at)) offAbort(signal, listener)
    }
    expect(getEventListeners(signal, 'abort')).toHaveLength(Math.min(1, remaining.length))
    controller.abort()
    expect(called).toEqual(remaining)
  }
})

test('onAbort still works on a signal whose earlier listeners were all removed', () => {
  const controller = new AbortController()
  const { signal } = controller
  const called: string[] = []
  const first = (): void => void called.push('first')
  offAbort(signal, first)
  onAbort(signal, first)
  offAbort(signal, first)
  onAbort(signal, () => called.push('second'))
  offAbort(signal, first)
  controller.abort()
  expect([called, getEventListeners(signal, 'abort')]).toEqual([['second'], []])
})
