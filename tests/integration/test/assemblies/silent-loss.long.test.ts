// No assembly creates a second store when a machine vanishes without closing its connections, and is replaced at once.
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENCE, replicatedOn, scenario } from './assemblies.ts'
import { leaveHalfOpen } from './half-open.ts'

const WAITS_FOR_DIALS =
  'its first host lists no peers, and on a network waits for their dials; see operator/simulated'

scenario(
  'the replacement of a vanished first host waits for its peers',
  { serve: WAITS_FOR_DIALS, openStore: WAITS_FOR_DIALS },
  async (hosts, expect) => {
    const [first] = await hosts.bootstrap('a')
    const [b, c] = [await hosts.add('b', first), await hosts.add('c', first)]
    await replicatedOn(first, b, c)
    await first.close()
    await Promise.all([leaveHalfOpen('a', b), leaveHalfOpen('a', c), hosts.wipe('a')])
    const a = await hosts.start('a', { peers: ['b', 'c'] })
    expect(await a.has('first', PATIENCE)).toBe(true)
    await a.set('second', PATIENCE)
    expect(await b.has('second', PATIENCE)).toBe(true)
  },
)

scenario(
  'the replacements of a vanished majority wait for the host that refuses them',
  {},
  async (hosts, expect) => {
    const [a, ...others] = await hosts.bootstrap('a', 'b', 'c')
    await Promise.all(others.map((member) => member.close().then(() => hosts.wipe(member.id))))
    await Promise.all(others.map(({ id }) => leaveHalfOpen(id, a)))
    const [b] = await Promise.all([hosts.start('b'), hosts.start('c')])
    await expect(b.set('second', { timeoutMs: 4_000 })).rejects.toThrow()
    if (hosts.assembly === 'replicate') expect(b.host.health().pendingGroups).toHaveLength(1)
    else await eventually(() => b.log.some((line) => /still connected|lost its data/.test(line)))
  },
)
