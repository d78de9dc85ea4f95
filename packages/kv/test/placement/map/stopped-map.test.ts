// A replica of the map that has stopped for good on a host that goes on: nothing else would notice it
// before too few of them are left.
import { expect, test } from 'vitest'
import { testCluster } from '../../support/cluster.ts'
import { defective } from '../../support/defective.ts'
import { eventually } from '../../support/eventually.ts'

test('a replica of the map that has stopped is replaced although its host answers', async () => {
  const defect = defective('a', 'kv-map')
  const { consensus } = defect
  const managed = { intervalMs: 30, balanceLeaders: false, replaceAfterMs: 200 }
  const cluster = await testCluster({ shards: 1, spare: ['d'], kv: { consensus, managed } })
  try {
    await cluster.start('d')
    const { admin } = cluster.kv('b')
    await admin.join('d')
    defect.break()
    await eventually(
      () => admin.placement(),
      ({ map }) => map?.hosts.join() === 'b,c,d' && map.move === undefined,
    )
    await eventually(() => cluster.hosts.get('a')?.host.stores('kv-map') !== true)
    expect((await cluster.kv('a').put('k', 'v')).version).toBeGreaterThan(0)
  } finally {
    await cluster.close()
  }
})

test('a replica of the map that stops while it starts is replaced', async () => {
  const defect = defective('a', 'kv-map')
  const { consensus } = defect
  const managed = { intervalMs: 30, balanceLeaders: false, replaceAfterMs: 200 }
  await using cluster = await testCluster({ shards: 1, spare: ['d'], kv: { consensus, managed } })
  const { admin } = cluster.kv('b')
  await cluster.kv('a').put('k', 'v')
  await cluster.kill('a')
  defect.break()
  const { host } = await cluster.start('a')
  expect(host.replica('kv-map')?.status).toBe('closing')
  await cluster.start('d')
  await admin.join('d')
  await eventually(async () => (await admin.placement()).map?.hosts.join() === 'b,c,d')
  await eventually(() => !host.stores('kv-map'))
  expect((await cluster.kv('a').get('k'))?.text()).toBe('v')
})

test('a move of the map goes to another host where its new replica does not open', async () => {
  const defect = defective('d', 'kv-map')
  const { consensus } = defect
  const managed = { intervalMs: 30, balanceLeaders: false, replaceAfterMs: 200 }
  const spare = ['d', 'e']
  await using cluster = await testCluster({ shards: 1, spare, kv: { consensus, managed } })
  const { admin } = cluster.kv('b')
  defect.shut()
  for (const id of spare) await cluster.start(id)
  await admin.join('d')
  await admin.drain('c')
  await eventually(async () => (await admin.placement()).map?.move?.to.includes('d'))
  await admin.join('e')
  await eventually(async () => (await admin.placement()).map?.hosts.join() === 'a,b,e')
  expect((await cluster.kv('e').put('k', 'v')).version).toBeGreaterThan(0)
})
