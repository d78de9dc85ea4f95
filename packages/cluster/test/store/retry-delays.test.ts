// Tests the option `retryDelaysMs`, which sets the delays between the attempts of a task.
import { expect, test } from 'vitest'
import { defineStore, storeAdmin } from '../../src/index.ts'
import { testStore } from '../../src/testing.ts'

const HOUR_MS = 3_600_000
const hooks = defineStore({
  name: 'hooks',
  perKey: {},
  commands: {
    send(_hook, options: object) {
      this.task('post', [], options)
    },
  },
})

function open() {
  const times: number[] = []
  const post = (): never => {
    times.push(store.now())
    throw new Error('down')
  }
  const store = testStore(hooks, { now: 0, tasks: { post } })
  return { store, times }
}

test('a task waits each of its delays and then fails, and a manual retry starts the list again', async () => {
  const { store, times } = open()
  await store.key('k').send({ retryDelaysMs: [0, HOUR_MS, 10] })
  await expect(store.advance(9 * HOUR_MS)).rejects.toThrow('down')
  expect(times.splice(0)).toEqual([0, 0, HOUR_MS, HOUR_MS + 10])
  await storeAdmin(store).retryFailures({ all: true })
  await expect(store.advance(9 * HOUR_MS)).rejects.toThrow('down')
  expect(times.map((atMs) => atMs - times[0]!)).toEqual([0, 0, HOUR_MS, HOUR_MS + 10])
})

test('attempts can shorten the list, or repeat its last delay', async () => {
  for (const attempts of [2, 5]) {
    const { store, times } = open()
    await store.key('k').send({ retryDelaysMs: [5, 100], attempts })
    await expect(store.advance(HOUR_MS)).rejects.toThrow('down')
    expect(times).toEqual([0, 5, 105, 205, 305].slice(0, attempts))
  }
})

test('an invalid list of delays is refused', async () => {
  const { store } = open()
  const lists = [
    5,
    null,
    [],
    [-1],
    [0.5],
    ['1'],
    [721 * HOUR_MS],
    Array.from({ length: 101 }, () => 1),
  ]
  for (const retryDelaysMs of lists)
    await expect(store.key('k').send({ retryDelaysMs })).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining('retryDelaysMs must be'),
    })
})
