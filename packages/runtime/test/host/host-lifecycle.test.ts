// A host from its start to its close: what it passes to its parts, how it keeps replicas and serves calls, and
// to which member it leaves leadership.
import type { Replica, Tracer, TransportContext } from '@quorate/core'
import { ByteWriter, encodeUtf8, membershipOf, noTracer, QuorateError } from '@quorate/core'
import type { HostOptions } from '@quorate/runtime'
import { jsonCodec, prometheusMetrics, typedStateMachine } from '@quorate/runtime'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { scriptedConsensus } from '@quorate/test-support/runtime/scripted-core'
import { scriptedStorage } from '@quorate/test-support/runtime/scripted-storage'
import { never, watch, world, type Member } from '@quorate/test-support/runtime/world'
import { describe, expect, it, vi } from 'vitest'
import { FRAME_VERSION, writeCall, writeMessage } from '../../src/rpc/frame.ts'
import { createMeters } from '../../src/metrics/metrics.ts'
import { watchSuspensions } from '../../src/time/suspensions.ts'
import { createTicker } from '../../src/time/ticker.ts'

const x = encodeUtf8('x')

describe('a start', () => {
  it.each([
    [undefined, 'quorate'],
    ['east', 'east'],
  ])('passes cluster %s, limits and observers to its parts', async (given, cluster) => {
    const { wires, start } = world()
    const storage = scriptedStorage()
    const transport = wires.transport('a')
    const opened = vi.spyOn(storage, 'open')
    const started = vi.spyOn(transport, 'start')
    const load = vi.fn<() => Promise<typeof storage.recovered>>(async () => storage.recovered)
    const group = storage.group.bind(storage)
    const grouped = vi.spyOn(storage, 'group')
    grouped.mockImplementation((id, algorithm) => ({ ...group(id, algorithm), load }))
    const tracer: Tracer = { ...noTracer }
    const limits = { logWindowBytesMax: 1_234 }
    const a = await start('a', { cluster: given, transport, limits, tracer }, storage)
    const { core } = await a.open()
    for (const context of [opened.mock.calls[0]?.[0], started.mock.calls[0]?.[0]]) {
      const { metrics, logger } = context as TransportContext
      expect(context).toMatchObject({ cluster, host: 'a' })
      expect([metrics === a.metrics, logger === a.host.logger]).toEqual([true, true])
    }
    expect(started.mock.calls[0]?.[0]).toMatchObject({ limits, wireVersion: FRAME_VERSION })
    expect(grouped).toHaveBeenCalledWith('g', { name: 'scripted', format: 1 })
    expect(load).toHaveBeenCalledWith({ tailBytesMax: 1_234 })
    expect(core.init).toMatchObject({ id: 'a', group: 'g', limits, now: 1_000 })
    expect(core.init.tracer).toBe(tracer)
  })

  it.each<[Partial<HostOptions>, string]>([
    [{ id: 'a/b' }, 'INVALID_ARGUMENT'],
    [{ cluster: '' }, 'INVALID_ARGUMENT'],
    [{ drainTimeoutMs: -1 }, 'INVALID_OPTIONS'],
    [{ drainTimeoutMs: Number.POSITIVE_INFINITY }, 'INVALID_OPTIONS'],
    [{ closeTimeoutMs: Number.NaN }, 'INVALID_OPTIONS'],
    [{ limits: { pendingCallsMax: 0 } }, 'INVALID_OPTIONS'],
  ])('with %o is refused: %s', async (options, code) => {
    await expect(world().start('a', options)).rejects.toMatchObject({ code })
  })

  it.each(['storage', 'transport'])(
    'whose %s fails closes both, and keeps the error',
    async (part) => {
      const { wires, start } = world()
      const storage = scriptedStorage()
      const transport = wires.transport('a')
      const seen: string[] = []
      const failure = new Error('no start')
      const begin = (name: string) => async () => {
        seen.push(name)
        if (name === part) throw failure
      }
      Object.assign(storage, { open: begin('storage'), close: begin('storage closed') })
      transport.start = begin('transport')
      transport.close = () => (seen.push('transport closed'), Promise.reject(new Error('no close')))
      await expect(start('a', { transport }, storage)).rejects.toBe(failure)
      const begun = part === 'storage' ? ['storage'] : ['storage', 'transport']
      expect(seen).toEqual([...begun, 'transport closed', 'storage closed'])
    },
  )
})

describe('the replicas of a host', () => {
  it('are one for each group, listed in order, and make room when they close', async () => {
    const { host, open, metrics } = await world().start('a', { drainTimeoutMs: 0 })
    const opening = open({ group: 'z' })
    await expect(open({ group: 'z' })).rejects.toMatchObject({ code: 'CONFLICT' })
    const { replica } = await opening
    await expect(open({ group: 'z' })).rejects.toMatchObject({ code: 'CONFLICT' })
    await expect(open({ group: 'a/b' })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    await open({ group: 'm' })
    expect(host.replicas().map(({ group }) => group)).toEqual(['m', 'z'])
    expect(metrics.value('quorate_replicas')).toBe(2)
    await replica.close()
    expect(host.replica('z')).toBeUndefined()
    expect((await open({ group: 'z' })).replica).toBe(host.replica('z'))
  })

  it('close their log where they cannot be opened, and can be opened later', async () => {
    const { storage, open } = await world().start('a')
    const close = vi.fn<() => Promise<void>>(async () => {})
    const log = storage.group('g', { name: 'scripted', format: 1 })
    const load = () => Promise.reject(new QuorateError('STORAGE_CORRUPT', 'damaged'))
    vi.spyOn(storage, 'group').mockReturnValueOnce({ ...log, load, close })
    await expect(open()).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    expect(close).toHaveBeenCalledOnce()
    expect((await open()).replica.status).toBe('open')
  })

  it('are closed before their data is dropped, and not opened or dropped meanwhile', async () => {
    const a = await world().member('a')
    const seen: string[] = []
    let finish: (() => void) | undefined
    a.storage.drop = (group) => {
      seen.push(`${group} ${a.replica.status}`)
      return new Promise((resolve) => (finish = resolve))
    }
    const dropped = watch(a.host.dropReplica('g'))
    await a.clock.settle()
    await expect(a.open()).rejects.toMatchObject({ code: 'CONFLICT' })
    await expect(a.host.dropReplica('g')).rejects.toMatchObject({ code: 'CONFLICT' })
    expect(dropped.state).toBe('pending')
    finish?.()
    await a.clock.settle()
    watch(a.host.dropReplica('unserved'))
    await a.clock.settle()
    expect([dropped.state, seen]).toEqual(['done', ['g closed', 'unserved closed']])
  })

  it('keep their members on a repaired storage that has their group', async () => {
    const groups = () => [{ id: 'g' }, { id: 'h' }] as never
    const storage = { ...scriptedStorage(), mayLackGroups: true, groups }
    const { host, open } = await world().start('a', {}, storage)
    expect([host.stored(), host.stores('h'), host.stores('i')]).toEqual([['g', 'h'], true, false])
    expect([
      host.mayLackGroups,
      (await open({ isNew: false })).core.init.bootstrap?.voters,
    ]).toEqual([true, ['a', 'b']])
    const learner = await open({
      group: 'i',
      isNew: false,
      members: { voters: ['a'], learners: ['b'] },
    })
    expect(learner.core.init.bootstrap).toBeUndefined()
  })

  it('of a new group have members on a host that rejoins', async () => {
    const { core } = await world().member('a', { rejoin: true }, { isNew: true })
    expect(core.init.bootstrap?.voters).toEqual(['a', 'b'])
  })
})

describe('peers', () => {
  it('are listed while they are connected, reported, and set at the transport', async () => {
    const { clock, start } = world()
    const { host, transport } = await start('a')
    const events: unknown[] = []
    host.on('peer', ({ peer, state }) => events.push([peer, state, host.reachable(peer)]))
    const b = await start('b')
    expect([host.reachablePeers(), host.reachable('a')]).toEqual([['b'], true])
    await b.host.close()
    await clock.settle()
    expect([host.reachablePeers(), ...events]).toEqual([
      [],
      ['b', 'reachable', true],
      ['b', 'unreachable', false],
    ])
    const setPeer = vi.spyOn(transport, 'setPeer')
    host.setPeer('c', 'there')
    host.setPeer('c', undefined)
    expect(setPeer.mock.calls).toEqual([
      ['c', 'there'],
      ['c', undefined],
    ])
  })

  it('cost only the records that cannot be read, and those are counted', async () => {
    const a = await world().member('a')
    const { codec } = scriptedConsensus()
    const longer = {
      ...codec,
      write(writer: ByteWriter, text: string) {
        writer.text(text)
        writer.uint8(0)
      },
    }
    for (const version of [FRAME_VERSION + 1, FRAME_VERSION]) {
      const writer = new ByteWriter()
      writer.uint8(version)
      writeMessage(writer, 'other', a.replica.tag, codec, 'stray')
      writeMessage(writer, 'g', a.replica.tag + 1, codec, 'stray')
      writeMessage(writer, 'g', a.replica.tag, longer, 'too long')
      writeMessage(writer, 'g', a.replica.tag, codec, 'good')
      a.wires.inject('b', 'a', writer.finish())
    }
    await a.clock.settle()
    expect(a.inputs('receive')).toEqual([{ type: 'receive', from: 'b', message: 'good' }])
    const names = ['frames_received', 'frames_malformed', 'messages_stray']
    expect(names.map((name) => a.metrics.value(`quorate_${name}_total`))).toEqual([2, 2, 2])
  })
})

describe('calls', () => {
  async function pair() {
    const { clock, wires, start } = world()
    const [a, b] = [await start('a'), await start('b')]
    const call = async (to: string, service: string, signal?: AbortSignal) => {
      const watched = watch(a.host.call(to, service, x, { signal }))
      await clock.settle()
      return watched
    }
    return { clock, wires, start, a, b, call }
  }

  it('are not sent with an aborted signal, and find no service that was ended', async () => {
    const { wires, a, b, call } = await pair()
    const stop = b.host.serve('echo', (request) => request)
    expect([(await call('b', 'echo', AbortSignal.abort())).state, wires.sent]).toEqual([
      'ABORTED',
      [],
    ])
    expect((await call('b', 'echo')).state).toBe('done')
    expect(wires.sent.map(({ lane }) => lane)).toEqual(['fast', 'fast'])
    stop()
    expect((await call('b', 'echo')).state).toBe('UNAVAILABLE')
    const counts = ['ok', 'unavailable'].map((of) => a.metrics.value('quorate_calls_total', of))
    expect(counts).toEqual([1, 1])
  })

  it.each([
    ['CONFLICT', true],
    ['UNAVAILABLE', false],
  ] as const)('keep whether %s is retryable, and 1,024 characters', async (code, retryable) => {
    const { b, call } = await pair()
    b.host.serve('fail', () => {
      throw new QuorateError(code, 'm'.repeat(2_000), { retryable })
    })
    const { error } = await call('b', 'fail')
    expect([error?.code, error?.retryable, error?.message.length]).toEqual([code, retryable, 1_024])
  })

  it('end with the connection to their host, also one that is replaced, and with no other', async () => {
    const { clock, wires, start, b, call } = await pair()
    for (const { host } of [b, await start('c')]) host.serve('slow', never)
    const calls = [await call('b', 'slow'), await call('c', 'slow')]
    wires.tell('a', 'b', 'reachable')
    await clock.settle()
    expect(calls.map(({ state }) => state)).toEqual(['OUTCOME_UNKNOWN', 'pending'])
  })

  it('have a signal that is aborted when the host of their handler closes', async () => {
    const { clock, a, b } = await pair()
    const signals: [string, AbortSignal][] = []
    b.host.serve('slow', (_request, { from, signal }) => (signals.push([from, signal]), never()))
    for (const { host } of [a, b]) {
      watch(host.call('b', 'slow', x))
      await clock.settle()
    }
    const states = () => signals.map(([from, { aborted }]) => `${from} ${aborted}`)
    expect(states()).toEqual(['a false', 'b false'])
    await b.host.close()
    expect(states()).toEqual(['a true', 'b true'])
  })

  it('of all peers together are limited, and those that fail make room', async () => {
    const { clock, wires, start } = world()
    const { host } = await start('a', { limits: { pendingCallsMax: 4 } })
    const failures: (() => void)[] = []
    host.serve('slow', () => new Promise((_, reject) => void failures.push(() => reject(x))))
    let id = 0
    for (let round = 0; round < 2; round++) {
      for (const from of ['b', 'b', 'c', 'c', 'd']) {
        const writer = new ByteWriter()
        writer.uint8(FRAME_VERSION)
        writeCall(writer, ++id, 'slow', x)
        wires.inject(from, 'a', writer.finish())
      }
      wires.sent.length = 0
      await clock.settle()
      expect(failures).toHaveLength(4)
      expect(wires.sent.map(({ to }) => to)).toEqual(['d'])
      expect(Buffer.from(wires.sent[0]?.frame ?? []).toString()).toContain('LIMIT_EXCEEDED')
      for (const fail of failures.splice(0)) fail()
      await clock.settle()
    }
  })
})

describe('a close', () => {
  it('ends replicas, transport and storage in this order, once, with its signal', async () => {
    const a = await world().member('a')
    const { signal } = new AbortController()
    const seen: unknown[] = []
    a.replica.log.close = async () => void seen.push(`log ${a.host.status}`)
    a.transport.close = async (how) => void seen.push(['transport', how?.signal === signal])
    a.storage.close = async (how) => void seen.push(['storage', how?.signal === signal])
    await Promise.all([a.host.close({ signal }), a.host[Symbol.asyncDispose]()])
    expect(seen).toEqual(['log closing', ['transport', true], ['storage', true]])
    for (const call of [
      () => a.host.call('a', 'any', x),
      () => a.host.dropReplica('g'),
      async () => a.host.setPeer('b', 'there'),
    ]) {
      await expect(call()).rejects.toMatchObject({ code: 'CLOSED' })
    }
  })

  it.each(['log', 'transport'])('goes on after a failure of the %s, and reports it', async (of) => {
    const a = await world().member('a')
    const failure = new Error('EIO')
    const part = of === 'log' ? a.replica.log : a.transport
    part.close = () => Promise.reject(failure)
    const closed = vi.spyOn(a.storage, 'close')
    await expect(a.host.close()).rejects.toBe(failure)
    expect([closed.mock.calls.length, a.host.status, a.replica.status]).toEqual([
      1,
      'closed',
      'closed',
    ])
  })

  it.each([
    ['host', undefined, 5_000],
    ['host', 300, 300],
    ['replica', undefined, 5_000],
    ['replica', 300, 300],
  ] as const)('of a %s with closeTimeoutMs %s waits %i ms', async (of, closeTimeoutMs, ms) => {
    const a = await world().member('a', { closeTimeoutMs })
    a.replica.log.close = never
    const closed = watch(a[of].close())
    await a.clock.advance(ms - 1)
    expect(closed.state).toBe('pending')
    await a.clock.advance(1)
    expect(closed.state).toBe('TIMEOUT')
  })

  it('gives the storage the whole timeout after a replica has used it up', async () => {
    const a = await world().member('a')
    a.replica.log.close = never
    a.storage.close = never
    const closed = watch(a.host.close())
    await a.clock.advance(9_999)
    expect(closed.state).toBe('pending')
    await a.clock.advance(1)
    expect(closed.state).toBe('AggregateError')
  })

  it.each(['host', 'replica'] as const)('of a %s skips the disk with its signal', async (of) => {
    const a = await world().member('a')
    a.replica.log.close = never
    const stop = new AbortController()
    const closed = watch(a[of].close({ signal: stop.signal }))
    await a.clock.settle()
    stop.abort()
    await a.clock.settle()
    expect([closed.state, a.clock.timers]).toEqual(['done', 0])
  })
})

describe('a drain', () => {
  const members = { voters: ['a', 'b', 'c', 'd'], learners: ['e'] }
  const fill = async (member: Member): Promise<void> => {
    member.storage.auto = false
    member.emit({ persist: member.batch() })
    member.storage.writes[0]?.reject(new QuorateError('NO_SPACE', 'full'))
    await member.clock.settle()
  }
  const targets = ({ inputs }: Pick<Member, 'inputs'>) =>
    inputs('transferLeadership').map(({ to }) => to)

  it.each<[string, string, (c: Member) => unknown]>([
    ['c', 'has most of the log', () => {}],
    ['d', 'is not connected', (c) => c.wires.tell('a', 'c', 'unreachable')],
    ['d', 'has a full disk', fill],
    ['d', 'has failed', (c) => c.commit('throw')],
    ['d', 'has no replica', (c) => c.replica.release()],
    ['d', 'drains', (c) => c.host.drain()],
    [
      'd',
      'knows itself as a learner',
      (c) => c.become({ membership: membershipOf({ voters: ['a'], learners: ['c'] }, 2) }),
    ],
  ])('chooses %s where c %s', async (expected, _why, prepare) => {
    const { clock, member } = world()
    const a = await member('a', {}, { members })
    const others = []
    for (const id of ['b', 'c', 'd', 'e']) others.push(await member(id, {}, { members }))
    for (const other of others) other.become({ role: 'follower', leader: 'a' })
    const peers = Object.entries({ b: 1, c: 8, d: 5, e: 9 })
    a.become({ peers: peers.map(([id, matchIndex]) => ({ id, matchIndex })) as never })
    await prepare(others[1] as Member)
    await clock.settle()
    watch(a.host.drain())
    await clock.settle()
    expect(targets(a)).toEqual([expected])
  })

  it.each([
    [undefined, 1_000],
    [300, 300],
  ])('with drainTimeoutMs %s transfers all groups, and resolves after %i ms', async (given, ms) => {
    const { clock, member } = world()
    const [a, b] = [await member('a', { drainTimeoutMs: given }), await member('b')]
    const second = await a.open({ group: 'h' })
    await b.open({ group: 'h' })
    const drained = watch(a.host.drain())
    await clock.advance(ms - 1)
    expect([drained.state, targets(a), targets(second)]).toEqual(['pending', ['b'], ['b']])
    await clock.advance(1)
    expect([drained.state, clock.timers]).toEqual(['done', 0])
  })

  it('with drainTimeoutMs 0 transfers nothing, and still refuses proposals', async () => {
    const { clock, wires, member } = world()
    const a = await member('a', { drainTimeoutMs: 0 })
    await member('b')
    await a.host.drain()
    const refused = watch(a.replica.propose(x))
    await clock.settle()
    expect([wires.sent, refused.state]).toEqual([[], 'PROPOSAL_DROPPED'])
    expect(a.metrics.value('quorate_proposals_total', 'proposal_dropped')).toBe(1)
  })

  it('leaves a follower that avoids leading and forwards proposals', async () => {
    const { clock, member } = world()
    const [a, b] = [await member('a'), await member('b')]
    const avoid = (b.core.avoidLeading = vi.fn<(avoid: boolean) => void>())
    b.become({ role: 'follower', leader: 'a' })
    await b.host.drain()
    b.emit({})
    const calls = [true, false].map((forward) => watch(b.replica.propose(x, { forward })))
    await clock.settle()
    expect([avoid.mock.calls, a.inputs('propose').length]).toEqual([[[true]], 1])
    expect(calls.map(({ state }) => state)).toEqual(['pending', 'pending'])
  })

  it('is not needed for a full disk: its leader transfers at once, and leads again with room', async () => {
    const { clock, member } = world()
    const a = await member('a')
    await member('b')
    const avoid = (a.core.avoidLeading = vi.fn<(avoid: boolean) => void>())
    watch(a.replica.propose(x))
    await clock.settle()
    await fill(a)
    watch(a.replica.propose(x))
    expect([targets(a), avoid.mock.calls]).toEqual([['b'], [[true]]])
    expect(a.metrics.value('quorate_proposals_total', 'no_space')).toBe(1)
    await clock.advance(999)
    expect([a.storage.writes.length, a.host.health().status]).toEqual([0, 'degraded'])
    await clock.advance(1)
    a.storage.writes[0]?.resolve()
    await clock.settle()
    expect([avoid.mock.calls, a.host.health().status]).toEqual([[[true], [false]], 'ok'])
  })
})

it('the question before a transfer counts towards its deadline, and ends with its signal', async () => {
  const { clock, wires, member } = world()
  const a = await member('a')
  await member('b')
  wires.lose = () => true
  const stop = new AbortController()
  const calls = [{ timeoutMs: 3_000 }, { timeoutMs: 200 }, { signal: stop.signal }].map((options) =>
    watch(a.replica.transferLeadership('b', options)),
  )
  stop.abort()
  await clock.advance(201)
  expect(calls.map(({ state }) => state)).toEqual(['pending', 'TIMEOUT', 'ABORTED'])
  await clock.advance(2_798)
  expect(calls[0]?.state).toBe('pending')
  await clock.advance(1)
  expect(calls[0]?.state).toBe('TIMEOUT')
})

describe('time', () => {
  it('of ticks is on a grid of 10 ms', async () => {
    const a = await world().member('a')
    a.core.wakeAt = a.clock.now() + 21
    a.core.on('tick', () => ((a.core.wakeAt = Number.POSITIVE_INFINITY), {}))
    a.emit({})
    await a.clock.advance(100)
    expect(a.core.now).toBe(1_030)
  })

  it('wakes many sleepers in their order, and records a late timer in seconds', async () => {
    const clock = settlingClock(0)
    let lateMs = 0
    const stalls: number[] = []
    const record = (value: number): void => void stalls.push(value)
    const ticker = createTicker({ ...clock, now: () => clock.now() + lateMs }, 10, { record })
    const woken: number[] = []
    for (let at = 0; at < 50; at++) {
      const sleeper = {
        wakeAt: 10 + ((at * 37) % 50) * 10,
        wake(now: number) {
          woken.push(now - sleeper.wakeAt)
          sleeper.wakeAt = Number.POSITIVE_INFINITY
        },
      }
      ticker.reschedule(sleeper)
    }
    await clock.advance(495)
    lateMs = 250
    await clock.advance(5)
    expect(woken).toEqual([...Array.from({ length: 49 }, () => 0), 250])
    expect(stalls.at(-1)).toBe(0.25)
  })

  it('of suspensions adds up in whole seconds, without drift and a clock that is set back', () => {
    let [now, wall] = [0, 0]
    const { totalMs } = watchSuspensions({
      ...settlingClock(),
      now: () => now,
      wallNow: () => wall,
    })
    const after = (monotonicMs: number, wallMs: number): number => {
      now += monotonicMs
      wall += wallMs
      return totalMs()
    }
    expect([after(0, 10), after(10_000, 10_020), after(0, -5_000)]).toEqual([0, 0, 0])
    expect([after(0, 11), after(0, 1_001), after(5, 5)]).toEqual([1_000, 3_000, 3_000])
  })
})

describe('series', () => {
  it('have the label host, sorted labels, default buckets, and at most 64 outcomes and one more', () => {
    const metrics = prometheusMetrics()
    const meters = createMeters(metrics, 'h')
    expect(metrics.text()).toContain('quorate_proposals_total{host="h",outcome="ok"} 0\n')
    for (let code = 0; code < 100; code++) meters.calls.add(`code_${code}`)
    const lines = metrics.text().split('\n')
    expect(
      lines.filter((line) => line.startsWith('quorate') && !line.includes('host="h"')),
    ).toEqual([])
    expect(lines.filter((line) => line.startsWith('quorate_calls_total'))).toHaveLength(65)
    expect(lines).toContain('quorate_calls_total{host="h",outcome="other"} 37')
    expect(lines).toContain('quorate_snapshot_bytes_total{direction="taken",host="h"} 0')
    const bounds = lines.flatMap((line) => /^quorate_loop.*le="(.*)"/.exec(line)?.[1] ?? [])
    expect([bounds.length, ...bounds.slice(0, 4), ...bounds.slice(-3)].join(' ')).toBe(
      '26 0.0001 0.00025 0.0005 0.001 5000 10000 +Inf',
    )
  })

  it('of a gauge have the last value, and escape a line break in a label', () => {
    const metrics = prometheusMetrics()
    for (const value of [5, 2]) metrics.gauge('size', 'a\\b', { of: 'x\ny' }).set(value)
    expect(metrics.text()).toBe('# HELP size a\\\\b\n# TYPE size gauge\nsize{of="x\\ny"} 2\n')
  })
})

it('a typed state machine passes on its index and the options of calls', async () => {
  const codec = jsonCodec<unknown>()
  const machine = typedStateMachine({
    command: codec,
    result: codec,
    query: codec,
    answer: codec,
    appliedIndex: 7,
    apply: () => undefined,
    ask: async (query) => [query],
    snapshot: () => [],
    restore: async () => {},
  })
  const seen: unknown[] = []
  const typed = machine.on({
    propose: async (payload, how) => (
      seen.push(how),
      (await machine.apply([{ index: 8, payload }]))[0]
    ),
    query: async (query, how) => (seen.push(how), machine.query(query)),
  } as Replica)
  const options = [{ forward: true }, { mode: 'lease' }] as const
  const results = [await typed.propose(1, options[0]), await typed.query(2, options[1])]
  expect([machine.appliedIndex, results, seen]).toEqual([7, [undefined, [2]], options])
  const writer = new ByteWriter()
  writer.bytes(encodeUtf8('{'))
  expect(() => machine.query(writer.finish())).toThrow(
    expect.objectContaining({ code: 'MALFORMED' }),
  )
})
