// A store without users: requests take the same way as if there were no checks.
import { encodeUtf8, silentLogger, systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { Access } from '../../src/access/access.ts'
import { handleFor } from '../../src/server/guarded.ts'
import { okReply } from '../../src/protocol/wire.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import type { Store } from '../../src/replica/store.ts'

test('what a later release can read is passed on to it, as long as there are no users', () => {
  const access = new Access({ clock: systemClock(), logger: silentLogger, timeMs: () => 0 })
  const done = okReply(1, encodeUtf8('true'))
  const passOn: Store['passOn'] = (_to, _request, respond) => respond(done)
  const store = { access, routes: { version: 1 }, passOn } as unknown as Store
  const payload = encodeUtf8('{"op": "of a later release"}')
  const request: KvRequest = { kind: 'admin', timeoutMs: 1, payload }
  const replies: KvReply[] = []
  const ask = (): void => handleFor(store, undefined, 'b', request, (one) => replies.push(one))
  ask()
  access.turnOn()
  ask()
  expect(replies).toMatchObject([done, { ok: false, error: { code: 'MALFORMED' } }])
})
