// A batch of a restore that got no answer is repeated, and may still arrive at its shard after that.
import { expect, test } from 'vitest'
import { BackupWriter } from '../../src/backup/format.ts'
import type { KvBackups, KvStore } from '../../src/index.ts'
import { decodeCommand } from '../../src/machine/command.ts'
import type { KvRequest } from '../../src/routing/wire.ts'
import { TwoShards } from '../support/served-shards.ts'

const [A, B] = [0x61, 0x62]

/** A backup with the key `a`. */
async function* backup(): AsyncGenerator<Uint8Array> {
  const writer = new BackupWriter()
  yield writer.start({ cluster: 'c', store: 's', shards: 1 })
  yield writer.numbers('begin', 0, 1)
  yield await writer.entries(Uint8Array.of(1, A, 0, 0))
  yield writer.numbers('end')
  yield writer.numbers('complete', 1, 1)
}

test('a late batch of a restore overwrites no later write while an older call has no answer', async () => {
  const store = await new TwoShards().fill('c')
  const kv = store.kv as KvStore & KvBackups
  let delayed: string | undefined
  const late = new Promise<KvRequest>((resolve) => {
    store.instead = (request) => {
      const command = request.kind === 'command' ? decodeCommand(request.payload) : undefined
      if (command?.type !== 'transaction') return undefined
      if (command.success[0]?.key[0] === B) return 'lost'
      const place = `${command.session}/${command.seq}`
      delayed ??= place
      resolve(request)
      return place === delayed ? 'lost' : undefined
    }
  })
  kv.put('b', '', { timeoutMs: 600_000 }).catch(() => {})
  const restored = kv.restore(backup, { overwrite: true, timeoutMs: 1_000 })
  const request = await late
  await store.pass(1_100)
  await restored

  await kv.put('a', 'later')
  store.shards[0]?.ask(request)
  await store.pass(10)
  expect((await kv.get('a'))?.text()).toBe('later')
  store.router.close()
})
