// Watches and their tokens across reshards.
import type { KvClient, KvWatchOptions } from '@quorate/kv'
import { expect, it, vi } from 'vitest'
import { storeOf } from '@quorate/test-support/kv/internals'
import { inWorld, keyIn, keysOf, putAll } from './reshard-world.ts'
import type { World } from './reshard-world.ts'

const KEYS = keysOf(24)
const ONE_HOST = { members: ['h1'] }

interface Seen {
  /** The values of each key, in order. */
  readonly values: Record<string, string>
  readonly events: {
    readonly key: string
    readonly value: string
    readonly token: string | undefined
  }[]
}

/** Collects the events of a watch in the background. */
function follow(world: World, kv: Pick<KvClient, 'watch'>, options: KvWatchOptions): Seen {
  const seen: Seen = { values: {}, events: [] }
  const run = async (): Promise<void> => {
    for await (const event of kv.watch(options)) {
      const [key, value] = [event.keyText(), new TextDecoder().decode(event.value)]
      seen.values[key] = (seen.values[key] ?? '') + value
      seen.events.push({ key, value, token: event.token })
    }
  }
  run().catch((error: unknown) => world.cluster.fail(error))
  return seen
}

const each = (values: string): Record<string, string> =>
  Object.fromEntries(KEYS.map((key) => [key, values]))

/** Writes 1, 2 and 3 to each key, in 4, 6 and 9 shards. Resolves with a token from before the first write. */
async function writeInThreeLayouts(world: World): Promise<string> {
  const kv = world.kv()
  let token = ''
  await kv.watch({ onStart: (start) => (token = start) }).ready
  for (const [value, shards] of [
    ['1', 6],
    ['2', 9],
    ['3', undefined],
  ] as const) {
    for (const key of KEYS) await kv.put(key, value)
    if (shards !== undefined) await world.reshard(shards)
  }
  return token
}

it.each([false, true])(
  'running and resumed watches report each change once and in order (on disk: %s)',
  (onDisk) =>
    inWorld({ ...ONE_HOST, onDisk }, async (world) => {
      const [kv, idle] = [await world.client(), await world.client()]
      const running = [follow(world, kv, {}), follow(world, world.kv(), {})]
      await world.sleep(100)
      const after = await writeInThreeLayouts(world)
      const resumed = follow(world, idle, { after })
      const one = follow(world, await world.client(), { after, key: 'k007' })
      await world.sleep(1_000)
      for (const { values } of [...running, resumed]) expect(values).toEqual(each('123'))
      expect(one.values).toEqual({ k007: '123' })
    }),
)

it('a watch enters the new shards of a step only after the seals of all its old shards', () =>
  inWorld(ONE_HOST, async (world) => {
    const after = await writeInThreeLayouts(world)
    const { router } = storeOf(world.kv())
    const subscribe = router.subscribe.bind(router)
    let release = (): void => {}
    const released = new Promise<void>((resolve) => (release = resolve))
    router.subscribe = (shard, position, subscriber) => {
      if (shard !== 3) return subscribe(shard, position, subscriber)
      return subscribe(shard, position, {
        filter: subscriber.filter,
        onEnd: (...end) => void released.then(() => subscriber.onEnd(...end)),
      })
    }
    const slow = follow(world, world.kv(), { after })
    await world.sleep(1_000)
    release()
    await world.sleep(1_000)
    expect(slow.values).toEqual(each('123'))
  }))

it('each token resumes after its event, also in a client that knows of no reshard and in a watch of one key', () =>
  inWorld(ONE_HOST, async (world) => {
    const idle = await world.client()
    const { events } = follow(world, world.kv(), { after: await writeInThreeLayouts(world) })
    await world.until(() => events.length === 3 * KEYS.length)
    for (let at = events.length - 3; at >= 0; at -= 5) {
      const [stop, rest] = [new AbortController(), events.slice(at + 1)]
      const from = { after: events[at]?.token, signal: stop.signal }
      const { key } = rest[0] as (typeof rest)[number]
      const [all, one] = [follow(world, idle, from), follow(world, idle, { ...from, key })]
      await world.sleep(300)
      stop.abort()
      const names = (list: typeof rest): string[] =>
        list.map((event) => event.key + event.value).toSorted()
      expect(names(all.events)).toEqual(names(rest))
      expect(names(one.events)).toEqual(names(rest.filter((event) => event.key === key)))
    }
  }))

it('a watch of one key subscribes only to the shards of that key', () =>
  inWorld(ONE_HOST, async (world) => {
    const kv = world.kv()
    const subscribe = vi.spyOn(storeOf(kv).router, 'subscribe')
    const one = follow(world, kv, { key: 'k007' })
    await writeInThreeLayouts(world)
    await world.until(() => one.values['k007'] === '123')
    expect(new Set(subscribe.mock.calls.map(([shard]) => shard)).size).toBe(3)
  }))

it('a watch that starts with old routes after a reshard reports only later changes', () =>
  inWorld(ONE_HOST, async (world) => {
    const [first, second] = [await world.client(), await world.client()]
    await writeInThreeLayouts(world)
    const [all, one] = [
      follow(world, first, {}),
      follow(world, second, { key: 'k007', initial: true }),
    ]
    await world.sleep(1_000)
    await putAll(world.kv(), KEYS, '4')
    await world.sleep(1_000)
    expect([all.values, one.values]).toEqual([each('4'), { k007: '34' }])
  }))

it('a watch that starts between two seals has the initial values and all later writes of its client', () =>
  inWorld(ONE_HOST, async (world) => {
    const kv = await world.client()
    await putAll(kv, KEYS, '1')
    const [sealed, served] = [keyIn(kv, 0), keyIn(kv, 1)]
    const stopped = world.stopAt('yield', 1)
    await kv.admin.reshard(6)
    const proceed = await stopped
    await world.sleep(100)
    const [plain, initial] = [follow(world, kv, {}), follow(world, kv, { initial: true })]
    const one = follow(world, kv, { key: sealed })
    await kv.put(served, '2')
    const written = kv.put(sealed, '2')
    proceed()
    await written
    await world.sleep(2_000)
    expect([plain.values, one.values]).toEqual([
      { [served]: '2', [sealed]: '2' },
      { [sealed]: '2' },
    ])
    const last = Object.fromEntries(initial.events.map(({ key, value }) => [key, value]))
    expect(last).toEqual({ ...each('1'), [served]: '2', [sealed]: '2' })
  }))

it('a token of a store with more reshards is refused', async () => {
  let after = ''
  await inWorld(ONE_HOST, async (world) => {
    await world.reshard(2)
    await world.kv().watch({ onStart: (token) => (after = token) }).ready
  })
  await inWorld(ONE_HOST, async (world) => {
    await expect(world.kv().watch({ after }).ready).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
    })
  })
})
