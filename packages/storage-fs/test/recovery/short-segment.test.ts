// A finished segment whose file has lost its end, as after an interrupted copy.
import { expect, it } from 'vitest'
import { repairStoreOn } from '../../src/repair/cut.ts'
import { verifyStoreOn } from '../../src/repair/inspect.ts'
import { salvageStoreOn } from '../../src/repair/salvage.ts'
import { FIRST_SEGMENT, store, storeWith } from '../support/stores.ts'

async function shortened() {
  const fs = await (await storeWith(30)).closed()
  const file = fs.open(FIRST_SEGMENT, 'r+')
  file.truncate(8192)
  file.sync()
  file.close()
  return fs
}

it('the storage refuses to start if a finished segment file has been truncated', async () => {
  await expect(store({}, await shortened())).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
})

it('verifyStore reports a finished segment file that has been truncated', async () => {
  expect(verifyStoreOn(await shortened(), '/data').findings).not.toEqual([])
})

it('a salvage marks the missing entries of a truncated segment file as faulty, and keeps later entries', async () => {
  const fs = await shortened()
  expect(salvageStoreOn(fs, '/data', { dryRun: false }).groups).toMatchObject([
    { lastIndex: 30, faulty: [{ first: 5, last: 12 }] },
  ])
  expect((await (await store({ onDamage: 'repair' }, fs)).log.load()).lastIndex).toBe(30)
})

it('repairStore lets the store open again by ending the log inside a truncated segment file', async () => {
  const fs = await shortened()
  repairStoreOn(fs, '/data', 4000)
  expect((await (await store({}, fs)).log.load()).lastIndex).toBe(4)
})
