// With default options, a quiet group fails over like a busy one, at a cost that does not depend on the number of groups.
// All times are simulated.
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import { live } from '../simulation/cores/compound-faults.ts'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

const QUIET_MS = 12_000
/** The longest wait for the next probe. */
const PROBE_MS = 375

describe.each([
  { name: 'raft', algorithm: raft, busyMsMax: 2_000 },
  { name: 'paxos', algorithm: paxos, busyMsMax: 1_350 },
])('$name', ({ name, algorithm, busyMsMax }) => {
  /** Hibernating groups, of which a leads "g". `marks` gets their later changes of hibernation. */
  async function quiet(groups: number = 1): Promise<{ world: ManualHosts; marks: string[] }> {
    const sound: ConsensusFactory = algorithm()
    const marks: string[] = []
    const mark = (text: string): void => void (text.includes('hibernation') && marks.push(text))
    const consensus: ConsensusFactory = {
      ...sound,
      create: (init) => sound.create({ ...init, tracer: { ...init.tracer, mark } }),
    }
    const world = new ManualHosts(consensus)
    await world.start(VOTERS)
    for (let n = 1; n < groups; n++)
      for (const host of Object.values(world.hosts))
        await world.run(replicate(host, { group: `g${n}`, consensus, voters: VOTERS, ...counter }))
    await world.elect('a')
    await world.clock.advance(QUIET_MS)
    expect(marks.splice(0).filter((each) => each === `${name}/hibernation/asleep`)).toHaveLength(
      groups,
    )
    return { world, marks }
  }

  const leaders = ({ hosts }: ManualHosts): string =>
    VOTERS.filter((id) => hosts[id]!.replica('g')?.consensus().role === 'leader').join()

  test.each([false, true])(
    'a silent leader steps down and is replaced (late reads: %s)',
    async (reads) => {
      const { world } = await quiet()
      world.silent.add('a')
      await world.clock.advance(900)
      if (reads) for (const id of VOTERS) world.counters[id]!.read(() => 0).catch(() => {})
      await world.clock.advance(busyMsMax + PROBE_MS - 900)
      expect(leaders(world)).toMatch(/^[bc]$/)
    },
  )

  test('a leader that stops on a running host is replaced', async () => {
    const { world } = await quiet()
    await world.run(world.counters['a']!.close({ signal: AbortSignal.abort() }))
    await world.clock.advance(busyMsMax)
    expect(leaders(world)).toMatch(/^[bc]$/)
  })

  test('a stopped leader is replaced although its first notices are lost', async () => {
    const { world } = await quiet()
    world.silent.add('a')
    await world.run(world.counters['a']!.close({ signal: AbortSignal.abort() }))
    await world.clock.advance(100)
    world.silent.clear()
    await world.clock.advance(2_000 + busyMsMax)
    expect(leaders(world)).toMatch(/^[bc]$/)
  })

  test('a short outage, a slow link and a lost follower wake no replica', async () => {
    const { world, marks } = await quiet()
    world.silent.add('a')
    await world.clock.advance(700)
    world.silent.clear()
    await world.clock.advance(500)
    world.delayMs = 450
    await world.clock.advance(5_000)
    await world.stop(['c'])
    await world.clock.advance(5_000)
    expect([marks, leaders(world)]).toEqual([[], 'a'])
    await world.stop(['a', 'b'])
    await world.clock.advance(world.delayMs)
    expect(world.clock.timers).toBe(0)
  })

  test('idle groups share their probes', async () => {
    const { world } = await quiet(10)
    world.bytesSent = 0
    await world.clock.advance(1_000)
    const [directions, probes, bytes] = [6, 4, 40]
    expect(world.bytesSent).toBeLessThanOrEqual(directions * probes * bytes)
  })

  test.each([
    { reporting: [], hibernateAfterMs: undefined, asleep: [] },
    { reporting: ['a', 'b'], hibernateAfterMs: undefined, asleep: ['b'] },
    { reporting: ['b', 'c'], hibernateAfterMs: undefined, asleep: [] },
    { reporting: VOTERS, hibernateAfterMs: undefined, asleep: VOTERS },
    { reporting: [], hibernateAfterMs: 10_000, asleep: VOTERS },
  ])(
    'bare cores $asleep hibernate if $reporting report lost peers, with hibernateAfterMs $hibernateAfterMs',
    ({ reporting, hibernateAfterMs, asleep }) => {
      const cores = new Map<string, { readonly wakeAt: number }>()
      const consensus: ConsensusFactory = {
        ...algorithm(),
        create(init) {
          const reportsLostPeers = reporting.some((id) => id === init.id) || undefined
          const priority = init.id === 'a' ? 1 : 0
          const core = algorithm({ hibernateAfterMs, priority }).create({
            ...init,
            reportsLostPeers,
          })
          cores.set(init.id, core)
          return core
        },
      }
      live(new CoreCluster({ consensus, members: { voters: VOTERS } }), QUIET_MS + 2_000)
      expect(VOTERS.filter((id) => cores.get(id)!.wakeAt === Infinity)).toEqual(asleep)
    },
  )
})
