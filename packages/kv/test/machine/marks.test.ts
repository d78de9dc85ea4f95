// The state that a replica keeps for a comparison is that at its tick, whatever is applied before it is read.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it } from 'vitest'
import { systemClock } from '@quorate/core'
import { Log, put } from '../support/machine.ts'

function markedState(laterValue?: string): Uint8Array[] {
  const log = new Log()
  const session = log.open()
  log.run(session, 1, [put('key', 'before')])
  log.machine.marks.keep(systemClock())
  log.tick(2_000)
  const { revision } = log.machine
  if (laterValue !== undefined) log.run(session, 2, [put('key', laterValue)])
  return [...(log.machine.marks.take(revision) ?? [])]
}

it('keeps the state at a tick while writes go on', () => {
  expect(markedState()).not.toEqual([])
  expect(markedState('after')).toEqual(markedState())
})

it('keeps states for ten minutes after an abandoned comparison, whichever others follow', () => {
  const [log, clock] = [new Log(), new ManualClock()]
  const { marks } = log.machine
  marks.keep(clock)
  clock.advance(599_999)
  marks.keep(clock)
  log.tick(1)
  expect(marks.take(1)).toBeDefined()
  marks.keep(clock)
  log.tick(2)
  clock.advance(1)
  expect([marks.take(2) !== undefined, clock.pending]).toEqual([true, 0])
})
