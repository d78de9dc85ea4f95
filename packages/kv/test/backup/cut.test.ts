// A backup whose last shard is captured late, after the pauses of the other shards have ended.
import { Cut, CutLost } from '@quorate/cluster/internal'
import { sleep } from '@quorate/core/internal'
import { expect, test, vi } from 'vitest'
import { holdState } from '../../src/backup/captures.ts'
import { KeysCut } from '../../src/backup/cut.ts'
import { storeOf } from '../../src/create-kv.ts'
import { decodeAdmin } from '../../src/protocol/admin.ts'
import type { Router } from '../../src/routing/router.ts'
import { openBank, stopBefore, transfer } from '../support/bank.ts'

/** Makes one attempt at a cut, and releases it. */
async function attemptCut(router: Router): Promise<void> {
  const keys = new KeysCut(router, { timeoutMs: 30_000 })
  const cut = Object.assign(new Cut([keys], undefined), { id: 1 })
  try {
    for (const step of ['prepare', 'capture', 'verify'] as const) await keys[step](cut)
  } finally {
    cut.release()
  }
}

test.each(['transfer', 'merge'])(
  'a cut is discarded and released after a %s between its captures',
  async (event) => {
    const { fleet, kv, accounts } = await openBank()
    const store = storeOf(kv)
    const admin = store.router.admin.bind(store.router)
    let isLate = false
    vi.spyOn(store.router, 'admin').mockImplementation(async (...request) => {
      if (isLate || !('pauseMs' in decodeAdmin(request[1]))) return admin(...request)
      isLate = true
      await sleep(fleet.clock, 100)
      await (event === 'merge' ? kv.admin.merge('a') : transfer(accounts, 'z', 'a'))
      await sleep(fleet.clock, 2_000)
      return admin(...request)
    })
    await expect(fleet.run(attemptCut(store.router))).rejects.toThrow(CutLost)
    await fleet.pass(100)
    // A shard holds at most four states.
    for (const { machine } of store.served())
      for (let count = 0; count < 4; count++) holdState(machine, store.host, 0)
  },
)

test('a cut is discarded if a captured shard has only prepared its part of a commit', async () => {
  const { fleet, kv, accounts } = await openBank()
  const { router } = storeOf(kv)
  const admin = router.admin.bind(router)
  vi.spyOn(router, 'admin').mockImplementation(async (...request) => {
    if (request[0].shard === 0 && 'pauseMs' in decodeAdmin(request[1])) {
      await sleep(fleet.clock, 3_100)
      await transfer(accounts, 'a', 'z', stopBefore('resolve').options)
    }
    return admin(...request)
  })
  await expect(fleet.run(attemptCut(router))).rejects.toThrow(CutLost)
})
