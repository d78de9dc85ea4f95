// How a host tracks the groups that have no guard.
import { createHost } from '@quorate/runtime'
import { expect, it, onTestFinished, vi } from 'vitest'
import { listMachine } from '../support/list-machine.ts'
import { manualClock } from '../support/manual-clock.ts'
import { scriptedConsensus } from '../support/scripted-core.ts'
import { scriptedStorage } from '../support/scripted-storage.ts'
import { createWires } from '../support/wires.ts'

it('a replica that failed to open does not prevent an automatic rejoin', async () => {
  const clock = manualClock()
  const transport = createWires(clock).transport('a')
  const start = vi.spyOn(transport, 'start')
  const storage = scriptedStorage()
  const host = await createHost({ id: 'a', clock, storage, transport })
  onTestFinished(() => host.close())
  const handle = host.guard?.({
    name: 'store',
    owns: () => false,
    admits: () => true,
    remembers: () => undefined,
    onUnknownPeer: () => {},
    obstacle: () => undefined,
  })
  const context = start.mock.calls[0]?.[0]
  vi.spyOn(storage, 'group').mockImplementation(() => {
    throw new Error('cannot open')
  })

  const created = host.createReplica({
    group: 'g',
    consensus: scriptedConsensus(),
    stateMachine: listMachine(),
    members: { voters: ['a', 'b', 'c'] },
  })
  await expect(created).rejects.toThrow('cannot open')

  expect(context?.rejoin).toBe(true)
  expect(handle?.reportLoss()).toEqual([])
})
