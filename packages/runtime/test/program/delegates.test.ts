// Which member runs the queries of a host whose program is older than the state.
import { encodeUtf8 } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { world } from '@quorate/test-support/runtime/world'
import { expect, it, onTestFinished, vi } from 'vitest'
import { encodeEntry } from '../../src/program/state/entries.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { PEER_REQUESTS } from '../../src/program/replica/peers.ts'
import type { Report } from '../../src/program/replica/peers.ts'
import { ProgramReplica } from '../../src/program/replica/program-replica.ts'
import { programOf } from '../../src/program/program.ts'

const CURRENT = { version: 2, isBehind: false }
const REPLAYING = { version: 2, isBehind: true }

/** Host a runs `version`. Its peers give these reports, or none, and respond to a query with their id. */
async function hostWith(reports: Record<NodeId, Report | undefined>, version = 1) {
  const { clock, member } = world()
  const { host, replica } = await member('a')
  const status = replica.consensus()
  const membership = { ...status.membership, voters: Object.keys(reports) }
  vi.spyOn(replica, 'consensus').mockReturnValue({ ...status, membership })
  vi.spyOn(host, 'reachable').mockReturnValue(true)
  const barrier = vi.spyOn(replica, 'readBarrier').mockResolvedValue(1)
  const program = { ...programOf({ initial: {}, commands: {} }), version }
  const machine = new ProgramMachine(program, clock)
  const payload = encodeEntry({ type: 'declare', version: 2, initial: program.initial })
  await machine.apply([{ index: 1, payload }])
  const ask = (to: NodeId, [type]: Uint8Array): Promise<Uint8Array> =>
    new Promise((resolve) => {
      if (type !== PEER_REQUESTS.report) resolve(encodeUtf8(to))
      else if (reports[to] !== undefined) resolve(encodeUtf8(JSON.stringify(reports[to])))
    })
  const running = new ProgramReplica({ host, name: 'g', logFields: {}, ask }, machine, replica)
  onTestFinished(() => running.close())
  const delegate = () => running.query('{"name":"q","args":[]}', {})
  return { clock, running, machine, barrier, delegate }
}

it.for([
  { other: 'replays its logs', b: REPLAYING, c: CURRENT },
  { other: 'is silent', b: undefined, c: CURRENT },
  { other: 'runs another version', b: { version: 1 }, c: REPLAYING },
])('the delegate is not the member that $other', async ({ b, c }) => {
  const { delegate } = await hostWith({ b, c })
  expect(await delegate()).toBe('c')
})

it('a migration during the search leads to a delegate of the new version', async () => {
  const { delegate, barrier, machine } = await hostWith({ b: CURRENT, c: { version: 3 } })
  barrier.mockResolvedValueOnce(1).mockImplementationOnce(() => {
    vi.spyOn(machine, 'version', 'get').mockReturnValue(3)
    return Promise.resolve(2)
  })
  expect(await delegate()).toBe('c')
})

it('an upgraded host reports that it is behind until its first read barrier', async () => {
  const { clock, running } = await hostWith({}, 2)
  expect(running.report).toMatchObject(REPLAYING)
  await clock.advance(10)
  expect(running.report).toMatchObject(CURRENT)
})
