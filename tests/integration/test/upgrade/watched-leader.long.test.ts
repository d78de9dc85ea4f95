// `watchLeader` in a group whose leader runs release 0.6.0, which does not know that a group is watched.
import { pathToFileURL } from 'node:url'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { expect, test } from 'vitest'
import { hasReleases, V0_6_0 } from '../../../../scripts/release/releases.mjs'
import { IDLE_MS, WatchedHosts } from '../failover/watched-hosts.ts'
import { buildRelease } from './released-build.ts'

// The release is built from the history of the repository.
test.skipIf(!hasReleases()).each([raft(), paxos()])(
  'a watcher keeps a $name leader of 0.6.0 awake',
  { timeout: 120_000 },
  async (consensus) => {
    const world = new WatchedHosts(consensus)
    const current = world.release
    const { library } = await buildRelease(V0_6_0)
    world.release = (await import(pathToFileURL(library).href)) as typeof current
    await world.start(['a'])
    world.release = current
    await world.start(['b', 'c'])
    await world.elect('a')
    world.watch('b')
    expect(await world.hibernatingMs(IDLE_MS)).toBe(0)
    world.refuse('a')
    expect(await world.msUntil(() => world.hasSuccessor)).toBeLessThanOrEqual(1_500)
    expect(world.mostTold).toBe(1)
  },
)
