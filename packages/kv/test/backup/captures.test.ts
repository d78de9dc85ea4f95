// A backup asks for its pages by the number of a held state, also after a restart of the host that held it.
import { createRandom } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test, vi } from 'vitest'
import { closeCaptures, heldPage, holdState } from '../../src/backup/captures.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'

test('a host that restarts with the same seed gives no backup the state of another', () => {
  const clock = new ManualClock()
  const start = () => {
    clock.advance(1_000)
    const machine = shardMachine({ shard: 0 })
    const { capture } = holdState(machine, { id: 'a', clock, random: createRandom(1) }, 0)
    return { machine, capture }
  }
  const [{ capture }, { machine }] = [start(), start()]
  const request = { op: 'captured', shard: 0, capture, range: { start: '' } } as const
  expect(() => heldPage(machine, request)).toThrow(expect.objectContaining({ code: 'COMPACTED' }))
})

test('an abandoned state is released after a minute if its shard has changed, or else by the next backup or a close', () => {
  const host = { id: 'a', clock: new ManualClock(), random: createRandom(1) }
  const machine = shardMachine({ shard: 0 })
  const state = machine.capture()
  vi.spyOn(machine, 'capture')
    .mockReturnValue(state)
    .mockReturnValueOnce({ ...state, revision: -1 })
  const release = vi.spyOn(state.entries, 'release').mockReturnValue()
  holdState(machine, host, 0)
  holdState(machine, host, 0)
  host.clock.advance(60_000)
  expect(release).toHaveBeenCalledTimes(1)
  holdState(machine, host, 0)
  expect(release).toHaveBeenCalledTimes(2)
  closeCaptures(machine)
  expect(release).toHaveBeenCalledTimes(3)
  expect(() => holdState(machine, host, 0)).toThrow('the replica has closed')
})
