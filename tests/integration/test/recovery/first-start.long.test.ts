// Recovery of a store that was closed before each of its shards had stored anything.
import { join } from 'node:path'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { fsStorage } from '@quorate/storage-fs'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { PATIENT } from '@quorate/test-support/time/patience'
import { openStore, recoverStore } from 'quorate'
import { expect, test } from 'vitest'

test('recoverStore advises an ordinary start, after which the store works', async () => {
  const directory = temporaryDirectory()
  const options = { data: directory.path, shards: 1 }
  await (await openStore(options)).close()
  // Whether the shard has had its first election depends on timing.
  const storage = fsStorage(join(directory.path, 'a'))
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await storage.open({ cluster: 'quorate', host: 'a', ...context })
  await storage.drop('kv-0')
  await storage.close()

  await expect(recoverStore({ data: directory.path })).rejects.toThrow('start it as usual')
  const store = directory.own(await openStore(options))
  await store.kv.put('key', 'value', PATIENT)
  expect((await store.kv.get('key', PATIENT))?.text()).toBe('value')
})
