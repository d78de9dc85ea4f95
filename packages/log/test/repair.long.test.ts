// A replica with damaged records steps down and is fetched again, while the other replicas serve.
import { values } from '@quorate/test-support/log/records'
import { describe, expect, it } from 'vitest'
import type { World } from './support/sim-log.ts'
import { simulated } from './support/sim-log.ts'

const sent = Array.from({ length: 30 }, (_, at) => `record ${at}`)

async function fill({ log, cluster, disks, pass, until }: World) {
  const { id } = await log.createTopic('t')
  for (const value of sent) await log.append('t', [{ value }])
  await pass(1_000)
  const directory = (host: string): string => `/records/${host}/log/${id}-0`
  return {
    directory,
    leader: cluster.leaderOf(`log-${id}-0`)!,
    damage: (host: string, file = '1.segment') =>
      disks
        .get(host)!
        .open(`${directory(host)}/${file}`, 'r+')
        .writev([Uint8Array.of(255)], 20),
    replaced: (host: string) =>
      until(() => disks.get(host)!.readdir(directory(host)).includes('2.segment')),
  }
}

describe.each(['raft', 'paxos'] as const)('on %s', (algorithm) => {
  it.each([1, 2])('a read succeeds with %i damaged replicas, the leader among them', (count) =>
    simulated({ algorithm }, async (world) => {
      const { leader, damage, replaced } = await fill(world)
      for (const host of [...new Set([leader, ...world.hosts])].slice(0, count)) damage(host)
      expect(await values(world.log.read('t', 0))).toEqual(sent)
      await replaced(leader)
      await world.pass(1_500)
      expect(await values(world.log.read('t', 0))).toEqual(sent)
    }),
  )

  it('a follower gets a snapshot although the leader is damaged', () =>
    simulated({ algorithm }, async (world) => {
      const { log, cluster, until } = world
      const { id } = await log.createTopic('t')
      await world.pass(1_000)
      cluster.crash('c')
      const { leader, damage } = await fill(world)
      damage(leader)
      cluster.start('c')
      const applied = (): number =>
        cluster.host('c')?.replica(`log-${id}-0`)?.consensus().appliedIndex ?? 0
      await until(() => applied() > sent.length)
      cluster.crash(leader)
      expect(await values(log.read('t', 0))).toEqual(sent)
    }))
})

it('followers repair damage that no client reads, and a segment that is missing at the start', () =>
  simulated({ maintenanceMs: 100 }, async (world) => {
    const { directory, damage, replaced } = await fill(world)
    damage('b')
    await replaced('b')
    world.cluster.crash('c')
    world.disks.get('c')!.unlink(`${directory('c')}/1.segment`)
    world.cluster.start('c')
    await replaced('c')
    world.cluster.crash('a')
    expect(await values(world.log.read('t', 0))).toEqual(sent)
  }))

it('a cluster verifies all replicas, and replaces one with a damaged manifest', () =>
  simulated({ isManaged: true }, async (world) => {
    const { damage } = await fill(world)
    const verify = () => world.members.get('a')!.admin.verify()
    damage('b')
    expect(await verify()).toMatchObject([
      { checked: 1, problems: [{ item: 't/0', host: 'b', result: 'restored' }] },
    ])
    world.cluster.crash('c')
    damage('c', 'manifest')
    world.cluster.start('c')
    await world.until(() => world.installed.length > 1)
    expect(await verify()).toMatchObject([{ problems: [] }])
  }))
