// The checker's verdicts, and each of the three ways in which a stale replica catches up.
import { expect, it } from 'vitest'
import { differingLeaves, leafOf, merkleTree } from '../leaderless/merkle.ts'
import type { Simulation } from '../leaderless/simulation.ts'
import { experiment, startSimulation } from '../leaderless/simulation.ts'

async function run<T>(simulation: Simulation, call: Promise<T>): Promise<T> {
  return (await Promise.all([call, simulation.wait(2000)]))[0]
}

it.each([2, 3])('is linearizable at QUORUM and not at ONE (seed %i)', async (seed) => {
  expect(await experiment('ONE', seed)).toEqual({ answered: 120, verdict: 'Illegal' })
  expect(await experiment('QUORUM', seed)).toEqual({ answered: 90, verdict: 'Ok' })
})

it('catches up by hinted handoff, read repair and anti-entropy', async () => {
  using sim = await startSimulation(1, 1)
  const [a, c] = [sim.on('a'), sim.on('c')]
  await run(sim, a.put('same', 'x', 'ALL'))
  sim.isolate('c')
  for (const key of ['hinted', 'read', 'on-a']) await run(sim, a.put(key, 'x', 'QUORUM'))
  for (const key of ['hinted-too', 'on-c']) await run(sim, c.put(key, 'x', 'ONE'))
  expect(a.hints()).toBe(1)
  sim.isolate()
  await sim.wait(5000)
  expect(a.hints()).toBe(0)
  expect(await run(sim, a.get('hinted', 'ALL'))).toEqual({ value: 'x', repaired: [] })
  expect(await run(sim, a.get('read', 'ALL'))).toEqual({ value: 'x', repaired: ['c'] })
  expect(await run(sim, a.repair('c'))).toEqual(['on-a', 'on-c'])
  expect(await run(sim, c.repair('a'))).toEqual([])
})

it('finds one difference among 500 keys with 17 hashes', async () => {
  const entries = Array.from({ length: 500 }, (_, at): [string, number] => [`k${at}`, at])
  const theirs = merkleTree(entries.with(7, ['k7', -1]).reverse())
  let asked = 0
  const leaves = await differingLeaves(merkleTree(entries), async (nodes) => {
    asked += nodes.length
    return nodes.map((node) => theirs[node])
  })
  expect({ leaves, asked }).toEqual({ leaves: [leafOf('k7')], asked: 17 })
})
