// Mistakes and failures that no assembly may turn into lost writes or a lasting outage.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
// One scenario needs a real outage, during which peers dial less often.
import { setTimeout as sleep } from 'node:timers/promises'
import { readinessRuleOf } from '@quorate/cluster/internal'
import type { PrometheusMetrics } from '@quorate/runtime'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENCE, caughtUp, replicatedOn, scenario } from './assemblies.ts'
import type { Member } from './assemblies.ts'

const BRIEFLY = { timeoutMs: 1_500 }
const KEEPS_ADDRESSES = 'it refuses peers without a member, and names the commands that remove it'
const NO_CLUSTER = 'a single group has no shards and no shard map'

function isReady({ cluster }: Member): boolean | undefined {
  return readinessRuleOf(cluster)?.evaluate().ready
}

scenario('the first host of a grown store rejoins on an empty disk', {}, async (hosts, expect) => {
  const [first] = await hosts.bootstrap('a')
  const b = await hosts.add('b', first)
  const c = await hosts.add('c', first)
  await replicatedOn(first, b, c)
  await first.close()
  await hosts.wipe('a')
  // Its peers dial less often meanwhile.
  await sleep(3_000)
  hosts.settings = { openAfterMs: 2_100 }
  const a = await hosts.start('a')
  expect(await a.has('first', PATIENCE)).toBe(true)
  await a.set('second', PATIENCE)
  expect(await b.has('second', PATIENCE)).toBe(true)
  await replicatedOn(a, b, c)
})

scenario('a host that has created its own store is not added', {}, async (hosts, expect) => {
  const [[a, b, c], d] = await Promise.all([
    hosts.bootstrap('a', 'b', 'c'),
    hosts.start('d').then(async (member) => (await member.set('own', PATIENCE), member)),
  ])
  for (const { id, address } of [a, b, c]) d.host.setPeer(id, address)
  await expect(a.add('d', d.address, PATIENCE)).rejects.toMatchObject({
    code: hosts.assembly === 'replicate' ? 'INVALID_MEMBERSHIP' : 'CONFLICT',
    message: expect.stringMatching(/host d.*(empty|drop)/),
  })
  expect(Object.keys((await a.cluster?.admin.placement(PATIENCE))?.hosts ?? {})).not.toContain('d')
  expect(await d.has('own', PATIENCE)).toBe(true)
})

scenario(
  'a host with its own store that is added while it is down stops when it connects',
  { replicate: 'addMember needs a running host' },
  async (hosts, expect) => {
    const [[a], own] = await Promise.all([hosts.bootstrap('a'), hosts.start('d')])
    await own.set('own', PATIENCE)
    await own.close()
    a.host.setPeer('d', own.address)
    await a.cluster?.admin.join('d', PATIENCE)
    const d = await hosts.start('d')
    d.host.setPeer('a', a.address)
    await eventually(() => d.log.some((line) => line.includes('has added it')), Boolean, 50)
    await expect(d.set('second', BRIEFLY)).rejects.toThrow()
  },
)

scenario(
  'a machine with the ID of the running first host creates no second store',
  {
    serve: 'peers are its initial members, so it cannot dial the others and also begin alone',
    openStore: 'as serve',
  },
  async (hosts, expect) => {
    const [a] = await hosts.bootstrap('a')
    await replicatedOn(a, await hosts.add('b', a), await hosts.add('c', a))
    const twin = await hosts.start('a', { peers: ['b', 'c'], machine: 'twin', bootstrap: false })
    await expect(twin.set('twin', { timeoutMs: 4_000 })).rejects.toThrow(/already connected/)
    await a.set('second', PATIENCE)
  },
)

scenario(
  'a machine with the ID of a host replaces it only once that host is down',
  {},
  async (hosts, expect) => {
    const members = ['a', 'b', 'c'] as const
    const [a, first, c] = await hosts.bootstrap(...members)
    const lost: string[] = []
    for (const { host } of [a, first]) host.on('peer', ({ peer }) => void lost.push(peer))
    const twin = await hosts.start('c', { members, machine: 'twin' })
    const isRefused = (): boolean => twin.log.some((line) => line.includes('already connected'))
    await eventually(() => isRefused() || lost.length > 0, Boolean, 50)
    await expect(twin.set('twin', BRIEFLY)).rejects.toThrow()
    expect(lost).toEqual([])
    await first.close()
    const b = await hosts.start('b')
    await replicatedOn(a, b, c)
    await c.set('second', PATIENCE)
    expect(twin.host.reachablePeers()).toEqual([])

    await c.close()
    expect(await twin.has('second', PATIENCE)).toBe(true)
    await replicatedOn(a, b, twin)
  },
)

scenario(
  'a host that has lost the quorum of all its custom shards is not ready',
  { replicate: NO_CLUSTER },
  async (hosts, expect) => {
    const all = await hosts.bootstrap('a', 'b', 'c', 'd', 'e')
    const [a] = all
    const { sets = [] } = (await a.cluster?.admin.placement(PATIENCE)) ?? {}
    const shards = sets.flatMap((set) => set.shards.map(({ voters }) => voters))
    // Two of five hosts fail, so the shard map keeps its quorum.
    const [survivor, ...failing] = all
      .filter(({ id }) => shards[0]?.includes(id))
      .toSorted(
        (one, other) => Number(shards[1]?.includes(one.id)) - Number(shards[1]?.includes(other.id)),
      )
    // Its only custom shard may be changing leaders.
    await eventually(() => isReady(survivor as Member), Boolean, 50)
    await Promise.all(failing.map((member) => member.close()))
    await eventually(() => failing.every(({ id }) => !survivor?.host.reachable(id)), Boolean, 50)
    expect(isReady(survivor as Member)).toBe(false)
  },
)

scenario(
  'a dead host that holds nothing does not keep the others from catching up',
  {
    serve: KEEPS_ADDRESSES,
    openStore: KEEPS_ADDRESSES,
    replicate: 'a group replaces no member by itself',
  },
  async (hosts, expect) => {
    hosts.settings = { suspectAfterMs: 500, replaceAfterMs: 1_500 }
    const [first, b, c, d] = await hosts.bootstrap('a', 'b', 'c', 'd')
    await d.close()
    await replicatedOn(first, b, c)
    await first.close()
    const a = await hosts.start('a', { peers: ['a', 'b', 'c'] })
    await a.set('second', PATIENCE)
    await eventually(() => a.host.health().status === 'ok', Boolean, 50)
    expect(a.host.health().missingAddresses).toEqual(['d'])
    await caughtUp(a)
  },
)

scenario('a later member rejoins on an empty disk', {}, async (hosts, expect) => {
  const [a, b, first] = await hosts.bootstrap('a', 'b', 'c')
  await first.close()
  await hosts.wipe('c')
  const c = await hosts.start('c')
  expect(await c.has('first', PATIENCE)).toBe(true)
  await replicatedOn(a, b, c)
})

scenario('an empty majority waits for the host that has the data', {}, async (hosts, expect) => {
  const [a, ...others] = await hosts.bootstrap('a', 'b', 'c')
  await Promise.all(others.map((member) => member.close().then(() => hosts.wipe(member.id))))
  const [b] = await Promise.all([hosts.start('b'), hosts.start('c')])
  await expect(b.set('second', { timeoutMs: 4_000 })).rejects.toThrow()
  expect(a.host.status).toBe('open')
})

scenario('damage that a start finds is counted for the alert', {}, async (hosts, expect) => {
  hosts.settings = { onDamage: 'repair' }
  const [a] = await hosts.bootstrap('a', 'b', 'c')
  const [key, segment] = ['the-damaged-key', join(a.plan.data, 'a', 'log', '0000000001.seg')]
  await a.set(key, PATIENCE)
  await eventually(
    () => readFile(segment),
    (bytes) => bytes.includes(key),
  )
  await a.close()
  const bytes = await readFile(segment)
  bytes[bytes.indexOf(key)]! ^= 4
  await writeFile(segment, bytes)
  const { host, plan } = await hosts.start('a')
  const metrics =
    hosts.assembly === 'serve'
      ? await (await fetch(`http://127.0.0.1:${plan.clientPort}/metrics`)).text()
      : (host.metrics as PrometheusMetrics).text()
  expect(metrics).toMatch(/^quorate_storage_damage_total\S* [1-9]/m)
})
