// The first start with and without `bootstrapQuorum: 'all'`.
import { Fleet } from '@quorate/test-support/kv/fleet'
import { expect, test } from 'vitest'

test("with 'all', a majority without its disks creates no second cluster", async () => {
  const fleet = new Fleet({ bootstrapQuorum: 'all' })
  await fleet.start('abc')
  await fleet.write('a', 'v')
  await fleet.stop('abc')
  const disks = new Map(fleet.disks)
  await fleet.wipe('ab')
  await fleet.start('ab')
  await fleet.pass(3_000)
  expect(await fleet.read('a')).not.toMatch(/absent/)
  await fleet.start('c')
  expect(await fleet.decided('a')).toBe('rejoin')
  await fleet.stop('ab')
  for (const [id, disk] of disks) fleet.disks.set(id, disk)
  await fleet.start('ab')
  expect(await fleet.read('a')).toBe('v')
})

test('by default, status counts a member that has never joined as missing', async () => {
  const fleet = new Fleet({ managed: {} })
  async function status(): Promise<unknown> {
    await fleet.pass(3_000)
    const { hosts, failuresTolerated, map } = await fleet.run(fleet.kv('b').status())
    const missing = hosts.filter(({ neverJoined }) => neverJoined).map(({ id }) => id)
    return [missing.join(), map?.available.join(), failuresTolerated]
  }
  await fleet.start('ab')
  expect(await status()).toEqual(['c', 'a,b', 0])
  await fleet.stop('a')
  await fleet.start('c')
  expect(await status()).toEqual(['c', 'b', -1])
  await fleet.start('a')
  expect(await status()).toEqual(['', 'a,b,c', 1])
})

test('an unknown bootstrapQuorum is refused', async () => {
  const fleet = new Fleet({ bootstrapQuorum: 'ALL' as never })
  await expect(fleet.start('a')).rejects.toThrow('must be "majority" or "all", got ALL')
})
