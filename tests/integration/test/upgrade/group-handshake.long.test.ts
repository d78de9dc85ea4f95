// A group keeps serving while its hosts upgrade from release 0.8.0, which compares neither quorum options nor histories.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { expect, test } from 'vitest'
import { hasReleases, PREVIOUS } from '../../../../scripts/release/releases.mjs'
import { ManualHosts, VOTERS } from '../support/manual-hosts.ts'
import { buildRelease } from './released-build.ts'

// The release is built from the history of the repository.
test
  .skipIf(!hasReleases())
  .each([raft(), raft({ commitSlack: 1 }), paxos({ quorums: { prepare: 2, accept: 2 } })])(
  'every host writes at each step of an upgrade and a downgrade ($name, $quorumOptions)',
  { timeout: 120_000 },
  async (consensus) => {
    const world = new ManualHosts(consensus)
    const current = world.release
    const { library } = await buildRelease(PREVIOUS)
    const old = (await import(library)) as typeof current
    world.release = old
    await world.start(VOTERS)
    let total = await world.run(world.counters['a']!.add(1))
    for (const release of [current, old]) {
      world.release = release
      for (const restarted of VOTERS) {
        await world.stop([restarted])
        await world.start([restarted])
        for (const id of VOTERS) expect(await world.run(world.counters[id]!.add(1))).toBe(++total)
        await world.clock.advance(500)
      }
    }
    await world.stop(VOTERS)
  },
)
