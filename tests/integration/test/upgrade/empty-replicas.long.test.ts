// An empty replica beside hosts of the previous release.
import { pathToFileURL } from 'node:url'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { afterEach, describe, expect, test } from 'vitest'
import { PREVIOUS, hasReleases } from '../../../../scripts/release/releases.mjs'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'
import { buildRelease } from './released-build.ts'

// The release is built from the history of the repository.
describe.skipIf(!hasReleases()).each([raft(), paxos()])('$name', (consensus) => {
  let world: ManualHosts
  afterEach(() => world.stop(Object.keys(world.hosts)))

  const add = (id: string) => world.run(world.counters[id]!.add(1))
  async function startOld(ids: readonly string[]): Promise<void> {
    const { library } = await buildRelease(PREVIOUS)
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
