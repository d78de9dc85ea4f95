// The large-cluster suite at a small size, with enough hosts for batched hellos. SOAK_SEED chooses another schedule.
import { expect, test } from 'vitest'
import { loseHostAndZone } from '../src/large-cluster/scenario.ts'

const seed = Number(process.env.SOAK_SEED ?? 1)

test(`ten hosts repair the loss of a host and of a zone, and keep all keys, SOAK_SEED=${seed}`, async () => {
  const figures = await loseHostAndZone({ hosts: 10, shards: 20, moves: 16, movesPerHost: 2, seed })
  expect(figures).toMatchObject({ host: { hosts: 1 }, zone: { replicas: 20 }, keysReadBack: 60 })
  expect(figures.idle.messagesPerHostPerSecond).toBeLessThan(30)
})
