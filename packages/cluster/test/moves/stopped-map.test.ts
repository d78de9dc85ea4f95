// A replica of the map that has stopped for good on a host that goes on: nothing else would notice it
// before too few of them are left.
import { defective } from '@quorate/test-support/cluster/defective'
import { expect, test } from 'vitest'
import { MAP } from '../support/manual-set.ts'
import { SetOnDisks } from '../support/set-on-disks.ts'

const voters = ['a', 'b', 'c']
const setup = { via: 'b', voters, intervalMs: 30, balanceLeaders: false, replaceAfterMs: 200 }

test('a replica of the map that has stopped is replaced although its host answers', async () => {
  const defect = defective('a', MAP)
  const cluster = await new SetOnDisks(...voters).start({ ...setup, consensus: defect.consensus })
  await cluster.open('d')
  await cluster.run(cluster.admin.join('d'))
  defect.break()
  await cluster.until(async () => {
    const { map } = await cluster.placement()
    return map?.hosts.join() === 'b,c,d' && map.move === undefined
  })
  await cluster.until(() => cluster.hosts.get('a')?.stores(MAP) === false)
  expect(await cluster.writeVia('a', 'v')).toBe('v')
})

test('a replica of the map that stops while it starts is replaced', async () => {
  const defect = defective('a', MAP)
  const cluster = await new SetOnDisks(...voters).start({ ...setup, consensus: defect.consensus })
  await cluster.writeVia('a', 'v')
  await cluster.kill('a')
  defect.break()
  const { host } = await cluster.open('a')
  expect(host.replica(MAP)?.status).toBe('closing')
  await cluster.open('d')
  await cluster.run(cluster.admin.join('d'))
  await cluster.until(async () => (await cluster.placement()).map?.hosts.join() === 'b,c,d')
  await cluster.until(() => !host.stores(MAP))
  expect(await cluster.readVia('a')).toBe('v')
})

test('a move of the map goes to another host where its new replica does not open', async () => {
  const defect = defective('d', MAP)
  const cluster = await new SetOnDisks(...voters).start({ ...setup, consensus: defect.consensus })
  const { admin } = cluster
  defect.shut()
  for (const id of ['d', 'e']) await cluster.open(id)
  await cluster.run(admin.join('d'))
  await cluster.run(admin.drain('c'))
  await cluster.until(async () => (await cluster.placement()).map?.move?.to.includes('d'))
  await cluster.run(admin.join('e'))
  await cluster.until(async () => (await cluster.placement()).map?.hosts.join() === 'a,b,e')
  expect(await cluster.writeVia('e', 'v')).toBe('v')
})
