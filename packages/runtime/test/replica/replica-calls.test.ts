// The calls of a replica: their deadlines, signals and limits, what each error says about the outcome, and the
// events and failures that a caller sees.
import { getEventListeners } from 'node:events'
import type { CallOptions, Input } from '@quorate/core'
import { createRandom, decodeUtf8, encodeUtf8, membershipOf, QuorateError } from '@quorate/core'
import { entry } from '@quorate/test-support/runtime/scripted-core'
import { never, watch, world, type Member } from '@quorate/test-support/runtime/world'
import { describe, expect, it } from 'vitest'
import { unwrapCommand, wrapCommand } from '../../src/lanes/envelope.ts'
import { proposeAnywhere } from '../../src/replica/forwarding.ts'

const x = encodeUtf8('x')
const UNKNOWN = 'OUTCOME_UNKNOWN'

interface Kind {
  readonly name: string
  readonly input: Input['type']
  /** The codes after its deadline, after an abort, and after a failure of the storage. */
  readonly ends: readonly [string, string, string]
  call(member: Member, options?: CallOptions): Promise<unknown>
}

const kinds: readonly Kind[] = [
  {
    name: 'propose',
    input: 'propose',
    ends: [UNKNOWN, UNKNOWN, UNKNOWN],
    call: ({ replica }, options) => replica.propose(x, options),
  },
  {
    name: 'propose with forward, at the leader',
    input: 'propose',
    ends: [UNKNOWN, UNKNOWN, UNKNOWN],
    call: ({ replica }, options) => replica.propose(x, { ...options, forward: true }),
  },
  {
    name: 'readBarrier',
    input: 'read',
    ends: ['TIMEOUT', 'ABORTED', 'STORAGE_FAILED'],
    call: ({ replica }, options) => replica.readBarrier('lease', options),
  },
  {
    name: 'query',
    input: 'read',
    ends: ['TIMEOUT', 'ABORTED', 'STORAGE_FAILED'],
    call: ({ replica }, options) => replica.query(x, options),
  },
  {
    name: 'changeMembership',
    input: 'changeMembership',
    ends: [UNKNOWN, UNKNOWN, UNKNOWN],
    call: ({ replica }, options) => replica.changeMembership({ voters: ['a'] }, options),
  },
  {
    name: 'transferLeadership',
    input: 'transferLeadership',
    ends: ['TIMEOUT', 'ABORTED', UNKNOWN],
    call: ({ replica }, options) => replica.transferLeadership(undefined, options),
  },
  {
    name: 'transferLeadership to a voter',
    input: 'transferLeadership',
    ends: ['TIMEOUT', 'ABORTED', UNKNOWN],
    call: ({ replica }, options) => replica.transferLeadership('b', options),
  },
  {
    name: 'refill',
    input: 'requestSnapshot',
    ends: ['TIMEOUT', 'ABORTED', UNKNOWN],
    call: ({ replica }, options) => replica.refill(options),
  },
]

describe.each(kinds)('$name', ({ input, ends: [late, aborted, failed], call }) => {
  it('ends at its deadline, by default after ten seconds, and leaves no listener', async () => {
    const a = await world().member('a')
    const { signal } = new AbortController()
    const calls = [watch(call(a, { timeoutMs: 200, signal })), watch(call(a))]
    const seen: string[][] = []
    for (const ms of [199, 1, 9_799, 1]) {
      await a.clock.advance(ms)
      seen.push(calls.map(({ state }) => state))
    }
    expect(seen).toEqual([
      ['pending', 'pending'],
      [late, 'pending'],
      [late, 'pending'],
      [late, late],
    ])
    expect([a.clock.timers, getEventListeners(signal, 'abort')]).toEqual([0, []])
  })

  it('ends with its signal, and does not reach the core with an aborted one', async () => {
    const a = await world().member('a')
    const early = watch(call(a, { signal: AbortSignal.abort() }))
    await a.clock.settle()
    expect([early.state, a.inputs(input)]).toEqual(['ABORTED', []])
    const stop = new AbortController()
    const later = watch(call(a, { signal: stop.signal }))
    await a.clock.settle()
    stop.abort('enough')
    await a.clock.settle()
    expect([later.state, later.error?.cause, a.clock.timers]).toEqual([aborted, 'enough', 0])
  })

  it('gets the refusal that names it, and no other', async () => {
    const a = await world().member('a')
    const calls = []
    for (let count = 0; count < 3; count++) {
      calls.push(watch(call(a)))
      await a.clock.settle()
    }
    const { id } = a.inputs(input)[1] as { id: number }
    a.emit({ rejected: [{ id, code: 'NO_QUORUM', reason: 'alone', leader: 'b' }] })
    await a.clock.settle()
    expect(calls.map(({ state }) => state)).toEqual(['pending', 'NO_QUORUM', 'pending'])
    expect(calls[1]?.error).toMatchObject({ message: 'alone', details: { leader: 'b' } })
  })

  it('ends when the replica fails, and is refused with that failure afterwards', async () => {
    const a = await world().member('a')
    const pending = watch(call(a))
    await a.clock.settle()
    a.storage.auto = false
    a.emit({ persist: a.batch() })
    a.storage.writes[0]?.reject(new Error('EIO'))
    await a.clock.settle()
    // Only the timer of the host's progress monitor remains.
    expect([pending.state, a.clock.timers]).toEqual([failed, 1])
    await expect(call(a)).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  })

  it('is refused after the close', async () => {
    const a = await world().member('a', { drainTimeoutMs: 0 })
    await a.replica[Symbol.asyncDispose]()
    await expect(call(a)).rejects.toMatchObject({ code: 'CLOSED' })
  })
})

describe('proposals', () => {
  it('are taken up to the size of a command and the pending bytes, both inclusive', async () => {
    const limits = { commandBytesMax: 100, uncommittedBytesMax: 150 }
    const { clock, replica } = await world().member('a', { limits })
    const calls = [101, 100, 51, 50, 1].map((size) => watch(replica.propose(new Uint8Array(size))))
    await clock.settle()
    expect(calls.map(({ error }) => error && [error.code, error.retryable])).toEqual([
      ['LIMIT_EXCEEDED', false],
      undefined,
      ['LIMIT_EXCEEDED', true],
      undefined,
      ['LIMIT_EXCEEDED', true],
    ])
  })

  it('above the pending bytes are taken alone, and give the bytes back when they time out', async () => {
    const { clock, replica } = await world().member('a', { limits: { uncommittedBytesMax: 10 } })
    for (let round = 0; round < 2; round++) {
      const call = watch(replica.propose(new Uint8Array(11), { timeoutMs: 50 }))
      await clock.advance(50)
      expect(call.state).toBe(UNKNOWN)
    }
  })

  it('keep their order and their bytes over several batches', async () => {
    const a = await world().member('a', { limits: { batchCommandsMax: 64 } })
    const buffer = new Uint8Array(3)
    const texts = Array.from({ length: 150 }, (_, at) => `${at + 100}`)
    const calls = texts.map((text) => {
      buffer.set(encodeUtf8(text))
      return a.replica.propose(buffer)
    })
    await a.clock.settle()
    const batches = a.inputs('propose').map(({ commands }) => commands)
    expect(batches.map(({ length }) => length)).toEqual([64, 64, 22])
    a.commit('other')
    a.commitPayloads(batches.flat())
    const results = (await Promise.all(calls)).map(decodeUtf8)
    expect(results).toEqual(texts.map((text, at) => `${text}@${at + 2}`))
    expect(a.clock.timers).toBe(0)
  })

  it('stay pending through a change of members, and name the leader that ends them', async () => {
    const a = await world().member('a')
    const call = watch(a.replica.propose(x))
    await a.clock.settle()
    a.become({ membership: membershipOf({ voters: ['a', 'b', 'c'] }, 2) })
    await a.clock.settle()
    expect(call.state).toBe('pending')
    a.become({ role: 'learner', leader: 'c' })
    await a.clock.settle()
    expect(call.error).toMatchObject({ code: UNKNOWN, details: { leader: 'c' } })
  })

  it('have the header that released hosts have written to their logs', () => {
    const payload = wrapCommand({ high: 0x04030201, low: 0x08070605 }, 300, x)
    expect([...payload]).toEqual([1, 1, 2, 3, 4, 5, 6, 7, 8, 0xac, 2, ...x])
  })

  it('with a batchSize have a newer header, and count as that many for limits and snapshots', async () => {
    const a = await world().member(
      'a',
      { limits: { pendingCallsMax: 300 } },
      { snapshots: { everyEntries: 300 } },
    )
    const options = [{ batchSize: 0 }, { batchSize: 2, forward: true }, { batchSize: 300 }, {}]
    const calls = options.map((each) => watch(a.replica.propose(x, each)))
    await a.clock.settle()
    const payloads = a.inputs('propose')[0]?.commands ?? []
    a.commitPayloads(payloads)
    await a.clock.advance(100)
    expect(calls.map(({ state }) => state)).toEqual([
      'INVALID_ARGUMENT',
      'INVALID_ARGUMENT',
      'done',
      'LIMIT_EXCEEDED',
    ])
    expect([payloads[0]?.[0], a.machine.list, a.inputs('snapshotTaken').length]).toEqual([
      2,
      ['x'],
      1,
    ])
  })

  it('that the core does not have yet are certainly not applied when the replica stops', async () => {
    const a = await world().member('a')
    const waiting = watch(a.replica.propose(x))
    a.commit('throw')
    await a.clock.settle()
    expect([waiting.state, a.inputs('propose')]).toEqual(['STATE_MACHINE_FAILED', []])
  })

  it.each(['replica', 'host'])('get no result of an earlier %s with the same seed', async (of) => {
    const { clock, start } = world()
    const options = () => ({ random: createRandom(1), drainTimeoutMs: 0 })
    let a = await start('a', options())
    const earlier = await a.open()
    watch(earlier.replica.propose(encodeUtf8('old')))
    await clock.advance(1)
    await (of === 'host' ? a.host : earlier.replica).close()
    if (of === 'host') a = await start('a', options())
    const later = await a.open()
    const call = watch(later.replica.propose(encodeUtf8('new')))
    await clock.settle()
    later.commitPayloads(earlier.inputs('propose')[0]?.commands ?? [])
    await clock.settle()
    expect([later.machine.list, call.state]).toEqual([['old'], 'pending'])
  })

  it('are recognised by all bits of their origin, with any sequence number', () => {
    const origin = { high: 0xf1e2d3c4, low: 0x85a6b7c8 }
    for (const sequence of [1, 127, 128, 16_383, 16_384, 2 ** 32 + 5, Number.MAX_SAFE_INTEGER]) {
      const payload = wrapCommand(origin, sequence, x)
      expect(unwrapCommand(origin, payload)).toEqual({ sequence, command: x })
      for (let at = 1; at <= 8; at++) {
        const other = payload.map((byte, index) => (index === at ? byte ^ 1 : byte))
        expect(unwrapCommand(origin, other)).toEqual({ sequence: -1, command: x })
      }
    }
  })

  it('are forwarded with the time that is left of their deadline', async () => {
    const { clock, member } = world()
    const members = { voters: ['a', 'b', 'c'] }
    const [a, b, c] = [
      await member('a', {}, { members }),
      await member('b', {}, { members }),
      await member('c', {}, { members }),
    ]
    b.become({ role: 'follower', leader: 'a' })
    const call = watch(b.replica.propose(x, { forward: true, timeoutMs: 1_000 }))
    await clock.advance(600)
    const id = a.inputs('propose')[0]?.id ?? 0
    a.emit({ rejected: [{ id, code: 'NOT_LEADER', reason: 'c leads', leader: 'c' }] })
    await clock.advance(399)
    expect([call.state, c.metrics.value('quorate_proposals_pending')]).toEqual(['pending', 1])
    await clock.advance(1)
    expect([call.state, c.metrics.value('quorate_proposals_pending')]).toEqual([UNKNOWN, 0])
  })

  it.each([
    ['UNAVAILABLE', 'PROPOSAL_DROPPED'],
    ['MALFORMED', UNKNOWN],
    ['INVALID_ARGUMENT', 'INVALID_ARGUMENT'],
  ] as const)('that a host answers with %s are %s for their caller', async (code, expected) => {
    let asked = 0
    const forwarder = {
      id: 'b',
      group: 'g',
      clock: { now: () => 0 },
      leader: () => 'a',
      isMember: () => true,
      reachable: () => true,
      here: never,
      ask: () => Promise.reject(new QuorateError(code, `attempt ${++asked}`)),
      doubt() {},
    }
    await expect(proposeAnywhere(forwarder, x, {})).rejects.toMatchObject({ code: expected })
    expect(asked).toBe(1)
  })

  it('come back to their own replica where that has become the leader', async () => {
    const { clock, member } = world()
    const [a, b] = [await member('a'), await member('b')]
    b.become({ role: 'follower', leader: 'a' })
    a.core.on('propose', ({ id }: { id: number }) => ({
      rejected: [{ id, code: 'NOT_LEADER', reason: 'b leads', leader: 'b' }],
    }))
    const result = b.replica.propose(x, { forward: true })
    await clock.settle()
    b.commitPayloads(b.inputs('propose')[0]?.commands ?? [])
    expect(decodeUtf8(await result)).toBe('x@1')
  })
})

describe('reads', () => {
  it('ask a quorum by default, and the state machine only once the index is applied', async () => {
    const a = await world().member('a')
    const answer = a.replica.query(x)
    await a.clock.settle()
    const [read] = a.inputs('read')
    expect(read?.mode).toBe('quorum')
    a.commit('1')
    a.emit({ reads: [{ id: read?.id ?? 0, index: 2 }] })
    await a.clock.settle()
    a.commit('2')
    expect(decodeUtf8(await answer)).toBe('1,2')
  })

  it('do not join a round that began before them', async () => {
    const a = await world().member('a')
    const first = watch(a.replica.readBarrier('quorum'))
    await a.clock.settle()
    const second = watch(a.replica.readBarrier('quorum'))
    await a.clock.settle()
    a.commit('1', '2')
    a.emit({ reads: [{ id: a.inputs('read')[0]?.id ?? 0, index: 1 }] })
    await a.clock.settle()
    expect([first.value, second.state]).toEqual([2, 'pending'])
  })

  it('that are local need no core, and do not count what is still being applied', async () => {
    const a = await world().member('a')
    a.commit('1')
    a.machine.apply = never
    a.commit('2')
    expect([await a.replica.readBarrier('local'), a.inputs('read')]).toEqual([1, []])
  })

  it('are counted and limited while they wait', async () => {
    const { clock, replica, metrics } = await world().member('a', {
      limits: { pendingCallsMax: 2 },
    })
    for (let round = 0; round < 2; round++) {
      const reads = [1, 2, 3].map(() => watch(replica.readBarrier('quorum', { timeoutMs: 10 })))
      expect(metrics.value('quorate_reads_pending')).toBe(2)
      await clock.advance(10)
      expect(reads.map(({ state }) => state)).toEqual(['TIMEOUT', 'TIMEOUT', 'LIMIT_EXCEEDED'])
      expect([reads[2]?.error?.retryable, metrics.value('quorate_reads_pending')]).toEqual([
        true,
        0,
      ])
    }
  })
})

describe('a change of membership', () => {
  it('takes its expected version to the core, and no invalid target', async () => {
    const { replica, inputs } = await world().member('a')
    await expect(replica.changeMembership({ voters: [] })).rejects.toMatchObject({
      code: 'INVALID_MEMBERSHIP',
    })
    watch(replica.changeMembership({ voters: ['b'] }, { expectedVersion: 0 }))
    expect(inputs('changeMembership')).toMatchObject([
      { target: { voters: ['b'] }, expectedVersion: 0 },
    ])
  })
})

describe('events', () => {
  it('report each change of role, leader, epoch and members once', async () => {
    const a = await world().member('a')
    const seen: unknown[] = []
    const stop = a.replica.on('leadership', (event) => seen.push(Object.values(event)))
    a.replica.on('membership', (membership) => seen.push(membership))
    const membership = membershipOf({ voters: ['a', 'b', 'c'] }, 7)
    a.become({ epoch: 2 })
    a.become({ role: 'follower', leader: undefined })
    a.become({ role: 'candidate' })
    a.become({ leader: 'b' })
    a.become({ membership })
    a.become({ commitIndex: 5 })
    stop()
    a.become({ epoch: 3 })
    expect(seen).toEqual([
      ['leader', 'a', 2],
      ['follower', undefined, 2],
      ['candidate', undefined, 2],
      ['candidate', 'b', 2],
      membership,
    ])
    expect(a.metrics.value('quorate_leader_changes_total')).toBe(1)
    expect(a.metrics.value('quorate_replicas_leading')).toBe(0)
  })

  it('report a membership that replaces another of the same version', async () => {
    const a = await world().member('a')
    const seen: unknown[] = []
    a.replica.on('membership', ({ learners }) => seen.push(...learners))
    for (const learner of ['x', 'y', 'y']) {
      a.become({ membership: membershipOf({ voters: ['a', 'b'], learners: [learner] }, 2) })
    }
    expect(seen).toEqual(['x', 'y'])
  })

  it('of connections reach a core for its current members, or for all hosts while it has none', async () => {
    const a = await world().member('a')
    const tell = async (peer: string, state: 'reachable' | 'unreachable') => {
      a.core.inputs.length = 0
      a.wires.tell('a', peer, state)
      await a.clock.settle()
      return a.core.inputs
    }
    expect(await tell('b', 'reachable')).toEqual([{ type: 'peerReachable', peer: 'b' }])
    expect(await tell('b', 'unreachable')).toEqual([{ type: 'peerUnreachable', peer: 'b' }])
    expect(await tell('c', 'reachable')).toEqual([])
    const membership = membershipOf({ voters: ['a'], learners: ['c'] }, 2)
    a.become({ membership })
    expect(await tell('c', 'reachable')).toEqual([{ type: 'peerReachable', peer: 'c' }])
    const { consensusFactory } = a.replica
    const joining = { ...a.core, inputs: [] as Input[] }
    await a.host.createReplica({
      group: 'joining',
      stateMachine: a.machine,
      consensus: {
        ...consensusFactory,
        create: () => ({
          ...joining,
          step: (input: Input, now) => (
            joining.inputs.push(input),
            a.core.step(input as never, now)
          ),
          status: () => ({
            ...a.core.state,
            membership: { ...membership, voters: [], learners: [] },
          }),
        }),
      },
    })
    expect(joining.inputs).toEqual([{ type: 'tick' }, { type: 'peerReachable', peer: 'c' }])
  })
})

describe('a replica stops', () => {
  const thrown = new Error('a bug')
  const corrupt = new QuorateError('STORAGE_CORRUPT', 'a bad checksum')
  const pastEnd = new QuorateError('INVALID_ARGUMENT', 'the log ends before')
  const readBack = (a: Member, error: Error): void => {
    a.replica.log.read = () => Promise.reject(error)
    a.emit({ readEntries: [{ id: 1, first: 1, last: 1, bytesMax: 1 }] })
  }
  const causes: [string, string, (a: Member) => void][] = [
    [
      'its core throws',
      'STATE_MACHINE_FAILED',
      (a) => {
        a.core.on('peerReachable', () => {
          throw thrown
        })
        a.replica.peer('b', 'reachable')
      },
    ],
    [
      'its state machine rejects',
      'STATE_MACHINE_FAILED',
      (a) => {
        a.machine.apply = () => Promise.reject(thrown)
        a.commit('1')
      },
    ],
    [
      'its state machine reports damage',
      'STORAGE_CORRUPT',
      (a) => {
        a.machine.apply = () => Promise.reject(corrupt)
        a.commit('1')
      },
    ],
    ...[1, 3].map((count): (typeof causes)[number] => [
      `two commands have ${count} results`,
      'STATE_MACHINE_FAILED',
      (a) => {
        a.machine.apply = () => Array.from({ length: count }, () => x)
        a.commit('1', '2')
      },
    ]),
    [
      'a newer version wrote an entry',
      'STATE_MACHINE_FAILED',
      (a) => a.commitPayloads([new Uint8Array(12).fill(3)]),
    ],
    [
      'committed entries have a gap',
      'STATE_MACHINE_FAILED',
      (a) => a.emit({ apply: [entry(2, x, 'noop')] }),
    ],
    ['entries that it reads back are damaged', 'STORAGE_CORRUPT', (a) => readBack(a, corrupt)],
    ['its core reads past the end of the log', 'INVALID_ARGUMENT', (a) => readBack(a, pastEnd)],
    ['entries cannot be read back', 'STORAGE_FAILED', (a) => readBack(a, thrown)],
    ['a write fails with a code', 'STORAGE_CORRUPT', (a) => a.storage.writes[0]?.reject(corrupt)],
  ]

  it.each(causes)('where %s: %s', async (_cause, code, fail) => {
    const a = await world().member('a')
    const failures: string[] = []
    a.replica.on('failed', (error) => failures.push(error.code))
    a.storage.auto = false
    a.core.wakeAt = a.clock.now() + 100
    a.emit({ persist: a.batch(), sendAfterPersist: [{ to: 'b', message: 'ack' }] })
    fail(a)
    await a.clock.settle()
    a.core.inputs.length = 0
    a.storage.writes[0]?.resolve()
    a.commit('later')
    await a.clock.advance(200)
    expect(failures).toEqual([code])
    expect([a.core.inputs, a.wires.sent, a.machine.list]).toEqual([[], [], []])
    await a.replica.close()
    const gauges = ['quorate_replicas', 'quorate_replicas_leading']
    expect(gauges.map((name) => a.metrics.value(name))).toEqual([0, 0])
  })

  it('but not where a truncation has overtaken a read', async () => {
    const a = await world().member('a')
    readBack(a, pastEnd)
    a.emit({ persist: { ...a.batch(), truncateFrom: 1 } })
    await a.clock.settle()
    expect(a.core.inputs).toContainEqual({ type: 'entriesRead', id: 1, entries: undefined })
  })
})

describe('an asynchronous state machine', () => {
  it('gets one batch at a time, only commands, and finishes before the log is closed', async () => {
    const a = await world().member('a', { drainTimeoutMs: 0 })
    const seen: unknown[] = []
    const ends: (() => void)[] = []
    a.machine.apply = (commands) => {
      seen.push(commands.map(({ index }) => index))
      return new Promise((resolve) => void ends.push(() => resolve(commands.map(() => x))))
    }
    a.replica.log.close = async () => void seen.push('closed')
    const payload = wrapCommand({ high: 1, low: 2 }, 1, x)
    a.emit({ apply: [entry(1, x, 'noop'), entry(2, payload), entry(3, x, 'membership')] })
    for (const index of [4, 5]) a.emit({ apply: [entry(index, payload)] })
    await a.clock.advance(250)
    expect([seen, a.inputs('applied')]).toEqual([[[2]], []])
    ends[0]?.()
    await a.clock.settle()
    expect(a.inputs('applied')).toEqual([{ type: 'applied', index: 3 }])
    expect(a.metrics.values('quorate_commit_to_apply_seconds')).toEqual([0.25])
    const closed = watch(a.replica.close())
    await a.clock.settle()
    expect([seen, closed.state]).toEqual([[[2], [4]], 'pending'])
    ends[1]?.()
    await a.clock.settle()
    expect([seen, closed.state]).toEqual([[[2], [4], 'closed'], 'done'])
  })
})
