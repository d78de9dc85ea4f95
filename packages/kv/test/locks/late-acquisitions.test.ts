// The write that acquires a lock got no answer, and arrives after its caller has left. An older call of the same
// client is without an answer, or the write is not of the current session, so the shard does not refuse it.
import { QuorateError, silentLogger } from '@quorate/core'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { Access } from '../../src/access/access.ts'
import { storeFor } from '../../src/embedded/caller-store.ts'
import type { UserStoreContext } from '../../src/embedded/caller-store.ts'
import { decodeCommand } from '../../src/machine/command.ts'
import { LockingOperations } from '../../src/locks/locks.ts'
import type { LockingContext } from '../../src/locks/locks.ts'
import type { KvRequest } from '../../src/protocol/wire.ts'
import { refusal } from '../support/asked-router.ts'
import { MachineEngine } from '../support/machine-engine.ts'
import { TwoShards } from '../support/served-shards.ts'

const OLDER_MS = 30_000
const ONCE = { ttlMs: 3_600_000, waitMs: 0 }
const SHORT = { ttlMs: 10_000, waitMs: 0 }

/** A store that loses the attempts of an older put, and those of the next command. */
async function losing(of: 'a host' | 'a caller' = 'a host') {
  const store = await new TwoShards().fill('z')
  let names = 0
  const newName = (): string => `owner-${names++}`
  const context = { router: store.router, commandBytesMax: 1_000_000, newName }
  const access = new Access({ clock: store.clock, logger: silentLogger, timeMs: () => 0 })
  const kv =
    of === 'a host'
      ? new LockingOperations(context as unknown as LockingContext)
      : storeFor({ access, store: context, admin: {} } as unknown as UserStoreContext, undefined)
  const lost = store.loseTransactions(2)
  kv.put('z', '', { timeoutMs: OLDER_MS }).catch(() => {})
  await store.pass(10)
  const expectFreeAfterArrival = async (): Promise<void> => {
    store.shards[1]?.ask([...lost.values()][1] as KvRequest)
    await store.pass(10)
    expect(await kv.lock('l', ONCE)).toBeUndefined()
    await store.pass(OLDER_MS)
    expect(await kv.lock('l', ONCE)).toBeDefined()
    store.router.close()
  }
  return { store, kv, expectFreeAfterArrival }
}

test('a late acquisition is removed after its caller has given up', async () => {
  const { store, kv, expectFreeAfterArrival } = await losing()
  const stop = new AbortController()
  const failure = kv.lock('l', { ...ONCE, signal: stop.signal }).catch((error: unknown) => error)
  await store.pass(10)
  stop.abort()
  expect(await failure).toMatchObject({ code: 'ABORTED' })
  await expectFreeAfterArrival()
})

test('a late acquisition is removed after its repetition was released', async () => {
  const { store, kv, expectFreeAfterArrival } = await losing()
  const acquired = kv.lock('l', ONCE)
  await store.pass(11_000)
  await (await acquired)?.release()
  await expectFreeAfterArrival()
})

test('a late acquisition is removed after its repetition has found another holder', async () => {
  const { store, kv, expectFreeAfterArrival } = await losing()
  const refused = kv.lock('l', ONCE)
  await store.pass(10)
  const other = await kv.lock('l', ONCE)
  await store.pass(11_000)
  expect(await refused).toBeUndefined()
  await other?.release()
  await expectFreeAfterArrival()
})

test('a late acquisition is removed in the store for a caller', async () => {
  const { store, kv, expectFreeAfterArrival } = await losing('a caller')
  const acquired = kv.lock('l', ONCE)
  await store.pass(11_000)
  await (await acquired)?.release()
  await expectFreeAfterArrival()
})

test('a late acquisition in a session that was replaced expires after its lifetime', async () => {
  const store = await new TwoShards().fill('z')
  let names = 0
  const newName = (): string => `owner-${names++}`
  const context = { router: store.router, commandBytesMax: 1_000_000, newName }
  const kv = new LockingOperations(context as unknown as LockingContext)
  let late: { readonly request: KvRequest; readonly session: number } | undefined
  store.instead = (request) => {
    const command = request.kind === 'command' ? decodeCommand(request.payload) : undefined
    if (command?.type !== 'transaction') return undefined
    // As a host that does not know the user of the session; the shard still has it.
    if (late !== undefined)
      return command.session === late.session ? refusal('SESSION_EXPIRED') : undefined
    late = { request, session: command.session }
    return refusal('OUTCOME_UNKNOWN')
  }
  const acquired = kv.lock('l', SHORT)
  await store.pass(100)
  await (await acquired)?.release()
  await store.pass(10)
  store.shards[1]?.ask(late?.request as KvRequest)
  await store.pass(10)
  expect(await kv.lock('l', SHORT)).toBeUndefined()
  await store.pass(SHORT.ttlMs)
  expect(await kv.lock('l', SHORT)).toBeDefined()
  store.router.close()
})

test('a late acquisition in a store on an engine expires after its lifetime', async () => {
  const engine = new MachineEngine()
  const kv = engine.store()
  let arrive: (() => Promise<unknown>) | undefined
  engine.before = ({ body }) => {
    if (body === undefined || arrive !== undefined) return
    arrive = () => engine.transact(body, { what: 'the late write' })
    throw new QuorateError('OUTCOME_UNKNOWN', 'no answer')
  }
  await (await kv.lock('l', SHORT))?.release()
  await pass(engine.clock, 10)
  await arrive?.()
  expect(await kv.lock('l', SHORT)).toBeUndefined()
  await pass(engine.clock, SHORT.ttlMs)
  expect(await kv.lock('l', SHORT)).toBeDefined()
  await kv.close()
})
