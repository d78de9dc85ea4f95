// Leases: keys of several shards by one clock that the test moves, beside other writers and shards that do not
// answer; and the same calls on a cluster.
import { QuorateError, createRandom, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it } from 'vitest'
import type { StepTransaction } from '../../src/kv-store.ts'
import { kvLimits } from '../../src/limits.ts'
import type { Lease } from '../../src/kv-locks.ts'
import { KeptKeys } from '../../src/locks/lease.ts'
import type { LeaseContext } from '../../src/locks/lease.ts'
import { decodeCommand } from '../../src/machine/command.ts'
import type { TransactionBody } from '../../src/machine/command.ts'
import type { KvAnswer, KvQuery } from '../../src/machine/query.ts'
import type { DoneResult, Router } from '../../src/routing/router.ts'
import type { KvRequest } from '../../src/protocol/wire.ts'
import { Operations } from '../../src/operations/operations.ts'
import type { OperationsContext } from '../../src/operations/operations.ts'
import { plainValues } from '../../src/operations/entry.ts'
import { Log } from '../support/machine.ts'
import { TwoShards } from '../support/served-shards.ts'

const TTL_MS = 10_000
const STEP_MS = 250
const START_MS = 1_000

/** Two shards whose log time is that of the clock; each can be out of reach. */
class Shards {
  readonly clock = new ManualClock()
  readonly logs = [new Log(), new Log()]
  readonly sessions = this.logs.map((log) => log.open())
  readonly isDown = [false, false]
  /** What calls of a shard fail with while it is down. */
  failure: 'NOT_SUPPORTED' | 'TIMEOUT' | 'OUTCOME_UNKNOWN' = 'TIMEOUT'
  commands = 0
  #seq = 0
  readonly store: Operations<Uint8Array | string, Uint8Array>
  readonly context: LeaseContext

  constructor(commandBytesMax = 1_000_000) {
    const router = {
      ranged: false,
      clock: this.clock,
      shardOf: (key: Uint8Array) => (key.at(-1) as number) % 2,
      transact: (shard: number, body: TransactionBody) => this.#transact(shard, body),
      query: (shard: number, query: KvQuery) => this.#query(shard, query),
      routes: {},
    } as unknown as Router
    const context = { router, commandBytesMax } as unknown as OperationsContext
    this.store = new Operations(context, plainValues)
    this.context = {
      store: this.store,
      clock: this.clock,
      router,
      closed: new AbortController().signal,
    }
  }

  async #transact(shard: number, body: TransactionBody): Promise<DoneResult> {
    if (this.isDown[shard] === true) throw new QuorateError(this.failure, 'no leader')
    const log = this.logs[shard] as Log
    log.timeMs = START_MS + Math.floor(this.clock.wallNow())
    this.commands++
    const { success, ...rest } = body
    const result = log.run(this.sessions[shard] as number, ++this.#seq, success, rest)
    if (!result.ok) throw new QuorateError(result.code, result.message)
    return result
  }

  async #query(shard: number, query: KvQuery): Promise<KvAnswer> {
    if (this.isDown[shard] === true) throw new QuorateError('TIMEOUT', 'no leader')
    const log = this.logs[shard] as Log
    log.tick(START_MS + Math.floor(this.clock.wallNow()))
    return log.query(query)
  }

  /** A lease for which some calls of the store are replaced. */
  leaseWith(calls: Partial<LeaseContext['store']>): KeptKeys {
    const { store } = this
    const own = {
      getMany: store.getMany.bind(store),
      put: store.put.bind(store),
      transact: store.transact.bind(store),
    }
    return new KeptKeys({ ...this.context, store: { ...own, ...calls } }, TTL_MS)
  }

  /** What the shards hold now, without what has expired. */
  held(): Map<string, string> {
    const all = new Map<string, string>()
    for (const log of this.logs) {
      log.tick(START_MS + this.clock.wallNow())
      for (const { key, value } of log.all()) all.set(decodeUtf8(key), decodeUtf8(value))
    }
    return all
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= STEP_MS) {
      this.clock.advance(STEP_MS)
      await new Promise((resolve) => setImmediate(resolve))
    }
  }
}

const seed = Number(process.env['KV_SEED'] ?? 1)

it(`keys are there as long as their lease, and no others are touched, seed ${seed}`, async () => {
  const random = createRandom(seed)
  for (let round = 0; round < 30; round++) {
    const shards = new Shards()
    const lease = new KeptKeys(shards.context, TTL_MS, round % 2 === 1)
    const own = new Map<string, string>()
    const foreign = new Map<string, string>()
    for (let step = 0; step < 40; step++) {
      const key = `k${random.below(12)}`
      const value = `${step}`
      const dice = random.below(6)
      if (dice <= 1) {
        await lease.put(key, value)
        own.set(key, value)
        foreign.delete(key)
      } else if (dice === 2) {
        await shards.store.put(key, value)
        foreign.set(key, value)
        own.delete(key)
      } else if (dice === 3) {
        own.delete(key)
        await lease.delete(key)
      } else {
        await shards.pass(random.below(TTL_MS))
      }
      expect(shards.held()).toEqual(new Map([...own, ...foreign]))
      expect(lease.signal.aborted).toBe(false)
    }
    await shards.pass(TTL_MS)
    expect(lease.size).toBe(own.size)
    await lease.release()
    expect(shards.held()).toEqual(foreign)
    await expect(lease.put('late', 'v')).rejects.toMatchObject({ code: 'CLOSED' })
  }
})

it('ends before a key expires, where a shard cannot be reached, and goes on if it comes back', async () => {
  const shards = new Shards()
  const lease = new KeptKeys(shards.context, TTL_MS)
  const keys = ['a', 'b', 'c', 'd']
  for (const key of keys) await lease.put(key, 'v')
  shards.isDown[1] = true
  await shards.pass(TTL_MS / 2)
  shards.isDown[1] = false
  await shards.pass(3 * TTL_MS)
  expect(lease.signal.aborted).toBe(false)
  expect(shards.held().size).toBe(4)
  shards.isDown[1] = true
  while (!lease.signal.aborted) {
    expect(shards.held().size).toBe(4)
    await shards.pass(STEP_MS)
  }
  expect(lease.signal.reason).toMatchObject({ code: 'ABORTED', cause: { code: 'TIMEOUT' } })
  await shards.pass(TTL_MS)
  expect(shards.held().size).toBe(0)
})

it('keeps a key whose writes are answered in another order than they were done', async () => {
  const shards = new Shards()
  const { store } = shards.context
  let answerFirst = (): void => {}
  const held = new Promise<void>((resolve) => (answerFirst = resolve))
  let puts = 0
  const put: typeof store.put = async (...args) => {
    const isFirst = puts++ === 0
    const result = await store.put(...args)
    if (isFirst) await held
    return result
  }
  const lease = shards.leaseWith({ put })
  const first = lease.put('k', 'first')
  await lease.put('k', 'second')
  answerFirst()
  await first
  // After a renewal without an answer the key is recognised by its value.
  shards.failure = 'OUTCOME_UNKNOWN'
  shards.isDown.fill(true)
  await shards.pass(TTL_MS / 2)
  shards.isDown.fill(false)
  await shards.pass(2 * TTL_MS)
  expect(lease.signal.aborted).toBe(false)
  expect(shards.held()).toEqual(new Map([['k', 'second']]))
})

it('counts the lifetime of a key from its put, however late the answer comes', async () => {
  const shards = new Shards()
  const { store } = shards.context
  let answer = (): void => {}
  const put: typeof store.put = async (...args) => {
    const result = await store.put(...args)
    await new Promise<void>((resolve) => (answer = resolve))
    return result
  }
  const lease = shards.leaseWith({ put })
  const late = lease.put('k', 'v')
  await shards.pass(0.7 * TTL_MS)
  answer()
  await late
  // Read once, as a program does that passes it on: only a timer can abort it then.
  const { signal } = lease
  expect(signal.aborted).toBe(false)
  await shards.pass(0.2 * TTL_MS)
  expect(shards.held().size).toBe(1)
  expect(signal.aborted).toBe(true)
})

it.each(['delete', 'release'])(
  'removes a key by %s while its renewal is in flight',
  async (call) => {
    const shards = new Shards()
    const lease = new KeptKeys(shards.context, TTL_MS)
    await lease.put('k', 'v')
    shards.clock.advance(TTL_MS / 2)
    expect(shards.commands).toBe(2)
    const result = await (call === 'delete' ? lease.delete('k') : lease.release())
    expect(shards.held().size).toBe(0)
    expect(result).not.toBe(false)
  },
)

it('keeps a key that is put again while a renewal without an answer is repeated', async () => {
  const shards = new Shards()
  const lease = new KeptKeys(shards.context, TTL_MS)
  await lease.put('k', 'v')
  shards.failure = 'OUTCOME_UNKNOWN'
  shards.isDown.fill(true)
  await shards.pass(TTL_MS / 2)
  shards.isDown.fill(false)
  const again = lease.put('k', 'v')
  shards.clock.advance(STEP_MS)
  await again
  await shards.pass(2 * TTL_MS)
  expect(lease.signal.aborted).toBe(false)
  expect(shards.held()).toEqual(new Map([['k', 'v']]))
})

it.each([0, 1])(
  'keeps a key whose put is answered during a renewal, %i after the one that has read its version',
  async (later) => {
    const shards = new Shards()
    const { store } = shards
    let answerPut = (): void => {}
    let isHeld = false
    let renewals = 0
    const put = (async (key: string, value: string, options: CallOptions) => {
      const result = await store.put(key, value, options)
      if (isHeld) await new Promise<void>((resolve) => (answerPut = resolve))
      return result
    }) as typeof store.put
    const transact = (async (body: StepTransaction, options: CallOptions) => {
      const result = await store.transact(body, options)
      if (isHeld && body.do?.[0]?.type === 'touch' && renewals++ === later) {
        answerPut()
        await again
      }
      return result
    }) as typeof store.transact
    const lease = shards.leaseWith({ put, transact })
    await lease.put('k', 'v')
    shards.failure = 'OUTCOME_UNKNOWN'
    shards.isDown.fill(true)
    await shards.pass(TTL_MS / 2)
    shards.isDown.fill(false)
    isHeld = true
    const again: Promise<unknown> = lease.put('k', 'v')
    await new Promise((resolve) => setImmediate(resolve))
    await shards.pass(2 * TTL_MS)
    await again
    expect(lease.signal.aborted).toBe(false)
    expect(shards.held()).toEqual(new Map([['k', 'v']]))
  },
)

it('renews the longest value of the longest key after a renewal without an answer', async () => {
  const shards = new Shards(1_047_552)
  const lease = new KeptKeys(shards.context, TTL_MS)
  await lease.put('k'.repeat(kvLimits.keyBytesMax), new Uint8Array(kvLimits.valueBytesMax))
  shards.failure = 'OUTCOME_UNKNOWN'
  shards.isDown.fill(true)
  await shards.pass(TTL_MS / 2)
  shards.isDown.fill(false)
  await shards.pass(2 * TTL_MS)
  expect([lease.signal.aborted, shards.held().size]).toEqual([false, 1])
})

it('renews keys whose values exceed a frame after a renewal without an answer', async () => {
  const store = new TwoShards(false, { commandBytesMax: 15_360 })
  store.frameBytesMax = 32_768
  const { kv, router, clock } = store
  const lease = new KeptKeys({ store: kv, router, clock, closed: router.closed }, TTL_MS)
  for (let key = 0; key < 20; key++) await lease.put(`k${key}`, new Uint8Array(4_000))
  const lost = store.loseTransactions(1)
  for (let passedMs = 0; passedMs < 2 * TTL_MS; passedMs += 50) await store.pass(50)
  expect([lost.size, lease.signal.aborted, await kv.count()]).toEqual([1, false, 20])
  router.close()
})

it.each([0, 1, 2, 3])(
  'keeps a key whose renewal without an answer is applied %i commands later',
  async (commands) => {
    for (const lostMax of [1, 2]) {
      const shards = new Shards()
      const { store } = shards
      const lost: (() => Promise<unknown>)[] = []
      let left = commands
      const beforeCall = async (): Promise<void> => {
        if (lost.length === lostMax && left-- === 0) await lost.at(-1)?.()
      }
      const transact = (async (body: StepTransaction, options: CallOptions) => {
        if (lost.length < lostMax && body.do?.[0]?.type === 'touch') {
          lost.push(() => store.transact(body, options))
          throw new QuorateError('OUTCOME_UNKNOWN', 'no answer')
        }
        await beforeCall()
        return store.transact(body, options)
      }) as typeof store.transact
      const getMany: typeof store.getMany = async (...args) => {
        await beforeCall()
        return store.getMany(...args)
      }
      const lease = shards.leaseWith({ getMany, transact })
      await lease.put('k', 'v')
      await shards.pass(3 * TTL_MS)
      expect(left).toBeLessThan(0)
      expect(lease.signal.aborted).toBe(false)
      expect(shards.held()).toEqual(new Map([['k', 'v']]))
    }
  },
)

it('leaves a key to another owner of the same value after a renewal that was not applied', async () => {
  const shards = new Shards()
  const old = new KeptKeys(shards.context, TTL_MS)
  await old.put('k', 'v')
  shards.isDown.fill(true)
  await shards.pass(TTL_MS / 2)
  shards.isDown.fill(false)
  await new KeptKeys(shards.context, TTL_MS).put('k', 'v')
  await old.release()
  expect(shards.held()).toEqual(new Map([['k', 'v']]))
})

it('leaves a key to the next owner of the same value after its own has expired', async () => {
  const shards = new Shards()
  const old = new KeptKeys(shards.context, TTL_MS)
  await old.put('k', 'v')
  shards.failure = 'OUTCOME_UNKNOWN'
  shards.isDown.fill(true)
  await shards.pass(TTL_MS)
  shards.isDown.fill(false)
  expect([old.signal.aborted, shards.held().size]).toEqual([true, 0])
  await new KeptKeys(shards.context, TTL_MS).put('k', 'v')
  await old.release()
  expect(shards.held()).toEqual(new Map([['k', 'v']]))
})

it('is lost if a key expires while the machine is suspended during its renewal', async () => {
  const shards = new Shards()
  const { store } = shards
  const transact = (async (body: StepTransaction, options: CallOptions) => {
    shards.clock.suspendedMs = TTL_MS
    return store.transact(body, options)
  }) as typeof store.transact
  const lease = shards.leaseWith({ transact })
  await lease.put('k', 'v')
  await shards.pass(TTL_MS / 2)
  expect([shards.held().size, lease.signal.aborted]).toEqual([0, true])
})

/** A lease with the key `k`, and a put of `failed` without an answer, which fails after `failsMs`. */
async function afterFailedPut(
  shards: Shards,
  isApplied: boolean,
  failsMs: number,
  failed = 'k',
): Promise<Lease> {
  const { store, clock } = shards
  const put = (async (key: Uint8Array, value: Uint8Array, options: CallOptions) => {
    if (decodeUtf8(value) !== 'unanswered') return store.put(key, value, options)
    if (isApplied) await store.put(key, value, options)
    await new Promise<void>((resolve) => clock.setTimer(failsMs, resolve))
    throw new QuorateError('OUTCOME_UNKNOWN', 'no answer')
  }) as typeof store.put
  const lease = shards.leaseWith({ put })
  await lease.put('k', 'v')
  const failure = lease.put(failed, 'unanswered').catch((error: unknown) => error)
  await shards.pass(failsMs + 2 * STEP_MS)
  expect(await failure).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  return lease
}

it.each([0, TTL_MS / 2])(
  'ends before a key expires whose put was applied and fails after %i ms',
  async (failsMs) => {
    const shards = new Shards()
    const { signal } = await afterFailedPut(shards, true, failsMs)
    while (!signal.aborted) {
      expect(shards.held()).toEqual(new Map([['k', 'unanswered']]))
      await shards.pass(STEP_MS)
    }
  },
)

it('goes on after a failed put that was not applied', async () => {
  const shards = new Shards()
  const lease = await afterFailedPut(shards, false, 0)
  await shards.pass(2 * TTL_MS)
  expect([lease.signal.aborted, shards.held().get('k')]).toEqual([false, 'v'])
})

it.each(['put', 'delete'])('goes on after a failed put and a foreign %s', async (call) => {
  const shards = new Shards()
  const lease = await afterFailedPut(shards, false, 0)
  await lease.put('other', 'v')
  await shards.pass(2 * TTL_MS)
  await (call === 'put' ? shards.store.put('k', 'foreign') : shards.store.delete('k'))
  await shards.pass(2 * TTL_MS)
  expect([lease.signal.aborted, lease.size, shards.held().get('other')]).toEqual([false, 1, 'v'])
})

it.each(['put', 'delete'])('goes on after a failed put that a %s follows', async (call) => {
  const shards = new Shards()
  const lease = await afterFailedPut(shards, true, TTL_MS / 2)
  await (call === 'put' ? lease.put('k', 'again') : lease.delete('k'))
  await shards.pass(2 * TTL_MS)
  expect(shards.held().get('k')).toBe(call === 'put' ? 'again' : undefined)
  await shards.store.put('k', 'foreign')
  await shards.pass(2 * TTL_MS)
  expect([lease.signal.aborted, lease.size]).toEqual([false, 0])
})

// A shard refuses a late command only once all older ones of its session have ended.
it.each(['k', 'new'])(
  'ends before the key %s expires whose failed put is applied after its repetition',
  async (key) => {
    const shards = new Shards()
    const lease = await afterFailedPut(shards, false, 0, key)
    await lease.put(key, 'again')
    await shards.pass(TTL_MS)
    await shards.store.put(key, 'unanswered', { ttlMs: TTL_MS })
    while (!lease.signal.aborted) {
      expect(shards.held().get(key)).toBe('unanswered')
      await shards.pass(STEP_MS)
    }
  },
)

it('keeps a key whose renewal is in flight when another part of its group has failed', async () => {
  const store = new TwoShards()
  const { kv, router, clock } = store
  const lease = new KeptKeys({ store: kv, router, clock, closed: router.closed }, TTL_MS)
  for (const key of ['a', 'b', 'c']) await lease.put(key, 'own')
  // The renewal of all three fails, and is divided into `a` and `bc`, then `b` and `c`.
  await kv.put('c', 'other')
  const firstSeqs = new Map<string, number>()
  store.instead = (request) => {
    const command = request.kind === 'command' ? decodeCommand(request.payload) : undefined
    if (command?.type !== 'transaction') return undefined
    const keys = command.success.map(({ key }) => decodeUtf8(key)).join('')
    const isFirstAttempt = !firstSeqs.has(keys)
    if (isFirstAttempt) firstSeqs.set(keys, command.seq)
    if (firstSeqs.get(keys) !== command.seq) return undefined
    // That of `b` begins one attempt later than that of `a`, is applied, and gets no answer.
    if (keys === 'b') store.shards[0]?.ask(request)
    return keys === 'a' || keys === 'b' || (keys === 'bc' && isFirstAttempt) ? 'lost' : undefined
  }
  for (let passedMs = 0; passedMs < 2 * TTL_MS; passedMs += 50) await store.pass(50)
  expect([lease.signal.aborted, lease.size]).toEqual([false, 2])
  expect((await kv.get('b'))?.text()).toBe('own')
  router.close()
})

it('ends before a key expires whose failed put is applied after a delete and another put', async () => {
  const store = await new TwoShards().fill('z')
  const { kv, router, clock } = store
  const lease = new KeptKeys({ store: kv, router, clock, closed: router.closed }, TTL_MS)
  const lost = store.loseTransactions(2)
  kv.put('z', 'older').catch(() => {})
  const failure = lease.put('x', 'unanswered', { timeoutMs: 100 }).catch((error: unknown) => error)
  await store.pass(STEP_MS)
  expect(await failure).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await lease.delete('x')
  await lease.put('x', 'again')
  store.shards[1]?.ask([...lost.values()][1] as KvRequest)
  await store.pass(STEP_MS)
  while (!lease.signal.aborted) {
    expect((await kv.get('x'))?.text()).toBe('unanswered')
    await store.pass(STEP_MS)
  }
  router.close()
})

it.each([
  [4_096, false],
  [4_097, true],
])(
  'keeps a limited number of failed puts: after %i a foreign write ends it: %s',
  async (puts, ends) => {
    const shards = new Shards()
    const lease = new KeptKeys(shards.context, TTL_MS)
    await lease.put('k', 'v')
    shards.failure = 'OUTCOME_UNKNOWN'
    shards.isDown.fill(true)
    for (let put = 0; put < puts; put++) await lease.put(`new${put}`, 'v').catch(() => {})
    shards.isDown.fill(false)
    await shards.pass(2 * TTL_MS)
    expect(lease.signal.aborted).toBe(false)
    // It may be a put that the lease has not kept.
    await shards.store.put('k', 'foreign')
    await shards.pass(2 * TTL_MS)
    expect([lease.signal.aborted, shards.held().get('k')]).toEqual([ends, 'foreign'])
  },
)

it('renews its keys in a store with a low limit on commands', async () => {
  const shards = new Shards(4_096)
  const lease = new KeptKeys(shards.context, TTL_MS)
  for (let key = 0; key < 400; key++) await lease.put(`k${key}`, 'v')
  await shards.pass(2 * TTL_MS)
  expect(shards.held().size).toBe(400)
})

it('falls back to ordinary touches if a host refuses renewals that keep the version', async () => {
  const shards = new Shards()
  const lease = new KeptKeys(shards.context, TTL_MS, true)
  const { version } = await lease.put('k', 'v')
  shards.failure = 'NOT_SUPPORTED'
  shards.isDown.fill(true)
  await shards.pass(TTL_MS / 2)
  shards.isDown.fill(false)
  await shards.pass(2 * TTL_MS)
  expect((await shards.store.get('k'))?.version).toBeGreaterThan(version)
})

it('renews many keys with few commands', async () => {
  const shards = new Shards()
  const lease = new KeptKeys(shards.context, TTL_MS)
  for (let key = 0; key < 1_000; key++) await lease.put(`k${key}`, 'v')
  const before = shards.commands
  await shards.pass(TTL_MS)
  expect(shards.commands - before).toBeLessThanOrEqual(8)
  expect(shards.held().size).toBe(1_000)
})

it('works on a cluster, embedded and through a client', async () => {
  const cluster = await testCluster({ shards: 4 })
  try {
    for (const store of [cluster.kv('a'), await cluster.client()]) {
      {
        await using lease = await store.lease()
        await Promise.all(['x/1', 'x/2', 'x/3'].map((key) => lease.put(key, encodeUtf8('here'))))
        const entry = await cluster.kv('b').get('x/2', { lifetimes: true })
        expect(entry?.ttlMs).toBeLessThanOrEqual(10_000)
        await cluster.kv('b').put('x/3', 'foreign')
        expect([await lease.delete('x/1'), await lease.delete('x/3')]).toEqual([true, false])
        expect(await cluster.kv('b').delete('x/3')).toBe(true)
        expect(lease.size).toBe(1)
      }
      expect(await cluster.kv('b').count({ prefix: 'x/' })).toBe(0)
    }
    const short = cluster.kv('a').lease({ ttlMs: 999 })
    await expect(short).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  } finally {
    await cluster.close()
  }
})
