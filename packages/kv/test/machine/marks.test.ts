// The state that a replica keeps for a comparison is that at its tick, whatever is applied before it is read.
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
