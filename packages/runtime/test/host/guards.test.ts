// How a host tracks the groups that have no guard.
import { createHost } from '@quorate/runtime'
import { listMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { scriptedConsensus } from '@quorate/test-support/runtime/scripted-core'
import { scriptedStorage } from '@quorate/test-support/runtime/scripted-storage'
import { createWires } from '@quorate/test-support/runtime/wires'
import { expect, it, onTestFinished, vi } from 'vitest'

it('a replica that failed to open does not prevent an automatic rejoin', async () => {
  const clock = settlingClock()
  const transport = createWires(clock).transport('a')
  const start = vi.spyOn(transport, 'start')
  const storage = scriptedStorage()
  const host = await createHost({ id: 'a', clock, storage, transport })
  onTestFinished(() => host.close())
  host.guard({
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
})
