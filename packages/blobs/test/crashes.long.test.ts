// Crashes at every step, and seeded faults under concurrent calls. BLOBS_SEED repeats a run; BLOBS_SEEDS makes more.
import { isQuorateError } from '@quorate/core'
import type { Operation, RegisterInput, Value } from '@quorate/linearizability'
import { check, register } from '@quorate/linearizability'
import { describe, expect, it } from 'vitest'
import { content, digestOf, sha256 } from './support/content.ts'
import type { World } from './support/world.ts'
import { LEASE_MS, startWorld } from './support/world.ts'

const { BLOBS_SEED, BLOBS_SEEDS = '3' } = process.env
const seeds =
  BLOBS_SEED === undefined
    ? Array.from({ length: Number(BLOBS_SEEDS) }, (_, at) => at + 1)
    : [Number(BLOBS_SEED)]

/** After maintenance, exactly the replicas and keys of the current blobs remain. */
async function expectNoLeaks(world: World, names: number, replicas: number): Promise<void> {
  await world.collect()
  await world.maintain()
  const { blocks, underReplicated } = await world.run(world.on('a').health())
  expect(underReplicated).toBe(0)
  expect(world.files()).toHaveLength(replicas * blocks)
  for (const id of world.ids)
    expect(await world.run(world.on(id).scrub())).toMatchObject({ damaged: 0 })
  // The store has three keys. Each blob has a name and two blocks, each with a part and a reference.
  expect(await world.run(world.kv().count())).toBe(3 + 5 * names)
}

describe('a crash at every step of a replacement and its collection', () => {
  it.each(['one process', 'all power'])(
    'leaves the old or the new blob, and no garbage: %s',

    async (what) => {
      const [before, after] = [content(1, 1100), content(1, 1900)]
      const outcomes = new Set<string | undefined>()
      for (let point = 0, isPastEnd = false; !isPastEnd; point++) {
        using world = await startWorld({
          seed: point,
          hosts: ['a', 'b'],
          metadata: ['b'],
          blobs: { replicas: 2 },
        })
        await world.put('f', before)
        let steps = 0
        let allowed = [sha256(before), sha256(after)]
        world.onStep = (host, step) => {
          // A crash before a read is the same as one before the next write.
          if (/^(read|list|get|scanned)/.test(step) || steps++ !== point) return
          for (const id of what === 'all power' ? world.ids : [host])
            world.crash(id, what === 'all power')
        }
        const stores = world.ids.map((id) => world.on(id))
        const work = async (): Promise<void> => {
          await stores[0]!.put('f', after)
          allowed = [sha256(after)]
          await new Promise<void>((resolve) => world.sim.after(LEASE_MS + 1500, resolve))
          for (const store of stores) if (steps <= point) await store.maintain()
          isPastEnd = steps <= point
        }
        work().catch((error: unknown) => isQuorateError(error) || world.sim.fail(error))
        await world.until(() => steps > point || isPastEnd)
        world.onStep = () => {}
        await world.start(...world.ids)
        await world.pass(2 * LEASE_MS)
        expect(await world.run(world.on('b').health()), `step ${point}`).toMatchObject({
          blocks: 2,
          underReplicated: 0,
        })
        await expectNoLeaks(world, 1, 2)
        const found = await world.read('f')
        expect(allowed, `step ${point}`).toContain(found)
        outcomes.add(found)
      }
      expect(outcomes.size).toBe(2)
    },
  )
})

type Call = { -readonly [K in keyof Operation]: Operation<RegisterInput, Value>[K] }

/** One recorded call. Contents repeat, so that blocks become garbage and are used again. */
async function act(world: World, history: Set<Call>, id: string, kind: number): Promise<void> {
  const blobs = world.on(id)
  const bytes = content(world.random.below(6), 1100 + world.random.below(3))
  const input: RegisterInput =
    kind < 4 ? { op: 'read' } : { op: 'write', value: kind === 4 ? null : sha256(bytes) }
  const call: Call = { client: world.sim.events, input, call: world.sim.nowMs }
  history.add(call)
  try {
    if (kind === 4) await blobs.delete('f')
    else if (kind > 4) await blobs.put('f', bytes)
    const found = kind < 4 ? await blobs.get('f') : undefined
    call.output = found === undefined ? null : await digestOf(found.body)
    call.return = world.sim.nowMs
  } catch (error) {
    if (!isQuorateError(error)) world.sim.fail(error)
    else if (error.code !== 'OUTCOME_UNKNOWN') history.delete(call)
  }
}

function injectFault(world: World): void {
  const { random, sim, ids } = world
  const host = ids[random.below(ids.length)]!
  const forMs = 300 + random.below(1.5 * LEASE_MS)
  const kind = random.below(4)
  if (kind === 0) sim.plan([{ atMs: 0, kind: 'pause', host, forMs }])
  else if (kind === 1)
    sim.plan([{ atMs: 0, kind: 'partition', mode: 'isolate', host, order: ids, forMs }])
  else {
    let steps = random.below(100)
    world.onStep = (id) => {
      if (steps-- !== 0) return
      world.crash(id, kind === 2)
      sim.after(forMs, () => sim.isOn(id) || sim.start(id))
    }
  }
}

describe('crashes, pauses and partitions during uploads and maintenance', () => {
  it.each(seeds)('keep blobs linearizable and leak nothing (BLOBS_SEED=%i)', async (seed) => {
    const blobs = { replicas: 2, maintainEveryMs: 1500, replaceAfterMs: 1000 }
    using world = await startWorld({ seed, hosts: ['a', 'b', 'c', 'd'], blobs })
    await world.put('kept', content(0, 1100))
    const history = new Set<Call>()
    for (let round = 0; round < 80; round++) {
      if (round % 10 === 5) injectFault(world)
      const id = world.up[world.random.below(world.up.length)]!
      world.sim.enter(id, () => void act(world, history, id, world.random.below(9)))
      await world.pass(world.random.below(round % 2 === 0 ? 30 : 1200))
    }
    world.onStep = () => {}
    world.sim.mend()
    await world.start(...world.ids)
    await world.pass(2 * LEASE_MS)
    await expectNoLeaks(world, (await world.read('f')) === undefined ? 1 : 2, 2)
    await world.run(act(world, history, 'a', 0))
    expect(await world.read('kept')).toBe(sha256(content(0, 1100)))
    expect([...history].filter((call) => call.return !== undefined).length).toBeGreaterThan(20)
    expect(check(register(), [...history]).verdict).toBe('Ok')
  })
})
