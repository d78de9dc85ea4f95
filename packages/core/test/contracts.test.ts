// The small pieces that all packages use: errors, ids, limits, lifecycle, emitters, entries.
import { describe, expect, it, vi } from 'vitest'
import type { AbortOptions, Entry, ErrorCode, Limits, Logger, StateMachine } from '@quorate/core'
import {
  abortError,
  assert,
  AssertionError,
  checkId,
  compareIds,
  decode,
  defaultLimits,
  defined,
  encode,
  entryCodec,
  entryKindOf,
  isId,
  isQuorateError,
  noEffects,
  QuorateError,
  resolveLimits,
  snapshotId,
  snapshotMetaCodec,
  systemClock,
  membershipOf,
  silentLogger,
} from '@quorate/core'
import { assertNever, closeAll, createEmitter, isDurableStateMachine } from '@quorate/core/internal'

describe('QuorateError', () => {
  it('carries a code, a cause and a retryable flag', () => {
    const cause = new Error('disk')
    const error = new QuorateError('NOT_LEADER', 'not here', { cause, details: { leader: 'b' } })
    expect(error).toMatchObject({
      name: 'QuorateError',
      code: 'NOT_LEADER',
      retryable: true,
      cause,
      details: { leader: 'b' },
    })
    expect(new QuorateError('OUTCOME_UNKNOWN', 'late').retryable).toBe(false)
    expect(new QuorateError('LIMIT_EXCEEDED', 'full', { retryable: true }).retryable).toBe(true)
  })

  it('is recognised by a marker symbol, not by its class', () => {
    const error = new QuorateError('CLOSED', 'closed')
    expect(isQuorateError(error)).toBe(true)
    expect(isQuorateError(error, 'CLOSED')).toBe(true)
    expect(isQuorateError(error, 'TIMEOUT')).toBe(false)
    expect(isQuorateError(new Error('closed'))).toBe(false)
    expect(
      isQuorateError(
        Object.defineProperty({ code: 'CLOSED' }, Symbol.for('@quorate/error'), { value: true }),
      ),
    ).toBe(true)
    for (const value of [undefined, null, 'CLOSED', 5]) expect(isQuorateError(value)).toBe(false)
  })

  it('created by abortError has the abort reason as its cause', () => {
    const signal = AbortSignal.abort('enough')
    expect(abortError(signal, 'the read')).toMatchObject({
      code: 'ABORTED',
      cause: 'enough',
      message: 'the read was aborted',
    })
  })
})

describe('assertions', () => {
  it('throw an AssertionError, which is not a QuorateError', () => {
    expect(() => assert(false, () => 'why')).toThrow(AssertionError)
    expect(() => defined(undefined, 'nothing there')).toThrow('nothing there')
    expect(defined(0, 'zero is something')).toBe(0)
    expect(() => assertNever('x' as never, 'impossible')).toThrow('impossible: x')
    expect(isQuorateError(new AssertionError('x'))).toBe(false)
  })
})

describe('the id checks', () => {
  it.each([
    ['an id of one character', 'a'],
    ['an id with letters, a digit, a hyphen and an underscore', 'A-1_b'],
    ['an id of 64 characters', 'x'.repeat(64)],
    ['"__proto__" as an id', '__proto__'],
    ['"constructor" as an id', 'constructor'],
  ])('accept %s', (_, id) => expect(checkId(id, 'an id')).toBe(id))
  it.each([
    ['an empty id', ''],
    ['an id of 65 characters', 'x'.repeat(65)],
    ['an id with a slash', 'a/b'],
    ['".." as an id', '..'],
    ['an id with a space', 'a b'],
    ['an id with a non-ASCII letter', 'ä'],
    ['an id with a trailing newline', 'a\n'],
    ['an id with a NUL character', 'a\0'],
    ['an id with a dot', 'a.b'],
    ['an id with a colon', 'a:b'],
  ])('refuse %s', (_, id) => {
    expect(isId(id)).toBe(false)
    expect(() => checkId(id, 'an id')).toThrow(
      expect.objectContaining({ code: 'INVALID_ARGUMENT' }),
    )
  })
  it('refuse a value that is not a string', () => {
    for (const value of [undefined, null, 5, {}, ['a']])
      expect(() => checkId(value, 'an id')).toThrow(/an id must be/)
  })
})

describe('resolveLimits', () => {
  it('overrides the given limits and keeps the defaults of the others', () => {
    expect(resolveLimits({ commandBytesMax: 10 })).toEqual({
      ...defaultLimits,
      commandBytesMax: 10,
    })
    const absent = { commandBytesMax: undefined } as unknown as Partial<Limits>
    expect(resolveLimits(absent)).toEqual(defaultLimits)
  })
  it('lowers commandBytesMax to the largest command that a log can store', () => {
    const limits = resolveLimits({ commandBytesMax: 2 ** 28, frameBytesMax: 2 ** 29 })
    expect(limits.commandBytesMax).toBe(2 ** 26 - 4096)
  })
  it.each([
    ['an unknown limit name', { commandByteMax: 5 }],
    ['a limit of zero', { commandBytesMax: 0 }],
    ['a fractional limit', { pendingCallsMax: 1.5 }],
    ['a commandBytesMax that does not fit into a frame', { commandBytesMax: 2 ** 24 }],
  ])('refuses %s', (_, overrides) => {
    expect(() => resolveLimits(overrides as Partial<Limits>)).toThrow(
      expect.objectContaining({ code: 'INVALID_OPTIONS' }),
    )
  })
})

describe('closeAll', () => {
  const closer = (name: string, order: string[], error?: Error) => ({
    close: async () => {
      order.push(name)
      if (error) throw error
    },
  })
  it('closes resources in reverse order, and continues after a failure', async () => {
    const order: string[] = []
    const failure = new Error('b')
    await expect(
      closeAll([closer('a', order), closer('b', order, failure), closer('c', order)]),
    ).rejects.toBe(failure)
    expect(order).toEqual(['c', 'b', 'a'])
  })
  it('reports several failures in one error', async () => {
    const order: string[] = []
    await expect(
      closeAll([closer('a', order, new Error('1')), closer('b', order, new Error('2'))]),
    ).rejects.toMatchObject({
      errors: [new Error('2'), new Error('1')],
    })
  })
})

describe('createEmitter', () => {
  it('still calls the remaining listeners after a listener throws', () => {
    const errors: unknown[] = []
    const logger: Logger = { ...silentLogger, error: (fields) => void errors.push(fields['error']) }
    const emitter = createEmitter<{ tick: number }>(logger)
    const seen: string[] = []
    const listener = (value: number): void => void seen.push(`x${value}`)
    const off = emitter.on('tick', listener)
    emitter.on('tick', () => {
      throw new Error('listener')
    })
    emitter.on('tick', listener)
    emitter.emit('tick', 1)
    off()
    off()
    emitter.emit('tick', 2)
    expect(seen).toEqual(['x1', 'x1', 'x2'])
    expect(errors).toHaveLength(2)
    expect(emitter.count()).toBe(2)
    emitter.clear()
    expect(emitter.count()).toBe(0)
  })
})

describe('codecs of entries and snapshots', () => {
  const entry: Entry = {
    index: 2 ** 40,
    epoch: 7,
    kind: 'membership',
    payload: Uint8Array.of(1, 2, 3),
  }
  it('round-trip entries of every kind, and refuse an unknown kind', () => {
    for (const kind of ['command', 'noop', 'membership'] as const) {
      expect(decode(entryCodec, encode(entryCodec, { ...entry, kind }))).toEqual({ ...entry, kind })
    }
    expect(() => entryKindOf(3)).toThrow(expect.objectContaining({ code: 'MALFORMED' }))
  })
  it('refuse trailing bytes after the value', () => {
    const bytes = Uint8Array.of(...encode(entryCodec, entry), 0)
    expect(() => decode(entryCodec, bytes)).toThrow(expect.objectContaining({ code: 'MALFORMED' }))
  })
  it('round-trip the metadata of a snapshot', () => {
    const meta = {
      id: snapshotId(9, 2, 300, 0xffffffff),
      index: 9,
      epoch: 2,
      sizeBytes: 300,
      checksum: 0xffffffff,
      membership: membershipOf({ voters: ['a'] }),
    }
    expect(isId(meta.id)).toBe(true)
    expect(decode(snapshotMetaCodec, encode(snapshotMetaCodec, meta))).toEqual(meta)
  })
})

describe('noEffects', () => {
  it('is frozen, so that no caller can modify it', () => {
    expect(Object.isFrozen(noEffects)).toBe(true)
    expect(() => (noEffects.send as unknown[]).push(1)).toThrow(TypeError)
  })
})

describe('systemClock', () => {
  it('runs deferred callbacks and timers in time order, except for cancelled timers', async () => {
    vi.useFakeTimers({
      toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'performance', 'Date'],
    })
    try {
      const clock = systemClock()
      const ran: string[] = []
      clock.setTimer(50, () => ran.push('timer'))
      clock.setTimer(-5, () => ran.push('at once'))
      clock.setTimer(10, () => ran.push('cancelled')).cancel()
      clock.defer(() => ran.push('deferred'))
      expect(ran).toEqual([])
      const before = clock.now()
      await vi.advanceTimersByTimeAsync(50)
      expect(ran).toEqual(['deferred', 'at once', 'timer'])
      expect(clock.now() - before).toBe(50)
      expect(clock.wallNow()).toBe(Date.now())
    } finally {
      vi.useRealTimers()
    }
  })

  it('keeps using the real timers if fake timers are installed later', async () => {
    const clock = systemClock()
    vi.useFakeTimers()
    try {
      const before = clock.now()
      await new Promise<void>((resolve) => void clock.setTimer(5, resolve))
      await new Promise<void>((resolve) => clock.defer(resolve))
      expect(clock.now()).toBeGreaterThan(before)
    } finally {
      vi.useRealTimers()
    }
  })

  it('supports delays beyond the 25-day limit of setTimeout', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    try {
      const ran: string[] = []
      const { setTimer } = systemClock()
      const month = 30 * 24 * 3_600_000
      setTimer(month, () => ran.push('a month'))
      setTimer(2 ** 31 - 1, () => ran.push('25 days'))
      const never = setTimer(Number.POSITIVE_INFINITY, () => ran.push('never'))
      await vi.advanceTimersByTimeAsync(2 ** 31 - 2)
      expect(ran).toEqual([])
      await vi.advanceTimersByTimeAsync(month - 2 ** 31 + 1)
      expect(ran).toEqual(['25 days'])
      await vi.advanceTimersByTimeAsync(1)
      expect(ran).toEqual(['25 days', 'a month'])
      await vi.advanceTimersByTimeAsync(3 * month)
      expect(ran).toHaveLength(2)
      never.cancel()
      expect(vi.getTimerCount()).toBe(0)
    } finally {
      vi.useRealTimers()
    }
  })
})

it.each<[boolean, ErrorCode[]]>([
  [true, ['EPOCH_MISMATCH', 'NO_QUORUM', 'NOT_LEADER', 'PROPOSAL_DROPPED']],
  [true, ['SNAPSHOT_UNAVAILABLE', 'UNAVAILABLE']],
  [false, ['ABORTED', 'CLOSED', 'CLUSTER_MISMATCH', 'COMPACTED', 'CONFLICT', 'CROSS_SHARD']],
  [false, ['INVALID_ARGUMENT', 'INVALID_MEMBERSHIP', 'INVALID_OPTIONS', 'LIMIT_EXCEEDED']],
  [false, ['MALFORMED', 'NO_SPACE', 'NOT_SUPPORTED', 'OUTCOME_UNKNOWN', 'PORT_IN_USE']],
  [false, ['SESSION_EXPIRED', 'STATE_MACHINE_FAILED', 'STORAGE_ALGORITHM_MISMATCH']],
  [false, ['STORAGE_CORRUPT', 'STORAGE_FAILED', 'STORAGE_LOCKED', 'STORAGE_VERSION_MISMATCH']],
  [false, ['TIMEOUT', 'UNAUTHORIZED', 'WIRE_VERSION_MISMATCH']],
])('QuorateError.retryable defaults to %s for the codes %j', (retryable, codes) => {
  for (const code of codes) {
    expect(new QuorateError(code, '').retryable).toBe(retryable)
    expect(new QuorateError(code, '', { retryable: !retryable }).retryable).toBe(!retryable)
  }
})

it('a plain Error with the fields of a QuorateError is not recognised as a QuorateError', () => {
  const error = new QuorateError('CLOSED', 'closed')
  expect([error.details, 'cause' in error]).toEqual([{}, false])
  expect(isQuorateError(Object.assign(new Error('closed'), error))).toBe(false)
})

it('compareIds orders ids by their bytes', () => {
  const sorted = ['-', '10', '9', 'B', '_', 'a']
  expect(sorted.toReversed().sort(compareIds)).toEqual(sorted)
  expect(compareIds('a', 'a')).toBe(0)
  expect(() => checkId('x'.repeat(9_999), 'an id')).toThrow(/got "x{80}"$/)
})

it('resolveLimits returns the documented defaults as a frozen object', () => {
  const [KiB, MiB] = [2 ** 10, 2 ** 20]
  expect(resolveLimits()).toEqual({
    commandBytesMax: MiB,
    batchCommandsMax: 1_024,
    messageBytesMax: 256 * KiB,
    inflightMessagesMax: 256,
    inflightBytesMax: 8 * MiB,
    uncommittedBytesMax: 64 * MiB,
    applyBytesMax: 16 * MiB,
    logWindowBytesMax: 8 * MiB,
    pendingCallsMax: 16_384,
    frameBytesMax: 16 * MiB,
    sendQueueBytesMax: 64 * MiB,
    snapshotChunkBytes: 256 * KiB,
    membersMax: 31,
  })
  expect([defaultLimits, resolveLimits()].map(Object.isFrozen)).toEqual([true, true])
})

const invalidOptions = expect.objectContaining({ code: 'INVALID_OPTIONS' }) as Error

it.each(['commandBytesMax', 'messageBytesMax'])(
  'resolveLimits refuses a frameBytesMax that is not at least 4,096 bytes larger than %s',
  (name) => {
    const limits = { commandBytesMax: 1, messageBytesMax: 1, [name]: 1_000 }
    expect(resolveLimits({ ...limits, frameBytesMax: 5_096 })).toMatchObject(limits)
    expect(() => resolveLimits({ ...limits, frameBytesMax: 5_095 })).toThrow(invalidOptions)
  },
)

it('an oversized commandBytesMax is lowered before it is checked against frameBytesMax', () => {
  const limits = resolveLimits({ commandBytesMax: 2 ** 30, frameBytesMax: 2 ** 26 })
  expect(limits.commandBytesMax).toBe(67_104_768)
})

it.each<[string, object]>([
  ['"toString" as the name of a limit', { toString: 1 }],
  ['a negative limit', { membersMax: -1 }],
  ['a limit that is a string', { membersMax: '3' }],
  ['a limit that is null', { membersMax: null }],
  ['an infinite limit', { membersMax: Number.POSITIVE_INFINITY }],
])('resolveLimits refuses %s', (_, limits) => {
  expect(() => resolveLimits(limits)).toThrow(invalidOptions)
})

it('closeAll closes resources sequentially and passes the abort signal to each resource', async () => {
  const { signal } = new AbortController()
  const steps: unknown[] = []
  const resource = {
    async close(options?: AbortOptions) {
      steps.push(options?.signal === signal)
      await Promise.resolve()
      steps.push('closed')
    },
  }
  const resources = Object.freeze([resource, resource])
  await closeAll(resources, { signal })
  expect(steps).toEqual([true, 'closed', true, 'closed'])
})

it('an emitter skips a listener that is removed while the event is being emitted', () => {
  const emitter = createEmitter<{ one: number; two: number }>(silentLogger)
  const seen: string[] = []
  emitter.on('one', () => void seen.push('first'))
  emitter.on('one', () => removed())
  const removed = emitter.on('one', () => void seen.push('removed'))
  emitter.on('one', () => void seen.push('last'))
  emitter.on('two', () => void seen.push('other'))
  expect(emitter.count()).toBe(5)
  emitter.emit('one', 1)
  expect(seen).toEqual(['first', 'last'])
})

it('a state machine counts as durable only if it declares on-demand snapshots', () => {
  const parts: object[] = [{}, { appliedIndex: 3, flush() {} }, { snapshots: 'on-demand' }]
  const durable = parts.map((part) => isDurableStateMachine(part as StateMachine))
  expect(durable).toEqual([false, false, true])
})

it('systemClock().now() does not change when the wall clock is set', () => {
  vi.useFakeTimers({ toFake: ['performance', 'Date'] })
  try {
    const clock = systemClock()
    const before = clock.now()
    vi.setSystemTime(5)
    expect([clock.now(), clock.wallNow()]).toEqual([before, 5])
  } finally {
    vi.useRealTimers()
  }
})

it('systemClock().defer falls back to a microtask only if setImmediate is missing', async () => {
  const ran: string[] = []
  const deferred = new Promise<void>((resolve) => systemClock().defer(resolve))
  vi.stubGlobal('setImmediate', undefined)
  const inBrowser = systemClock()
  vi.unstubAllGlobals()
  inBrowser.defer(() => ran.push('browser'))
  expect(ran).toEqual([])
  const done = deferred.then(() => ran.push('node'))
  for (let turn = 0; turn < 10; turn++) await Promise.resolve()
  expect(ran).toEqual(['browser'])
  await done
})
