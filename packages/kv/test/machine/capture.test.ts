// What the public state machine returns must not change with later writes, although pages are updated in place.
import { decodeUtf8 } from '@quorate/core'
import { expect, test } from 'vitest'
import type { Change } from '../../src/machine/change.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import { Log, bytes, put, remove, touch } from '../support/machine.ts'

test('a capture supports get, scan and scanReverse after later writes', () => {
  const machine = shardMachine({ shard: 0 })
  const log = new Log(machine)
  const session = log.open()
  const long = 'x'.repeat(2_000)
  log.run(session, 1, [put('a', 'one'), put('b', 'two'), put('c', long)])
  const { entries } = machine.capture()
  const value = entries.get('a')?.value
  log.run(session, 2, [put('a', 'new'), remove('b'), put('c', 'new'), put('d', 'new')])

  expect(value).toEqual(bytes('one'))
  expect(entries.get('d')).toBeUndefined()
  const seen: string[] = []
  entries.scan('', undefined, (_, stored) => seen.push(decodeUtf8(stored.value)) > 0)
  entries.scanReverse('', 'c', (_, stored) => seen.push(decodeUtf8(stored.value)) > 0)
  expect(seen).toEqual(['one', 'two', long, 'two', 'one'])
})

test('later writes do not change values from queries or the history', () => {
  const log = new Log()
  const session = log.open()
  log.run(session, 1, [put('a', 'one')])
  log.run(session, 2, [touch('a', 0)])
  const [found] = log.all()
  const changes: Change[] = []
  log.machine.history.read(0, (group) => changes.push(...group) > 0)
  log.run(session, 3, [put('a', 'new')])

  const one = bytes('one')
  expect(found?.value).toEqual(one)
  expect(changes.map(({ value, before }) => [before?.value, value])).toEqual([
    [undefined, one],
    [one, one],
  ])
})
