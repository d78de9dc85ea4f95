// The ballast and the next segment are created in the background. A failure there must leave no useless file.
import { beforeEach, describe, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { failure, settled, snapshotAt } from '../support/samples.ts'
import { Store, failing, storeWith } from '../support/stores.ts'

beforeEach(forbidAssertions)

const BYTES = 16_384

// As on NFS, where a close writes what is left.
describe('a disk quota error from closing a file', () => {
  it('does not fail the storage if the file is the ballast file (reserved disk space)', async () => {
    const one = new Store({ ballastBytes: BYTES })
    failing(one.fs, 'close', 'EDQUOT', /ballast/)
    await one.open()
    await one.append(1, 3)
    await one.storage.close()
    expect(one.fs.openFiles).toBe(0)
  })

  it('does not leave an unfinished segment behind', async () => {
    const one = new Store()
    one.fs.hook = ({ name, path }) => {
      if (['sync', 'close'].includes(name) && path.includes('spare')) throw failure('EDQUOT')
    }
    await one.open()
    expect(one.fs.readdir('/data/log')).toEqual(['0000000001.seg'])
    await one.storage.close()
  })
})

it('the ballast size metric stays correct if the directory sync fails after the ballast file is created', async () => {
  const one = new Store({ ballastBytes: BYTES })
  // After the recovery, which syncs that directory too.
  one.adapt = (pipe) => {
    failing(one.fs, 'syncDir', 'EMFILE', /^\/data$/)
    return pipe
  }
  await one.open()
  const bytes = one.fs.readdir('/data').includes('ballast') ? BYTES : 0
  expect(one.watch.last('quorate_storage_ballast_bytes')).toBe(bytes)
  await one.storage.close()
})

it('a failed deletion of the ballast file is retried when a write next needs the space', async () => {
  const one = await storeWith(1, { ballastBytes: 16_384 })
  await settled()
  one.fs.freeBytes = 0
  failing(one.fs, 'unlink', 'EIO', /ballast$/)
  await expect(snapshotAt(one.log, 1)).rejects.toMatchObject({ code: 'NO_SPACE' })
  one.fs.hook = undefined
  expect((await snapshotAt(one.log, 1)).index).toBe(1)
  await one.storage.close()
})
