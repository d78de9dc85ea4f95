// A backup whose last shard is captured late, after the pauses of the other shards have ended.
import { sleep } from '@quorate/core'
import { expect, test, vi } from 'vitest'
import { holdState } from '../../src/backup/captures.ts'
import { captureCut } from '../../src/backup/cut.ts'
import { storeOf } from '../../src/create-kv.ts'
import { encodeAdmin } from '../../src/protocol/admin.ts'
import { openBank, transfer } from '../support/bank.ts'

test.each(['transfer', 'merge'])(
  'a cut is discarded and released after a %s between its captures',
  async (event) => {
    const { fleet, kv, accounts } = await openBank()
    const store = storeOf(kv)
    const admin = store.router.admin.bind(store.router)
    vi.spyOn(store.router, 'admin').mockImplementationOnce(async (...request) => {
      await sleep(fleet.clock, 100)
      await (event === 'merge' ? kv.admin.merge('a') : transfer(accounts, 'z', 'a'))
      await sleep(fleet.clock, 2_000)
      return admin(...request)
    })
    expect(await fleet.run(captureCut(store.router, { timeoutMs: 30_000 }))).toBeUndefined()
    await fleet.pass(100)
    // A shard holds at most four states.
    for (const { machine } of store.served())
      for (let count = 0; count < 4; count++) holdState(machine, store.host, 0)
  },
)

test('a backup by an older client is refused once a transaction has written to two shards', async () => {
  const { fleet, kv, accounts } = await openBank()
  const { router } = storeOf(kv)
  const capture = (shard: number): Promise<unknown> =>
    fleet.run(
      router.admin(
        router.routes.route(shard),
        encodeAdmin({ op: 'capture', shard }),
        {},
        'capture',
      ),
    )
  await capture(0)
  await fleet.run(transfer(accounts, 'a', 'z'))
  // Shard 2 has the credit, and the captured shard 0 lacks the debit. A request does not say when its backup began.
  for (const shard of [2, 0])
    await expect(capture(shard)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
})
