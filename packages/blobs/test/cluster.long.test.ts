// Blobs in a managed cluster: they follow its hosts, zones and replication factor without a call of their own.
import { isQuorateError } from '@quorate/core'
import type { ManagedOptions } from '@quorate/kv'
import { expect, it } from 'vitest'
import { content, sha256 } from './support/content.ts'
import type { World } from './support/world.ts'
import { startWorld } from './support/world.ts'

const BLOCKS = 12
const bytes = content(1, BLOCKS * 1024)
const first = sha256(bytes.subarray(0, 1024))

async function start(hosts: string, managed?: ManagedOptions, initial = 'abc'): Promise<World> {
  const world = await startWorld({
    hosts: hosts.split(''),
    metadata: initial.split(''),
    managed: { intervalMs: 400, ...managed },
    blobs: { maintainEveryMs: 3_600_000 },
  })
  await world.put('f', bytes)
  await world.pass(2000)
  return world
}

async function join(world: World, id: string): Promise<void> {
  await world.start(id)
  await world.run(world.kv(world.up[0]).admin.join(id))
}

/** Retries for ten seconds, and returns the last refusal. */
async function leave(world: World, id: string): Promise<string | undefined> {
  for (let attempt = 0; ; attempt++) {
    try {
      await world.run(world.kv(world.up.at(-1)).admin.leave(id))
      return undefined
    } catch (error) {
      if (!isQuorateError(error, 'CONFLICT')) throw error
      if (attempt === 20) return error.message
      await world.pass(500)
    }
  }
}

async function statusOf(world: World): Promise<unknown> {
  const { services } = await world.run(world.kv(world.up[0]).cluster!.status())
  return services.find(({ name }) => name === 'blobs')?.health
}

async function jobOf(world: World): Promise<unknown> {
  const { jobs } = await world.run(world.kv('b').status())
  return jobs?.find(({ subject }) => subject === 'blobs')
}

it('replacing every host by drain and leave keeps three replicas of every block', async () => {
  using world = await start('abcdef')
  for (const [old, next] of [
    ['a', 'd'],
    ['b', 'e'],
    ['c', 'f'],
  ] as const) {
    await join(world, next)
    await world.run(world.kv(next).admin.drain(old))
    expect(await leave(world, old)).toBeUndefined()
    world.crash(old)
    expect(world.files(world.up)).toHaveLength(3 * BLOCKS)
  }
  expect(await world.read('f')).toBe(sha256(bytes))
  await world.pass(2000)
  expect((await world.run(world.on('d').health())).hosts.map(({ id }) => id)).toEqual(world.up)
})

it.each(['running', 'stopped'])(
  'a %s host cannot leave until its blocks are copied',
  async (state) => {
    using world = await start('abcd')
    world.disk('d').freeBytes = 2000
    await world.run(world.kv().admin.drain('c'))
    await join(world, 'd')
    if (state === 'stopped') world.crash('c')
    expect(await leave(world, 'c')).toContain('blocks of the blob store')
    expect(await statusOf(world)).toMatchObject({ hosts: { c: state === 'running' ? BLOCKS : 1 } })
    world.disk('d').freeBytes = 1e9
    await world.until(() => world.files(['d']).length === BLOCKS)
    await world.pass(3000)
    expect(await statusOf(world)).toMatchObject({ underReplicated: 0, hosts: { c: 0 } })
    expect(await leave(world, 'c')).toBeUndefined()
  },
)

it('a host with an unreadable directory does not count as empty', async () => {
  using world = await start('abcd')
  world.deny('c', '/blobs')
  await join(world, 'd')
  await world.run(world.kv().admin.drain('c'))
  expect(await leave(world, 'c')).toContain('holds or accepts blocks')
})

it('status reports a lost host, whose blocks are replaced after the replaceAfterMs of the cluster', async () => {
  using world = await start('abcd', { replaceAfterMs: 8000 })
  expect(await statusOf(world)).toMatchObject({
    total: BLOCKS,
    underReplicated: 0,
    failuresTolerated: 1,
  })
  await join(world, 'd')
  await world.pass(5000)
  const lost = world.files(['c']).length
  world.crash('c')
  await world.pass(4000)
  expect(await statusOf(world)).toMatchObject({ underReplicated: lost, unavailable: 0 })
  await world.pass(12_000)
  expect(world.files(world.up)).toHaveLength(3 * BLOCKS)
})

it('setReplicas adds and removes replicas, which are spread over the zones of the cluster', async () => {
  using world = await start('abc', { zones: { a: ['east', 'rack-1'], b: 'east', c: 'west' } }, 'a')
  // The restart disables the bootstrap.
  world.crash('a', false)
  await world.start('a')
  for (const id of ['b', 'c']) await join(world, id)
  for (const replicas of [3, 2]) {
    await world.pass(2000)
    await world.run(world.kv().admin.setReplicas(replicas))
    await world.pass(5000)
    expect(world.files()).toHaveLength(replicas * BLOCKS)
    expect(world.files(['c'])).toHaveLength(BLOCKS)
  }
})

it('verify replaces a damaged replica and names a blob without an intact replica', async () => {
  using world = await start('abc')
  for (const id of world.ids) await world.reopen(id, { maintainEveryMs: 0 })
  const verify = async (): Promise<unknown> =>
    (await world.run(world.kv().cluster!.admin.verify())).find(({ name }) => name === 'blobs')
  world.damage('b', first)
  expect(await verify()).toMatchObject({
    checked: BLOCKS,
    problems: [{ item: 'f', host: 'b', result: 'restored' }],
  })
  expect(await verify()).toMatchObject({ problems: [] })
  world.onStep = (_, step) =>
    step.startsWith('syncDirectory')
      ? new Promise((resolve) => world.sim.after(200, resolve))
      : undefined
  expect(
    JSON.stringify(await world.run(world.kv().cluster!.admin.verify({ timeoutMs: 2000 }))),
  ).toContain('verified in time')
  world.onStep = () => {}
  for (const id of world.ids) world.damage(id, first)
  expect(await verify()).toMatchObject({ problems: [{ item: 'f', result: 'different' }] })
})

it('uploads keep an explicit replicasMin above the replication factor of the cluster', async () => {
  using world = await startWorld({ hosts: ['a', 'b'], managed: {}, blobs: { replicasMin: 2 } })
  await world.run(world.kv().admin.setReplicas(1))
  await world.pass(1000)
  await world.put('f', 'x')
  await world.maintain()
  expect(world.holders(sha256('x'))).toEqual(['a', 'b'])
})

it('a pause stops moves and the replacement of a lost host, but a host still restores its own blocks', async () => {
  using world = await start('abcd', { replaceAfterMs: 3000 })
  await join(world, 'd')
  await world.pass(5000)
  await world.run(world.kv().admin.pause())
  world.crash('b')
  world.disk('b').wipe()
  await world.start('b')
  await world.pass(5000)
  expect(await statusOf(world)).toMatchObject({ underReplicated: 0 })
  const before = world.files()
  world.crash('c', false)
  await world.pass(8000)
  expect(world.files()).toEqual(before)
  await world.run(world.kv().admin.resume())
  await world.pass(4000)
  expect(world.files(world.up)).toHaveLength(3 * BLOCKS)
})

it.each(['pause', 'cordon'])('a drain to a new host waits for the end of a %s', async (what) => {
  using world = await start('abcd')
  const { admin } = world.kv()
  await world.run(what === 'pause' ? admin.pause().then(() => admin.join('d')) : admin.cordon('d'))
  await world.start('d')
  await world.run(admin.drain('c'))
  await world.pass(5000)
  expect([world.files(['d']), world.on('d').isCaughtUp]).toEqual([[], true])
  await world.run(what === 'pause' ? admin.resume() : admin.join('d'))
  await world.pass(5000)
  expect([world.files(['c']).length, world.files(['d']).length]).toEqual([0, BLOCKS])
})

it.each(['cordoned', 'full'])(
  'a %s host keeps its blocks, and drains and uploads use other hosts',
  async (state) => {
    using world = await start('abcde')
    for (const id of 'de') await join(world, id)
    await world.pass(5000)
    const before = world.files(['d'])
    if (state === 'full') world.disk('d').freeBytes = 2000
    else await world.run(world.kv().admin.cordon('d'))
    await world.run(world.kv().admin.drain('c'))
    await world.pass(5000)
    await world.put('g', content(2, BLOCKS * 1024))
    expect([world.files(['c']), world.files(['d'])]).toEqual([[], before])
    expect(world.files()).toHaveLength(6 * BLOCKS)
    expect(await jobOf(world)).toBeUndefined()
  },
)

it('an upload uses a cordoned host if it needs that replica', async () => {
  using world = await start('abc')
  await world.run(world.kv().admin.cordon('c'))
  await world.pass(1000)
  await world.put('g', 'x')
  expect(world.holders(sha256('x'))).toEqual(['a', 'b', 'c'])
})

it('other hosts replace the blocks of an unreadable directory', async () => {
  using world = await start('abcd')
  await join(world, 'd')
  await world.pass(5000)
  const hash = world.files(['d'])[0]!
  world.deny('d', `/blobs/${hash.slice(0, 2)}`)
  await world.reopen('d')
  await world.pass(5000)
  expect(world.holders(hash, ['a', 'b', 'c'])).toHaveLength(3)
})

it('blocks move at the move rate, over several passes', async () => {
  // One block in four seconds for each of three hosts.
  using world = await start('abcd', { moveBytesPerSecond: 768 })
  await world.run(world.kv().admin.drain('c'))
  await join(world, 'd')
  await world.until(() => world.files(['d']).length > 0)
  await world.pass(34_000)
  expect([world.files(['d']).length, world.on('d').isCaughtUp]).toEqual([9, true])
  expect(await jobOf(world)).toMatchObject({
    kind: 'move',
    step: expect.stringMatching(/^\d of 12 items left/),
  })
  await world.pass(14_000)
  expect([world.files(['c']).length, world.files(['d']).length]).toEqual([0, BLOCKS])
})

it.each(['active', 'drained'])(
  'a wiped host restores its blocks during a pause, while another %s host is down',
  async (state) => {
    using world = await start('abcd')
    await join(world, 'd')
    if (state === 'drained') await world.run(world.kv().admin.drain('d'))
    await world.pass(5000)
    await world.run(world.kv().admin.pause())
    const before = world.files(['c'])
    world.crash('d')
    await world.run(world.on('c').close())
    world.disk('c').wipe()
    await world.run(world.open('c'))
    await world.until(() => world.on('c').isCaughtUp)
    expect(world.files(['c'])).toEqual(before)
  },
)

it('a restarted host does not wait for blocks that its full disk cannot take', async () => {
  using world = await start('abc')
  world.disk('c').freeBytes = 2000
  await world.put('g', content(2, 1024))
  await world.reopen('c')
  await world.pass(3000)
  expect([world.files(['c']).length, world.on('c').isCaughtUp]).toEqual([BLOCKS, true])
})

it('reports copies without progress after ten minutes, but not during a pause', async () => {
  using world = await start('abc', { intervalMs: 10_000 })
  const { admin } = world.kv()
  await world.run(admin.drain('c'))
  await world.pass(590_000)
  expect(await jobOf(world)).not.toHaveProperty('stuck')
  await world.pass(80_000)
  expect(await jobOf(world)).toMatchObject({ stuck: expect.stringContaining('12 blocks') })
  await world.run(admin.pause())
  await world.pass(5000)
  expect(await jobOf(world)).not.toHaveProperty('stuck')
})
