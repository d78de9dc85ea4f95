// Topics in a cluster: they grow, move and heal with its hosts, and migrate into it from fixed hosts.
import { values } from '@quorate/test-support/log/records'
import { describe, expect, it } from 'vitest'
import type { World } from './support/sim-log.ts'
import { simulated } from './support/sim-log.ts'

const hostsOf = async ({ log }: World): Promise<string> =>
  (await log.topics()).flatMap(({ hosts }) => hosts.map((each) => each.toSorted().join(''))).join()

async function join({ cluster, members }: World, id: string, via: string): Promise<void> {
  cluster.start(id)
  await members.get(via)!.admin.join(id)
}

async function replace(world: World, old: string, next: string): Promise<void> {
  const { admin } = world.members.get('c')!
  await join(world, next, 'c')
  await admin.drain(old)
  await world.until(() =>
    admin.leave(old).then(
      () => true,
      () => false,
    ),
  )
  world.cluster.destroy(old)
}

it('a topic of one host gets three replicas as the cluster grows, unless it has its own factor', () =>
  simulated({ isManaged: true, hosts: ['a'], spares: ['b', 'c'] }, async (world) => {
    const { log, until } = world
    expect(await log.createTopic('t')).toMatchObject({ replicas: 1 })
    await log.createTopic('u', { replicas: 1 })
    await log.append('t', [{ value: 'x' }])
    // The restart disables the bootstrap.
    const first = world.members.get('a')
    world.cluster.crash('a')
    world.cluster.start('a')
    await until(() => world.members.get('a') !== first)
    for (const id of 'bc') await join(world, id, 'a')
    await until(async () => /^abc,.$/.test(await hostsOf(world)))
    expect(await log.createTopic('t')).toMatchObject({ replicas: 3 })
    await expect(log.createTopic('u', { replicas: 3 })).rejects.toMatchObject({ code: 'CONFLICT' })
    expect(await values(log.read('t', 0))).toEqual(['x'])
  }))

it('with a lost host, a topic can be changed and heals, and new topics avoid that host', () =>
  simulated({ isManaged: true, spares: ['d'] }, async (world) => {
    const { log, cluster, disks, until } = world
    await world.pass(2_000)
    await log.createTopic('t')
    await log.append('t', [{ value: 'x' }])
    cluster.destroy('c')
    await Promise.all(
      [{ ms: 1e9 }, { bytes: 1e9 }].map((retention) => log.changeTopic('t', { retention })),
    )
    expect(await log.topics()).toMatchObject([{ retention: { ms: 1e9, bytes: 1e9 } }])
    await log.resetGroup('t', 'g', { to: 'next' })
    await join(world, 'd', 'a')
    await until(async () => (await hostsOf(world)) === 'abd')
    await log.createTopic('u')
    expect(await hostsOf(world)).toBe('abd,abd')
    expect(await values(log.read('t', 0))).toEqual(['x'])
    for (const name of 'tu') await log.deleteTopic(name)
    await until(() => disks.get('d')!.readdir('/records/d/log').join() === 'identity')
  }))

it('before the migration, a new host does not report an empty list, and a topic host cannot leave', () =>
  simulated({ isManaged: true, spares: ['d'], unmigrated: ['a', 'b', 'c'] }, async (world) => {
    const { log, members, sections, until } = world
    await log.createTopic('t')
    await join(world, 'd', 'a')
    const { admin } = members.get('b')!
    await admin.drain('a')
    await until(async () =>
      (await admin.leave('a').then(String, String)).includes('holds topics, such as "t"'),
    )
    await until(() => sections.has('d'))
    await expect(sections.get('d')!.export({ timeoutMs: 3_000 }).next()).rejects.toThrow(
      'only a, b, c serve them',
    )
  }))

const first = Number(process.env.LOG_SEED ?? 1)
const seeds = Array.from({ length: Number(process.env.LOG_SEEDS ?? 1) }, (_, at) => first + at)

describe.each(['raft', 'paxos'] as const)('on %s', (algorithm) => {
  it.each(seeds)(
    'topics migrate under load and a power loss, and survive the replacement of two hosts with LOG_SEED=%i',
    (seed) =>
      simulated({ algorithm, seed, spares: ['d', 'e'] }, async (world) => {
        const { log, cluster, hosts, managed, members, pass, until } = world
        const before = [await log.createTopic('t'), await log.createTopic('u', { compact: true })]
        await log.append('u', [{ key: 'k', value: 'v' }])
        await log.resetGroup('u', 'g', { to: 'next' })
        const sent: string[] = []
        const stop = new AbortController()
        const writing = (async () => {
          for (; !stop.signal.aborted; await pass(400)) {
            await log.append('t', [{ value: `${sent.length}` }], { timeoutMs: 60_000 })
            sent.push(`${sent.length}`)
          }
        })().catch((error: unknown) => cluster.fail(error))
        for (const id of hosts) {
          await pass(2_000)
          managed.add(id)
          cluster.crash(id)
          cluster.start(id)
        }
        // The first topic is adopted, and the second may not be.
        const { admin } = members.get('a')!
        while (((await admin.placement({ timeoutMs: 60_000 })).sets ?? []).length === 0)
          await pass(5)
        for (const id of hosts) cluster.crash(id, true)
        for (const id of hosts) cluster.start(id)
        await until(() => hosts.every((id) => cluster.host(id)?.stores('log-topics') === false))
        await replace(world, 'a', 'd')
        await replace(world, 'b', 'e')
        stop.abort()
        await writing
        expect(await hostsOf(world)).toBe('cde,cde')
        expect(await log.topics()).toMatchObject(
          before.map((topic) => ({ ...topic, hosts: [['c', 'd', 'e']] })),
        )
        expect(await values(log.read('t', 0))).toEqual(sent)
        expect(await log.lag('u', 'g')).toMatchObject([{ committed: 1, behind: 0 }])
      }),
  )
})
