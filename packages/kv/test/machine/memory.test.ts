// What a shard keeps in memory: its own copy of each value, and no value that has left its history.
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { changeHistory } from '../../src/machine/history.ts'
import { storedOf, touched, valueLength } from '../../src/machine/stored.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

test.each([0, 1, 63, 64, 65, 256])('a value of %i bytes stays as it was stored', (length) => {
  const bytes = Uint8Array.from({ length }, (_, at) => 255 - at * 5)
  const given = Buffer.from(bytes)
  const stored = storedOf(given, 1, 2)
  given.fill(7)
  expect([stored.value, stored.version, stored.expiresMs]).toEqual([bytes, 1, 2])
  const later = touched(stored, 3, 4)
  expect([later.value, later.version, later.expiresMs, valueLength(later)]).toEqual([
    bytes,
    3,
    4,
    length,
  ])
})

test('values that have left the history can be collected', async () => {
  const history = changeHistory({ changesMax: 10, bytesMax: 1_000_000 })
  const values = Array.from({ length: 100 }, (_, at) => {
    const value = new Uint8Array(100)
    history.add([{ revision: at + 1, key: 'k', value }])
    return new WeakRef(value)
  })
  // A weak reference holds its target until the end of the job that made it.
  await setImmediate()
  collect()
  expect(history.compacted).toBe(90)
  expect(values.filter((value) => value.deref() !== undefined).length).toBeLessThan(20)
})
