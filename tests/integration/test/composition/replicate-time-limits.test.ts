// Real endless loops in a group of `replicate`.
import { AsyncLocalStorage } from 'node:async_hooks'
import { systemClock } from '@quorate/core'
import type { Clock } from '@quorate/core'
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

test('a selector runs in the asynchronous context of its caller', async () => {
  const [world, tenant] = [new ManualHosts(raft()), new AsyncLocalStorage<string>()]
  // Like the system clock, whose tasks belong to no caller.
  world.clock.watch = AsyncLocalStorage.bind<NonNullable<Clock['watch']>>((work) => {
    work.run(() => {})
    work.end(true)
  })
  const options = { group: 'g', consensus: raft(), voters: ['a'], initial: {}, commands: {} }
  const group = await world.run(replicate(await world.host('a', ['a']), options))
  expect(await world.run(tenant.run('ann', () => group.read(() => tenant.getStore())))).toBe('ann')
  await world.stop(['a'])
})
