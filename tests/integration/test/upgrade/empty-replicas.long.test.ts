// An empty replica beside hosts of release 0.4.0, which cannot report whether they have its group.
import { pathToFileURL } from 'node:url'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { afterEach, describe, expect, test } from 'vitest'
import { hasReleases, V0_4_0 } from '../../../../scripts/release/releases.mjs'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'
import { buildRelease } from './released-build.ts'

// The release is built from the history of the repository.
describe.skipIf(!hasReleases()).each([raft(), paxos()])('$name', (consensus) => {
  let world: ManualHosts
  afterEach(() => world.stop(Object.keys(world.hosts)))

  const add = (id: string) => world.run(world.counters[id]!.add(1))
  async function startOld(ids: readonly string[]): Promise<void> {
    const { library } = await buildRelease(V0_4_0)
    const current = world.release
    world.release = (await import(pathToFileURL(library).href)) as typeof current
    await world.start(ids)
    world.release = current
  }

  test.each([1, 2])('a group starts with %i old hosts of three', async (old) => {
    world = new ManualHosts(consensus)
    await startOld(VOTERS.slice(0, old))
    await world.start(VOTERS.slice(old))
    expect(await add('c')).toBe(1)
    await world.run(world.hosts['c']!.ready())
  })

  test('a new host beside one old host that has no leader starts with isNew', async () => {
    world = new ManualHosts(consensus)
    await startOld(['a'])
    await world.start(['b'])
    await expect(add('b')).rejects.toThrow('isNew: true')
    await world.stop(['b'])
    const options = { group: 'g', consensus, voters: VOTERS, isNew: true, ...counter }
    world.counters['b'] = await world.run(world.release.replicate(await world.host('b'), options))
    expect(await add('b')).toBe(1)
  })

  test('a wiped host does not elect an old host that lags', async () => {
    world = new ManualHosts(consensus)
    await startOld(VOTERS)
    await add('c')
    await world.stop(['c'])
    await add('a')
    await world.stop(['a', 'b'])
    world.wipe(['b'])
    await startOld(['c'])
    await world.start(['b'])
    await world.clock.advance(8_000)
    await startOld(['a'])
    expect(await add('b')).toBe(3)
  })
})
