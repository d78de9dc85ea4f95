// Real endless loops in a group of `replicate`.
import { systemClock } from '@quorate/core'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { expect, test } from 'vitest'
import { ManualHosts } from '../support/manual-hosts.ts'

function hang(): never {
  for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
}

test('replicate stops an endless command or selector, and keeps its state', async () => {
  const [world, system] = [new ManualHosts(raft()), systemClock()]
  world.clock.runWithin = (limitMs, work) => system.runWithin!(limitMs, work)
  const group = await world.run(
    replicate(await world.host('a', ['a']), {
      group: 'g',
      consensus: raft(),
      voters: ['a'],
      functionTimeoutMs: 250,
      initial: { count: 0 },
      commands: { spin: (state) => ++state.count && hang() },
    }),
  )
  await expect(world.run(group.spin())).rejects.toThrow('the command "spin" did not finish')
  await expect(world.run(group.watch(hang).next())).rejects.toThrow('selector hang did not finish')
  await expect(world.run(group.read(hang))).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect(await world.run(group.read(({ count }) => count, { mode: 'local' }))).toBe(0)
  await world.stop(['a'])
})
