// Empty hosts create no second store: they need every initial member, and one or two of those grow only without bootstrap.
import { Fleet, placed } from '@quorate/test-support/kv/fleet'
import { expect, test } from 'vitest'

const FLAG = 'with bootstrap: false in createKv'

test('a majority without its disks waits for the absent member, and names it', async () => {
  const fleet = new Fleet({})
  await fleet.start('abc')
  await fleet.write('a', 'v')
  await fleet.stop('abc')
  const disks = new Map(fleet.disks)
  await fleet.wipe('ab')
  await fleet.start('ab')
  await fleet.pass(20_000)
  const waiting = 'waiting for initial members c'
  await expect(fleet.run(fleet.kv('a').get('key/0'))).rejects.toThrow(waiting)
  expect(fleet.hosts.get('a')?.health().reasons[0]?.message).toContain(waiting)
  expect(fleet.lines).toContainEqual(expect.stringContaining(waiting))
  await fleet.start('c')
  expect(await fleet.decided('a')).toBe('rejoin')
  await fleet.stop('ab')
  for (const [id, disk] of disks) fleet.disks.set(id, disk)
  await fleet.start('ab')
  expect(await fleet.read('a')).toBe('v')
})

test.each(['a', 'ab'])(
  'initial members %s grow and restart only without bootstrap',
  async (initial) => {
    const fleet = new Fleet({ ...placed(initial), managed: { intervalMs: 200 } })
    const join = (id: string) => fleet.run(fleet.kv('c').admin.join(id))
    await fleet.start(`${initial}cd`)
    await fleet.write('a', 'v')
    for (const id of initial) {
      await expect(join('c')).rejects.toMatchObject({
        code: 'INVALID_OPTIONS',
        message: expect.stringMatching(
          `restart host [${initial.slice(initial.indexOf(id))}] ${FLAG}`,
        ),
      })
      // A refused join is no growth.
      await fleet.stop(id)
      await fleet.start(id)
      await fleet.stop(id)
      await fleet.start(id, { bootstrap: false })
    }
    for (const id of 'cd') await join(id)
    for (const id of initial) {
      await fleet.stop(id)
      await expect(fleet.start(id)).rejects.toThrow(`start host ${id} ${FLAG}`)
      await fleet.start(id, { bootstrap: false })
    }
    expect(await fleet.read('a')).toBe('v')
  },
)

test('the first host of a grown store waits on an empty disk, and rejoins', async () => {
  const fleet = new Fleet({ ...placed('a'), managed: { intervalMs: 200 } })
  await fleet.start('abc')
  await fleet.write('a', 'v')
  fleet.withoutBootstrap.add('a')
  for (const id of 'bc') await fleet.run(fleet.kv('a').admin.join(id))
  await fleet.pass(30_000)
  await fleet.stop('bc')
  await fleet.wipe('a')
  await fleet.start('a')
  expect(await fleet.read('a')).not.toMatch(/absent/)
  await fleet.start('bc')
  expect(await fleet.decided('a')).toBe('rejoin')
  await fleet.pass(5_000)
  expect(await fleet.read('a')).toBe('v')
})

test('bootstrapQuorum accepts only the value that always applies', async () => {
  const fleet = new Fleet(placed('a'))
  await expect(fleet.start('a', { bootstrapQuorum: 'majority' as never })).rejects.toThrow(
    'bootstrapQuorum',
  )
  await fleet.start('a', { bootstrapQuorum: 'all' })
  expect(await fleet.decided('a')).toBe('bootstrap')
})
