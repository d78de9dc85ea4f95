// A storage whose files are deleted while it is open must stop acknowledging writes.
import { expect, it } from 'vitest'
import { failing, storeWith } from '../support/stores.ts'

it.each(['deleted', 'emptied'])('a write fails after the directory was %s', async (how) => {
  const store = await storeWith(2)
  const { fs } = store
  if (how === 'deleted') failing(fs, 'readdir', 'ENOENT')
  else for (const name of fs.readdir('/data/log')) fs.unlink(`/data/log/${name}`)
  store.clock.now = () => 1_000
  await expect(store.append(3, 3)).rejects.toMatchObject({
    code: 'STORAGE_FAILED',
    message: expect.stringContaining('/data was removed while in use') as string,
  })
})

it('a write succeeds if the directory cannot be listed for lack of file descriptors', async () => {
  const store = await storeWith(2)
  failing(store.fs, 'readdir', 'EMFILE')
  store.clock.now = () => 1_000
  await expect(store.append(3, 3)).resolves.toBe(store)
})
