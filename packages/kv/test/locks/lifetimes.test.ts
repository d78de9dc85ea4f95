// Locks, elections, jobs and leases by a clock that the test moves: when they are renewed and end, what they do about
// failures of the store, and what they leave in it.
import { getEventListeners } from 'node:events'
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { pass, tracked, turn } from '@quorate/test-support/time/turns'
import { beforeEach, describe, expect, test } from 'vitest'
import type { EngineStore } from '../../src/engine/index.ts'
import type { ElectedLeader, Leadership, Lock } from '../../src/index.ts'
import { MachineEngine } from '../support/machine-engine.ts'
import type { Called } from '../support/machine-engine.ts'

let engine: MachineEngine
let kv: EngineStore
beforeEach(() => {
  engine = new MachineEngine()
  kv = engine.store()
})

const failing = (code: ErrorCode) => (): never => {
  throw new QuorateError(code, 'the store fails')
}
/** Fails the next calls that match, and no later ones. */
function failingFor(
  times: number,
  code: ErrorCode,
  matches: (called: Called) => boolean = () => true,
) {
  return (called: Called): void => {
    if (matches(called) && times-- > 0) failing(code)()
  }
}
const writes = (): readonly Called[] => engine.calls.filter(({ call }) => call === 'transact')
const keyOf = ({ body }: Called): string => decodeUtf8(body?.success[0]?.key ?? new Uint8Array(0))
const ttlOf = async (key: string): Promise<unknown> =>
  (await kv.get(key, { lifetimes: true }))?.ttlMs
const aborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve()))

/** Each way to hold something: its key, and how it is acquired. */
const HOLDERS: Readonly<
  Record<string, readonly [string, (options: { ttlMs?: number }) => Promise<AbortSignal>]>
> = {
  lock: [
    'quorate.lock/{a%2Fb}/holder',
    async (options) => ((await kv.lock('a/b', options)) as Lock).signal,
  ],
  permit: [
    'quorate.semaphore/{a%2Fb}/holder/0',
    async (options) => ((await kv.semaphore('a/b', { ...options, permits: 2 })) as Lock).signal,
  ],
  leadership: [
    'quorate.election/{a%2Fb}/holder',
    (options) => signalOf((lead) => kv.elect('a/b', { ...options, id: 'me' }, lead)),
  ],
  job: [
    'quorate.job/{a%2Fb}/lock/holder',
    (options) => signalOf((run) => kv.oncePerPeriod('a/b', { ...options, periodMs: 1e9 }, run)),
  ],
  lease: [
    'k',
    async (options) => {
      const lease = await kv.lease(options)
      await lease.put('k', 'v')
      return lease.signal
    },
  ],
}

/** The signal of a function that never ends. */
function signalOf(
  begin: (run: (leadership: Leadership) => Promise<void>) => Promise<unknown>,
): Promise<AbortSignal> {
  return new Promise((resolve, reject) => {
    begin(({ signal }) => new Promise(() => resolve(signal))).catch(reject)
  })
}

describe.each(Object.entries(HOLDERS))('a %s', (_, [key, acquire]) => {
  test.each([
    [{}, 10_000, 9_000],
    [{ ttlMs: 1_000 }, 1_000, 750],
    [{ ttlMs: 60_000 }, 60_000, 59_000],
  ])('with %j lasts %d ms in the store, and %d for its holder', async (options, ttlMs, keptMs) => {
    const signal = await acquire(options)
    expect([engine.keys(), await ttlOf(key)]).toEqual([[key], ttlMs])
    engine.before = failing('TIMEOUT')
    await pass(engine.clock, keptMs - 1, ttlMs / 10)
    expect(signal.aborted).toBe(false)
    await pass(engine.clock, 1)
    expect(signal.reason).toMatchObject({ code: 'ABORTED', cause: { code: 'TIMEOUT' } })
  })

  test('is renewed after each third of its lifetime, and soon again after a failure', async () => {
    const signal = await acquire({ ttlMs: 9_000 })
    engine.calls.length = 0
    await pass(engine.clock, 6_000, 1_000)
    engine.before = failingFor(1, 'TIMEOUT')
    await pass(engine.clock, 3_200, 100)
    // Each attempt leaves time for another one.
    expect(writes().map(({ atMs, timeoutMs }) => [atMs, timeoutMs])).toEqual([
      [3_000, 2_500],
      [6_000, 2_500],
      [9_000, 2_500],
      [9_100, 2_450],
    ])
    expect([signal.aborted, await ttlOf(key)]).toEqual([false, 8_900])
  })

  test('ends when a renewal finds the store closed', async () => {
    const signal = await acquire({ ttlMs: 9_000 })
    engine.before = failing('CLOSED')
    await pass(engine.clock, 3_000)
    expect(signal.reason).toMatchObject({ message: expect.stringContaining('store was closed') })
    expect(engine.clock.pending).toBe(0)
  })

  test('is not renewed after a pause in which it has ended', async () => {
    const signal = await acquire({ ttlMs: 9_000 })
    engine.calls.length = 0
    engine.clock.suspendedMs += 8_000
    await pass(engine.clock, 3_000)
    expect([signal.aborted, writes()]).toEqual([true, []])
  })

  test.each([999, 1_000.5, Number.POSITIVE_INFINITY])('cannot last %d ms', async (ttlMs) => {
    await expect(acquire({ ttlMs })).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })

  test('has no unknown options', async () => {
    await expect(acquire({ ttl: 1 } as object)).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  })
})

describe('a lock', () => {
  const HOLDER = 'quorate.lock/{l}/holder'

  test('is waited for as long as waitMs, with a key of the same lifetime', async () => {
    await using _ = await kv.lock('l')
    engine.calls.length = 0
    expect(await kv.lock('l', { waitMs: 0 })).toBeUndefined()
    expect(writes()).toEqual([])
    const wait = tracked(kv.lock('l', { waitMs: 2_500, ttlMs: 30_000 }))
    await turn()
    expect(await ttlOf(engine.keys()[1] as string)).toBe(30_000)
    await pass(engine.clock, 2_499)
    expect(wait.isDone).toBe(false)
    await pass(engine.clock, 1)
    expect([wait, engine.keys()]).toEqual([{ isDone: true, value: undefined }, [HOLDER]])
  })

  test('is waited for without a limit, and goes to the next caller without a delay', async () => {
    const first = await kv.lock('l')
    const wait = tracked(kv.lock('l'))
    await pass(engine.clock, 120_000, 1_000)
    expect(wait.isDone).toBe(false)
    await first?.release()
    await turn()
    expect([wait.value?.name, engine.keys()]).toEqual(['l', [HOLDER]])
  })

  test('wakes no waiting caller by a renewal', async () => {
    await kv.lock('l', { ttlMs: 1_000 })
    const wait = tracked(kv.lock('l'))
    await turn()
    engine.calls.length = 0
    await pass(engine.clock, 3_000, 250)
    expect([wait.isDone, engine.calls.length]).toEqual([false, writes().length])
  })

  test.each(['lock', 'lease'] as const)(
    'or %s that comes after the close has ended',
    async (call) => {
      engine.after = () => kv.close()
      const held = await (call === 'lock' ? kv.lock('l') : kv.lease())
      expect([held?.signal.aborted, engine.clock.pending]).toEqual([true, 0])
    },
  )

  test('leaves no listener on the signal of a caller, nor do elections and jobs', async () => {
    const { signal } = new AbortController()
    await kv.lock('l', { signal })
    const wait = kv.lock('l', { signal, waitMs: 10 })
    await pass(engine.clock, 10)
    await wait
    await kv.elect('e', { id: 'me', signal }, () => {})
    await kv.oncePerPeriod('j', { periodMs: 1_000, signal }, () => {})
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })

  test('stays with its holder when the signal or the time of its wait ends', async () => {
    const stop = new AbortController()
    const lock = await kv.lock('l', { waitMs: 500_000, signal: stop.signal })
    stop.abort()
    await pass(engine.clock, 20_000, 1_000)
    expect([lock?.signal.aborted, engine.keys()]).toEqual([false, [HOLDER]])
    await lock?.release()
    await pass(engine.clock, 0)
    expect([lock?.signal.aborted, engine.keys(), engine.clock.pending]).toEqual([false, [], 0])
  })

  test('ends at the next renewal after its key was deleted, which stays deleted', async () => {
    const { signal } = (await kv.lock('l', { ttlMs: 9_000 })) as Lock
    await kv.delete(HOLDER)
    await pass(engine.clock, 3_000)
    expect([signal.aborted, engine.keys()]).toEqual([true, []])
  })

  test.each(['OUTCOME_UNKNOWN', 'SESSION_EXPIRED'] as const)(
    'is acquired after one %s, and left free after two',
    async (code) => {
      engine.after = failingFor(1, code)
      await (await kv.lock('l', { waitMs: 0 }))?.release()
      await pass(engine.clock, 10)
      // The last one removes what the write without an answer may have created since.
      expect(writes()).toHaveLength(5)
      engine.after = failingFor(2, code)
      await expect(kv.lock('l')).rejects.toMatchObject({ code })
      expect(engine.keys()).toEqual([])
    },
  )

  test('leaves no key in the queue where the write of that key fails', async () => {
    await using _ = await kv.lock('l')
    engine.after = failingFor(2, 'OUTCOME_UNKNOWN')
    await expect(kv.lock('l')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(engine.keys()).toEqual([HOLDER])
  })

  test.each([
    ['OUTCOME_UNKNOWN', []],
    ['TIMEOUT', [HOLDER]],
  ] as const)('is released without an error after %s, and leaves %j', async (code, left) => {
    const lock = await kv.lock('l', { ttlMs: 4_000 })
    engine.before = failingFor(1, code)
    await lock?.release()
    expect([engine.keys(), writes().at(-1)?.timeoutMs]).toEqual([left, 4_000])
  })

  test('is released for at most its lifetime', async () => {
    const lock = await kv.lock('l', { ttlMs: 4_000 })
    engine.calls.length = 0
    engine.before = () => {
      engine.clock.advance(1_000)
      failing(writes().length < 9 ? 'OUTCOME_UNKNOWN' : 'CLOSED')()
    }
    await Promise.all([lock?.release(), lock?.release()])
    expect(writes().map(({ timeoutMs }) => timeoutMs)).toEqual([4_000, 3_000, 2_000, 1_000])
  })

  test('says that a full queue may have room later', async () => {
    engine.opsMax = 1_000
    const value = JSON.stringify({ owner: 'another' })
    const keys = Array.from({ length: 1_000 }, (_, at) => `quorate.lock/{l}/waiting/${at}`)
    await engine.store().batch(keys.map((key) => ({ type: 'put', key, value })))
    await expect(kv.lock('l')).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      retryable: true,
      details: { limit: 1_000, size: 1_000 },
    })
  })

  test('has a name whose bytes count, and a record that is checked', async () => {
    await expect(kv.lock('ä'.repeat(129))).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      details: { limit: 256, size: 258 },
    })
    await kv.put(HOLDER, '{}')
    await expect(kv.lock('l')).rejects.toMatchObject({ code: 'MALFORMED' })
  })

  test('of a semaphore is one of the first permits where a caller names fewer', async () => {
    const take = (permits: number): Promise<Lock | undefined> =>
      kv.semaphore('s', { permits, waitMs: 0 })
    const got = [await take(1), await take(1), await take(2), await take(2), await take(1_000)]
    expect(got.map((permit) => permit?.name)).toEqual(['s', undefined, 's', undefined, 's'])
    const next = tracked(kv.semaphore('s', { permits: 2 }))
    await turn()
    await got[2]?.release()
    await turn()
    expect(next.value?.fence).toBeGreaterThan(got[2]?.fence as number)
  })
})

describe('an election', () => {
  const HOLDER = 'quorate.election/{e}/holder'

  test.each(['TIMEOUT', 'UNAVAILABLE', 'OUTCOME_UNKNOWN', 'SESSION_EXPIRED'] as const)(
    'and its observers try again a second after %s',
    async (code) => {
      engine.before = failingFor(2, code)
      const led = tracked(kv.elect('e', { id: 'me' }, () => {}))
      const seen = tracked(kv.watchLeader('other')[Symbol.asyncIterator]().next())
      await pass(engine.clock, 999)
      expect(engine.calls).toHaveLength(2)
      await pass(engine.clock, 1)
      expect([led, seen.value]).toEqual([
        { isDone: true, value: undefined },
        { done: false, value: undefined },
      ])
    },
  )

  test.each(['CLOSED', 'UNAUTHORIZED'] as const)('and its observers end with %s', async (code) => {
    engine.before = failing(code)
    const led = tracked(kv.elect('e', { id: 'me' }, () => {}))
    const seen = tracked(kv.watchLeader('e')[Symbol.asyncIterator]().next())
    await turn()
    expect([led, seen]).toMatchObject([{ error: { code } }, { error: { code } }])
  })

  test('keeps a leader whose candidacy has ended until its function has', async () => {
    const stop = new AbortController()
    let end = (): void => {}
    let own: AbortSignal | undefined
    const led = kv.elect('e', { id: 'x'.repeat(1_024), signal: stop.signal }, ({ signal }) => {
      own = signal
      return new Promise((resolve) => (end = resolve))
    })
    await turn()
    stop.abort('enough')
    await pass(engine.clock, 20_000, 1_000)
    expect([own?.reason, engine.keys()]).toEqual(['enough', [HOLDER]])
    end()
    await led
    expect([engine.keys(), engine.clock.pending]).toEqual([[], 0])
  })

  test('does not call a candidate whose signal was aborted while it won', async () => {
    const stop = new AbortController()
    let calls = 0
    engine.after = () => stop.abort()
    await kv.elect('e', { id: 'me', signal: stop.signal }, () => void calls++)
    expect([calls, engine.keys()]).toEqual([0, []])
  })

  test('ends for a waiting candidate with its signal', async () => {
    await signalOf((lead) => kv.elect('e', { id: 'first' }, lead))
    const stop = new AbortController()
    const led = kv.elect('e', { id: 'next', signal: stop.signal }, () => expect.unreachable())
    await turn()
    stop.abort()
    await led
    expect(engine.keys()).toEqual([HOLDER])
  })

  test('shows a leader its end after a pause, and takes its error for the end of its work', async () => {
    const seen: boolean[] = []
    await kv.elect('e', { id: 'me' }, (leadership) => {
      if (seen.length === 0) engine.clock.time += 10_000
      seen.push(leadership.signal.aborted)
      leadership.signal.throwIfAborted()
    })
    expect(seen).toEqual([true, false])
  })

  test('goes on if a leader fails after a suspension, before it has looked at its signal', async () => {
    let terms = 0
    await kv.elect('e', { id: 'me' }, () => {
      if (++terms > 1) return
      engine.clock.suspendedMs += 10_000
      throw new Error('the resource has refused the token')
    })
    expect(terms).toBe(2)
  })

  test('shows observers each change once, and no renewal', async () => {
    const [stop, resign] = [new AbortController(), new AbortController()]
    const seen: (ElectedLeader | undefined)[] = []
    const observe = async (): Promise<void> => {
      for await (const leader of kv.watchLeader('e', { signal: stop.signal })) seen.push(leader)
    }
    const observing = observe()
    await turn()
    let fence = 0
    const led = kv.elect('e', { id: 'me', signal: resign.signal }, (leadership) => {
      ;({ fence } = leadership)
      return aborted(leadership.signal)
    })
    await turn()
    expect(seen).toHaveLength(2)
    await pass(engine.clock, 30_000, 1_000)
    expect(await kv.leader('e', { timeoutMs: 77 })).toEqual({ id: 'me', fence })
    expect(engine.calls.at(-1)?.timeoutMs).toBe(77)
    resign.abort()
    await led
    await turn()
    stop.abort()
    await observing
    expect(seen).toEqual([undefined, { id: 'me', fence }, undefined])
  })
})

describe('a job', () => {
  const ENDED = 'quorate.job/{j}/ended'
  const options = { periodMs: 60_000 }

  test('runs once in each period since 1970, and its record goes after two', async () => {
    const ran: boolean[] = []
    for (const wallMs of [59_999, 60_000, 119_999, 120_000]) {
      engine.clock.suspendedMs = wallMs
      ran.push(await kv.oncePerPeriod('j', options, () => {}))
    }
    expect(ran).toEqual([true, true, false, true])
    expect([engine.keys(), await ttlOf(ENDED)]).toEqual([[ENDED], 120_000])
    expect(await kv.oncePerPeriod('short', { periodMs: 1_000 }, () => {})).toBe(true)
  })

  test('is done by a record of an earlier release, and refuses what is none', async () => {
    engine.clock.suspendedMs = 120_000
    await kv.put(ENDED, JSON.stringify({ period: 2, fence: 1 }))
    expect(await kv.oncePerPeriod('j', options, () => {})).toBe(false)
    await kv.put(ENDED, '{}')
    const refused = kv.oncePerPeriod('j', options, () => {})
    await expect(refused).rejects.toMatchObject({ code: 'MALFORMED' })
  })

  test('does not replace the record of a later period', async () => {
    const later = JSON.stringify({ period: 5, periodMs: 60_000, fence: 1 })
    await kv.oncePerPeriod('j', options, async () => void (await kv.put(ENDED, later)))
    expect((await kv.get(ENDED))?.text()).toBe(later)
  })

  test.each([
    ['resolves', 1],
    ['throws', 2],
  ])('that loses its lock and %s is run %d times', async (how, times) => {
    const fences: number[] = []
    const hasRun = await kv.oncePerPeriod('j', options, (leadership) => {
      if (fences.push(leadership.fence) > 1) return
      engine.clock.time += 10_000
      if (leadership.signal.aborted && how === 'throws') throw new Error('stopped')
    })
    expect([hasRun, new Set(fences).size, fences.length]).toEqual([true, times, times])
    expect(engine.keys()).toEqual([ENDED])
  })

  test('of a short period is not run again by a caller that waits for its lock to expire', async () => {
    const short = { periodMs: 1_000 }
    let end = (): void => {}
    const first = kv.oncePerPeriod('j', short, () => new Promise((resolve) => (end = resolve)))
    await turn()
    const next = tracked(kv.oncePerPeriod('j', short, () => {}))
    await turn()
    // The end is recorded, and the release does not get through.
    engine.before = failingFor(1, 'TIMEOUT', ({ body }) => body?.success[0]?.type === 'delete')
    end()
    expect(await first).toBe(true)
    await pass(engine.clock, 16_000, 1_000)
    expect(next).toEqual({ isDone: true, value: false })
  })

  test('is run for the current period by a caller that has waited for longer than a record lives', async () => {
    let runs = 0
    let end = (): void => {}
    const first = kv.oncePerPeriod('j', options, () => new Promise((resolve) => (end = resolve)))
    await turn()
    const next = tracked(kv.oncePerPeriod('j', options, () => void runs++))
    await turn()
    // The machine of the waiting caller is suspended before its next read.
    let resume = (): void => {}
    const suspension = new Promise<void>((resolve) => (resume = resolve))
    engine.before = ({ call }) => (call === 'range' ? suspension : undefined)
    end()
    expect(await first).toBe(true)
    engine.clock.suspendedMs = 150_000
    resume()
    await turn()
    await kv.oncePerPeriod('j', options, () => void runs++)
    expect([next.value, runs]).toEqual([true, 1])
  })

  test('rejects where its end cannot be recorded for good, and is not taken for done', async () => {
    engine.before = failingFor(1, 'UNAUTHORIZED', (called) => keyOf(called) === ENDED)
    const job = tracked(kv.oncePerPeriod('j', options, () => {}))
    await turn()
    expect([job.error, engine.keys()]).toMatchObject([{ code: 'UNAUTHORIZED' }, []])
  })

  test('ends the wait for another caller with its signal', async () => {
    await signalOf((run) => kv.oncePerPeriod('j', options, run))
    const stop = new AbortController()
    const job = tracked(kv.oncePerPeriod('j', { ...options, signal: stop.signal }, () => {}))
    await turn()
    stop.abort()
    await turn()
    expect(job.error).toMatchObject({ code: 'ABORTED' })
  })
})

describe('a lease', () => {
  test('passes on the options of its calls, and the error of hosts that cannot renew', async () => {
    const lease = await kv.lease({ timeoutMs: 1 })
    await lease.put('k', 'v', { timeoutMs: 2 })
    expect(await lease.delete('other')).toBe(false)
    expect(await lease.delete('k', { timeoutMs: 3 })).toBe(true)
    expect(writes().map((called) => [keyOf(called), called.timeoutMs])).toEqual([
      ['quorate.lease', 1],
      ['k', 2],
      ['k', 3],
    ])
    engine.before = failing('NOT_SUPPORTED')
    await expect(kv.lease()).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
  })

  test('removes a key whose put is under way when it is released, and leaves no timer', async () => {
    const lease = await kv.lease()
    let answer = (): void => {}
    engine.after = () => new Promise((resolve) => (answer = resolve))
    const put = lease.put('k', 'v')
    await turn()
    engine.after = () => {}
    const released = lease.release()
    await turn()
    answer()
    await Promise.all([put, released])
    expect([engine.keys(), lease.size, engine.clock.pending]).toEqual([[], 0, 0])
    expect(lease.signal.aborted).toBe(false)
  })

  test('is released without an error where the store fails', async () => {
    const lease = await kv.lease({ ttlMs: 4_000 })
    await lease.put('k', 'v')
    engine.before = failing('TIMEOUT')
    await lease.release()
    expect([lease.size, writes().at(-1)?.timeoutMs]).toEqual([0, 4_000])
  })

  test.each(['time', 'suspendedMs'] as const)(
    'has ended after a step of %s, before any timer has run, unless it has no keys',
    async (which) => {
      const [read, written, empty] = [await kv.lease(), await kv.lease(), await kv.lease()]
      await read.put('a', 'v')
      await written.put('b', 'v')
      engine.clock[which] += 9_000
      expect([read.signal.aborted, empty.signal.aborted]).toEqual([true, false])
      await expect(written.put('c', 'v')).rejects.toMatchObject({ code: 'CLOSED' })
    },
  )

  test('goes on after a renewal whose answer was lost', async () => {
    const lease = await kv.lease()
    await lease.put('k', 'v')
    engine.after = failingFor(1, 'OUTCOME_UNKNOWN')
    await pass(engine.clock, 30_000, 1_000)
    expect([lease.size, engine.keys(), lease.signal.aborted]).toEqual([1, ['k'], false])
  })

  test.each([
    [501, 1, [500, 1]],
    [3, 60_000, [2, 1]],
  ])('renews %d keys of %d bytes by commands of %j', async (count, size, groups) => {
    const lease = await kv.lease()
    engine.isWatched = false
    for (let at = 0; at < count; at++) await lease.put(`k${at}`, 'v'.repeat(size))
    engine.calls.length = 0
    await pass(engine.clock, 3_400)
    expect(writes().map(({ body }) => body?.success.length)).toEqual(groups)
  })

  test('renews in halves what a split has parted', async () => {
    const lease = await kv.lease()
    for (const key of ['a', 'b', 'c']) await lease.put(key, 'v')
    engine.before = ({ body }) => {
      if ((body?.success.length ?? 0) > 1) failing('CROSS_SHARD')()
    }
    await pass(engine.clock, 20_000, 1_000)
    expect(engine.keys()).toEqual(['a', 'b', 'c'])
  })
})
