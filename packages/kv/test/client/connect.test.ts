// A client against hosts that the test plays, on a clock that it moves: whom it dials and when, and what it reports.
import { getEventListeners } from 'node:events'
import { fingerprint } from '@quorate/cluster/internal'
import { QuorateError, encodeUtf8, silentLogger } from '@quorate/core'
import type { ClientDialer, ErrorCode, SendOutcome } from '@quorate/core'
import { hashRing, redisSlotHash } from '@quorate/ring'
import { outcomeOf, pass, settled } from '@quorate/test-support/time/outcome'
import { beforeEach, describe, expect, test } from 'vitest'
import { isBatch } from '../../src/machine/command-batch.ts'
import { decodeCommand } from '../../src/machine/command.ts'
import { encodeMap } from '../../src/routing/routes.ts'
import type { ClusterMap, MappedShard } from '../../src/routing/routes.ts'
import { ok, refusal, result } from '../support/asked-router.ts'
import { Log, put } from '../support/machine.ts'
import { Hosts, mapOf } from '../support/played-hosts.ts'
import type { Request } from '../support/played-hosts.ts'

const ABSENT = ok(Uint8Array.of(1, 0, 1, 1, 0))
const STATUS = ok(encodeUtf8('{"name":"kv","shards":[]}'))

let hosts: Hosts
beforeEach(() => {
  hosts = new Hosts()
})

describe('connecting', () => {
  test.each([undefined, 300])(
    'with timeoutMs %s ends then, and leaves nothing',
    async (timeoutMs) => {
      hosts.does['a'] = 'nothing'
      const outcome = outcomeOf(hosts.connect({ timeoutMs }))
      await pass(hosts.clock, (timeoutMs ?? 10_000) - 1, 1_000)
      expect(outcome.state).toBe('waits')
      await pass(hosts.clock, 1)
      expect([outcome.state, hosts.open.size, hosts.clock.pending]).toEqual(['UNAVAILABLE', 0, 0])
    },
  )

  test('with a signal that is aborted already is ABORTED, and dials no host', async () => {
    const connecting = hosts.connect({ signal: AbortSignal.abort('enough') })
    await expect(connecting).rejects.toMatchObject({ code: 'ABORTED', cause: 'enough' })
    expect(hosts.dials).toEqual([])
  })

  test('leaves only the heartbeat timer and no listener on its signal once a host has answered', async () => {
    const { signal } = new AbortController()
    const client = await hosts.connect({ signal })
    expect([hosts.clock.pending, getEventListeners(signal, 'abort')]).toEqual([1, []])
    const closing = client.close()
    expect([client.lifecycle, client.close() === closing]).toEqual(['closing', true])
  })

  test('needs one host that answers, and logs the others', async () => {
    hosts.does['x'] = new Error('no way')
    hosts.does['y'] = 'nothing'
    const lines: unknown[] = []
    const logger = { ...silentLogger, debug: (fields: unknown) => void lines.push(fields) }
    const client = await hosts.connect({ addresses: ['x', 'y', 'b', 'a', 'a'], logger })
    await settled()
    expect([client.hosts, hosts.dials.length]).toEqual([['a', 'b'], 4])
    expect(lines).toMatchObject([{ address: 'x' }])
    await client[Symbol.asyncDispose]()
    expect([client.hosts, hosts.open.size, hosts.clock.pending]).toEqual([[], 0, 0])
  })

  test.each<ErrorCode>([
    'CLUSTER_MISMATCH',
    'INVALID_OPTIONS',
    'NOT_SUPPORTED',
    'UNAUTHORIZED',
    'WIRE_VERSION_MISMATCH',
  ])('ends at once with %s', async (code) => {
    hosts.does['a'] = new QuorateError(code, 'no')
    const outcome = outcomeOf(hosts.connect())
    await settled()
    expect(outcome.state).toBe(code)
  })

  test.each([{ cluster: 'other' }, { fingerprint: 1 }])('uses no host with %j', async (other) => {
    hosts.does['b'] = other
    const lines: unknown[] = []
    const logger = { ...silentLogger, warn: (fields: unknown) => void lines.push(fields) }
    const client = await hosts.connect({ addresses: ['a', 'b'], logger })
    await settled()
    expect([client.hosts, [...hosts.open.keys()]]).toEqual([['a'], ['a']])
    expect(lines).toMatchObject([{ address: 'b' }])
  })

  test('closes a connection that is made after the client was closed', async () => {
    let arrive = (): void => {}
    const dial: ClientDialer['dial'] = async (address, ...rest) => {
      if (address === 'b') await new Promise<void>((resolve) => (arrive = resolve))
      return hosts.dial(address, ...rest)
    }
    const client = await hosts.connect({ addresses: ['a', 'b'], dialer: { dial } })
    const closing = client.close()
    arrive()
    await closing
    expect([hosts.dials.length, hosts.open.size, hosts.clock.pending]).toEqual([2, 0, 0])
  })

  test('gives a host five seconds for the handshake', async () => {
    hosts.does['a'] = 'nothing'
    const outcome = outcomeOf(hosts.connect())
    await pass(hosts.clock, 4_999)
    hosts.does['a'] = undefined
    expect(hosts.open.size).toBe(1)
    await pass(hosts.clock, 1)
    expect(hosts.open.size).toBe(0)
    await pass(hosts.clock, 50)
    expect(outcome.state).toBe('done')
  })

  test('finds the hash of Redis by itself, and takes the limits of the host', async () => {
    const ring = hashRing({ members: ['a'], shards: 4, hash: redisSlotHash })
    const shards = [0, 1, 2, 3].flatMap(() => hosts.map.shards)
    const map = { ...hosts.map, shards }
    hosts.does['a'] = { fingerprint: fingerprint(ring), map, commandBytesMax: 500 }
    const client = await hosts.connect()
    const keys = 'abcdefgh'.split('')
    expect(keys.map((key) => client.shardOf(key))).toEqual(keys.map((key) => ring.shardOf(key)))
    const write = outcomeOf(client.put('k', 'v'.repeat(500)))
    await settled()
    expect(write.error).toMatchObject({ code: 'LIMIT_EXCEEDED', details: { limit: 500 } })
  })
})

describe('a lost host', () => {
  test('is dialled after pauses that grow to two seconds, and are short again once it was back', async () => {
    const client = await hosts.connect()
    hosts.does['a'] = new Error('down')
    hosts.open.get('a')?.()
    await pass(hosts.clock, 12_000, 25)
    const times = hosts.dials.map(({ atMs }) => atMs)
    const pauses = times.slice(1).map((atMs, at) => atMs - (times[at] as number))
    expect(pauses.length).toBeGreaterThan(8)
    for (const [at, pauseMs] of pauses.entries()) {
      const fullMs = Math.min(2_000, 50 * 2 ** at)
      expect(Math.abs(pauseMs - 0.75 * fullMs)).toBeLessThanOrEqual(fullMs / 4 + 25)
    }
    hosts.does['a'] = undefined
    await pass(hosts.clock, 2_000)
    hosts.open.get('a')?.()
    expect(client.hosts).toEqual([])
    await pass(hosts.clock, 50)
    expect(client.hosts).toEqual(['a'])
  })

  test.each<[string, Partial<ClusterMap>]>([
    ['another address', { addresses: new Map([['b', 'new']]) }],
    ['no replica', { shards: [{ epoch: 2, leader: 'a', members: ['a'] }] }],
  ])('is no longer dialled at its old address once it has %s', async (_, change) => {
    hosts.map = mapOf('b')
    const client = await hosts.connect()
    hosts.does['b'] = new Error('gone')
    outcomeOf(client.get('k'))
    ;(await hosts.next()).reply({ ...ABSENT, mapVersion: 2 })
    const asking = await hosts.next(1_000)
    expect(hosts.dials.length).toBeGreaterThan(2)
    asking.reply(ok(encodeMap({ ...hosts.map, version: 2, ...change })))
    hosts.dials.length = 0
    await pass(hosts.clock, 7_000, 1_000)
    expect([hosts.dials, hosts.clock.pending]).toEqual([[], 1])
  })

  test('is dialled again if its connection ends in the turn of the welcome', async () => {
    const dial: ClientDialer['dial'] = async (address, ...rest) => {
      const connection = await hosts.dial(address, ...rest)
      if (hosts.dials.length !== 2) return connection
      const send = (frame: Uint8Array): SendOutcome => {
        const outcome = connection.send(frame)
        connection.close()
        return outcome
      }
      return { ...connection, send }
    }
    const client = await hosts.connect({ dialer: { dial } })
    hosts.open.get('a')?.()
    await pass(hosts.clock, 500, 10)
    expect([hosts.dials.length, [...hosts.open.keys()]]).toEqual([3, ['a']])
    const read = client.get('k')
    ;(await hosts.next()).reply(ABSENT)
    expect(await read).toBeUndefined()
  })

  test('that is silent and cannot be redialled gets its requests through another host', async () => {
    const states: boolean[] = []
    const client = await hosts.connect({ onConnectionChange: (state) => void states.push(state) })
    hosts.does['a'] = new Error('no route')
    await pass(hosts.clock, 12_000, 500)
    hosts.requests.length = 0
    outcomeOf(client.get('k'))
    expect(await hosts.next()).toMatchObject({ at: 'b', target: 'a' })
    expect(states).toEqual([true, false, true])
  })

  test('with the only replica of a shard is replaced by one that was never dialled', async () => {
    const on = (host: string, version: number): ClusterMap => ({
      ...mapOf(host, ['a', 'b'], version),
      shards: [{ epoch: version, leader: host, members: [host] }],
    })
    hosts.map = on('a', 1)
    const client = await hosts.connect()
    hosts.map = on('b', 2)
    hosts.does['a'] = new Error('gone')
    hosts.open.get('a')?.()
    const read = outcomeOf(client.get('k'))
    while (read.state === 'waits') {
      for (const { target, request, reply } of hosts.requests.splice(0)) {
        if (request.kind === 'map') reply(ok(encodeMap(hosts.map)))
        else reply(target === '' ? ABSENT : refusal('UNAVAILABLE'))
      }
      await pass(hosts.clock, 50)
    }
    expect([read.state, client.hosts]).toEqual(['done', ['b']])
  })

  test('that refuses the credentials ends calls with that, until it accepts them again', async () => {
    const client = await hosts.connect()
    hosts.does['a'] = hosts.does['b'] = new QuorateError('UNAUTHORIZED', 'no')
    hosts.open.get('a')?.()
    await pass(hosts.clock, 50)
    const refused = [outcomeOf(client.get('k')), outcomeOf(client.status())]
    await pass(hosts.clock, 0)
    expect(refused.map(({ state }) => state)).toEqual(['UNAUTHORIZED', 'UNAUTHORIZED'])
    hosts.does['a'] = hosts.does['b'] = undefined
    await pass(hosts.clock, 100)
    hosts.open.get('a')?.()
    const read = outcomeOf(client.get('k'))
    await pass(hosts.clock, 0)
    expect(read.state).toBe('waits')
  })

  test.each([
    ['before it was sent', 'NO_SPACE'],
    ['by a full queue', 'NO_SPACE'],
    ['after it was sent', 'OUTCOME_UNKNOWN'],
  ])('with a write that is lost %s makes a later refusal %s', async (when, code) => {
    const client = await hosts.connect({ addresses: ['a', 'b'] })
    const write = outcomeOf(client.put('k', 'v'))
    const opening = await hosts.next()
    opening.reply(result(100))
    if (when === 'by a full queue') hosts.outcome = 'dropped'
    if (when !== 'before it was sent') await pass(hosts.clock, 0)
    if (when !== 'by a full queue') hosts.open.get('a')?.()
    hosts.outcome = 'queued'
    hosts.requests.length = 0
    await pass(hosts.clock, 4)
    const commands = hosts.requests.filter(({ request }) => request.kind === 'command')
    for (const { reply } of commands) reply(refusal('NO_SPACE'))
    await settled()
    expect([commands.length, write.state]).toEqual([1, code])
  })
})

describe('requests', () => {
  test('go through another host until the leader is connected', async () => {
    hosts.map = mapOf('b')
    const client = await hosts.connect()
    for (const way of [
      { at: 'a', target: 'b' },
      { at: 'b', target: '' },
    ]) {
      const read = client.get('k')
      const request = await hosts.next()
      expect(request).toMatchObject(way)
      request.reply(ABSENT)
      expect(await read).toBeUndefined()
    }
  })

  test.each([
    [10_000, 3_000],
    [60_000, 16_000],
  ])(
    'with timeoutMs %i succeed on a line where each answer takes %i ms',
    async (timeoutMs, takesMs) => {
      const client = await hosts.connect()
      const read = outcomeOf(client.get('k', { timeoutMs }))
      while (read.state === 'waits') {
        for (const { request, reply } of hosts.requests.splice(0)) {
          if (request.kind === 'query') hosts.clock.setTimer(takesMs, () => reply(ABSENT))
        }
        await pass(hosts.clock, 250)
      }
      expect(read.state).toBe('done')
    },
  )

  test('end with a late answer while the next attempt waits at another host', async () => {
    const client = await hosts.connect({ addresses: ['a', 'b'] })
    const read = outcomeOf(client.get('k'))
    await pass(hosts.clock, 3_000)
    const queries = hosts.requests.splice(0).filter(({ request }) => request.kind === 'query')
    expect(new Set(queries.map(({ at }) => at)).size).toBe(2)
    queries[0]?.reply(ABSENT)
    await pass(hosts.clock, 10)
    expect(read.state).toBe('done')
  })

  test('are not repeated on a connection that still owes their answer', async () => {
    const client = await hosts.connect({ addresses: ['a', 'b'] })
    // Answers of the leader take six seconds each, one after the other.
    let freeAtMs = 0
    for (const key of ['first', 'second']) {
      const read = outcomeOf(client.get(key))
      while (read.state === 'waits') {
        for (const { at, request, reply } of hosts.requests.splice(0)) {
          if (request.kind !== 'query') continue
          if (at === 'b') reply(refusal('NOT_LEADER', { leader: 'a' }))
          else {
            freeAtMs = Math.max(freeAtMs, hosts.clock.time) + 6_000
            hosts.clock.setTimer(freeAtMs - hosts.clock.time, () => reply(ABSENT))
          }
        }
        await pass(hosts.clock, 250)
      }
      expect(read.state).toBe('done')
    }
  })

  test('are repeated after a refusal that arrives during a later attempt', async () => {
    hosts.map = { ...mapOf('a', ['a']), shards: [{ epoch: 1, leader: 'a', members: ['a'] }] }
    const client = await hosts.connect()
    const queries = async (afterMs: number): Promise<Request[]> => {
      await pass(hosts.clock, afterMs)
      return hosts.requests.splice(0).filter(({ request }) => request.kind === 'query')
    }
    const read = client.get('k')
    const sent = await queries(3_000)
    for (const { reply } of sent) reply(refusal('TIMEOUT'))
    const again = await queries(50)
    expect([sent.length, again.length]).toEqual([1, 1])
    again[0]?.reply(ABSENT)
    expect(await read).toBeUndefined()
  })

  test('are applied once if an older attempt is refused late by a full session', async () => {
    const log = new Log()
    log.run(log.open(), 1, [put('long', 'x'.repeat(900_000))])
    const client = await hosts.connect({ addresses: ['a', 'b'] })
    // Their answers fill the session until they arrive.
    for (let count = 0; count < 5; count++) {
      outcomeOf(
        client.transact({
          do: [{ type: 'get', key: 'long' }],
          else: [{ type: 'delete', key: 'long' }],
        }),
      )
    }
    const write = outcomeOf(client.increment('n'))
    const held: (() => void)[] = []
    let leader = 'a'
    let attempts = 0
    const handle = ({ at, request, reply }: Request): void => {
      if (request.kind !== 'command') return
      if (at !== leader) return reply(refusal('NOT_LEADER', { leader }))
      if (isBatch(request.payload)) return reply(refusal('MALFORMED'))
      const command = decodeCommand(request.payload)
      const answer = ok(log.raw(request.payload))
      if (command.type !== 'transaction' || attempts > 12) return reply(answer)
      if (command.seq < 6) return void held.push(() => reply(answer))
      if (++attempts === 12) {
        // This refusal is late. Meanwhile the session gets room, and b applies the next attempt.
        hosts.clock.setTimer(6_000, () => reply(answer))
        for (const send of held) send()
        leader = 'b'
      } else if (attempts === 1 || attempts === 13) {
        leader = 'a'
        reply(refusal('OUTCOME_UNKNOWN'))
      } else reply(answer)
    }
    while (write.state === 'waits') {
      for (const request of hosts.requests.splice(0)) handle(request)
      await pass(hosts.clock, 20)
    }
    expect([attempts, write]).toEqual([13, { state: 'done', value: 1 }])
  })

  test('that wait at a host in between are repeated once the leader is connected', async () => {
    hosts.map = { ...mapOf('b'), shards: [{ epoch: 1, leader: 'b', members: ['b'] }] }
    const client = await hosts.connect()
    outcomeOf(client.get('k'))
    await pass(hosts.clock, 0)
    await pass(hosts.clock, 3_000)
    const queries = hosts.requests.filter(({ request }) => request.kind === 'query')
    expect(queries.map(({ at }) => at)).toEqual(['a', 'b'])
  })

  test('use the open connection to a host that advertises another address, until it is lost', async () => {
    hosts.map = { ...hosts.map, addresses: new Map([...hosts.map.addresses, ['a', 'inner']]) }
    hosts.does['inner'] = { host: 'a' }
    const client = await hosts.connect({ addresses: ['b', 'a'] })
    await settled()
    const routeOfRead = async (): Promise<readonly string[]> => {
      const read = client.get('k')
      const request = await hosts.next()
      request.reply(ABSENT)
      await read
      return [request.at, request.target]
    }
    expect([await routeOfRead(), client.hosts]).toEqual([
      ['a', ''],
      ['a', 'b'],
    ])
    hosts.does['a'] = new Error('down')
    hosts.open.get('a')?.()
    expect(await routeOfRead()).toEqual(['b', 'a'])
    expect(await routeOfRead()).toEqual(['inner', ''])
  })

  test('for any replica go to one that is connected', async () => {
    const client = await hosts.connect({ addresses: ['b'] })
    outcomeOf(client.get('k', { consistency: 'local' }))
    expect(await hosts.next()).toMatchObject({ at: 'b', target: '' })
  })

  test('share a frame until it has 256 KiB, and are answered in any order', async () => {
    const client = await hosts.connect()
    hosts.frames = 0
    const reads = Array.from({ length: 100 }, () =>
      outcomeOf(client.get('k'.repeat(4_096), { consistency: 'local' })),
    )
    await pass(hosts.clock, 0)
    hosts.requests[70]?.reply(ABSENT)
    await settled()
    expect([hosts.frames, reads.findIndex(({ state }) => state === 'done')]).toEqual([2, 70])
  })

  test('for the map follow a missing address or a newer version, one at a time and after a pause', async () => {
    hosts.map = mapOf('a', ['a'])
    const client = await hosts.connect()
    const asking = await hosts.next()
    expect(asking.request.kind).toBe('map')
    const newer = async (): Promise<string[]> => {
      outcomeOf(client.get('k'))
      ;(await hosts.next()).reply({ ...ABSENT, mapVersion: 3 })
      await pass(hosts.clock, 0)
      return hosts.requests.splice(0).map(({ request }) => request.kind)
    }
    expect(await newer()).toEqual([])
    const shards = [{ epoch: 4, leader: 'a', members: ['a', 'b'] }]
    asking.reply(ok(encodeMap({ ...mapOf('a', ['a', 'b'], 2), shards })))
    expect(await newer()).toEqual([])
    hosts.clock.advance(50)
    expect(await newer()).toEqual(['map'])
    outcomeOf(client.get('k'))
    const read = await hosts.next()
    read.reply(refusal('NOT_LEADER', { leader: 'b' }))
    await settled()
    expect([read.request, client.hosts]).toMatchObject([{ epoch: 4 }, ['a', 'b']])
  })

  test('for the hosts of the map are repeated after five seconds, and the last answer serves if none comes', async () => {
    const client = await hosts.connect()
    const first = async (afterMs: number): Promise<Request> => {
      hosts.clock.advance(afterMs)
      outcomeOf(client.admin.placement({ timeoutMs: 40 }))
      return hosts.next()
    }
    const done = refusal('INVALID_ARGUMENT')
    hosts.does['b'] = new Error('down')
    ;(await first(0)).reply(ok(encodeUtf8('["b"]')))
    ;(await hosts.next()).reply(done)
    const remembered = await first(4_999)
    remembered.reply(done)
    const again = await first(1)
    again.reply(refusal('UNAVAILABLE', { retryable: true }))
    expect([remembered.target, again.target, (await hosts.next()).target]).toEqual(['b', '', 'b'])
  })
})

describe('a map that takes three seconds on the line', () => {
  const on = (host: string, range?: MappedShard['range']): MappedShard => {
    return { epoch: host === 'a' ? 1 : 2, leader: host, members: [host], range }
  }
  const low = on('a', { start: '', end: 'c' })

  test.each<[string, boolean, MappedShard[], MappedShard[]]>([
    ['a shard that has moved', false, [on('a')], [on('b')]],
    ['keys that were in transit', true, [low], [low, on('b', { start: 'c', end: undefined })]],
  ])('leads to %s, and is sent once', async (_, ranged, before, after) => {
    hosts.map = { ...hosts.map, ranged, shards: before }
    const client = await hosts.connect()
    const map = ok(encodeMap({ ...hosts.map, version: 2, shards: after }))
    const read = outcomeOf(client.get('k'))
    let maps = 0
    while (read.state === 'waits') {
      for (const { at, target, request, reply } of hosts.requests.splice(0)) {
        if (request.kind === 'map') hosts.clock.setTimer(3_000 * ++maps, () => reply(map))
        else reply({ ...((target || at) === 'b' ? ABSENT : refusal('NOT_LEADER')), mapVersion: 2 })
      }
      await pass(hosts.clock, 50)
    }
    expect([read.state, maps]).toEqual(['done', 1])
  })
})

describe('status', () => {
  test('asks the next host while the first is silent', async () => {
    const client = await hosts.connect({ addresses: ['a', 'b'] })
    await settled()
    const status = outcomeOf(client.status({ timeoutMs: 1_000 }))
    await hosts.next()
    ;(await hosts.next(510)).reply(STATUS)
    await settled()
    expect(status.state).toBe('done')
  })

  test.each([undefined, 300])('with timeoutMs %s ends then', async (timeoutMs) => {
    const client = await hosts.connect()
    const status = outcomeOf(client.status({ timeoutMs }))
    const { request } = await hosts.next((timeoutMs ?? 5_000) - 1)
    expect([request.timeoutMs, status.state]).toEqual([timeoutMs ?? 5_000, 'waits'])
    await pass(hosts.clock, 1)
    expect(status.error).toBeInstanceOf(QuorateError)
  })

  test('is asked of the next host where one fails', async () => {
    const client = await hosts.connect({ addresses: ['a', 'b'] })
    await settled()
    const status = client.status()
    ;(await hosts.next()).reply(refusal('CLOSED'))
    const second = await hosts.next()
    second.reply(STATUS)
    expect([second.at, await status]).toEqual(['b', { name: 'kv', shards: [] }])
  })

  test('is asked of a host that was never dialled if the only connected one is lost', async () => {
    const client = await hosts.connect()
    hosts.does['a'] = new Error('down')
    hosts.open.get('a')?.()
    const status = outcomeOf(client.status())
    await pass(hosts.clock, 100, 50)
    const request = await hosts.next()
    request.reply(STATUS)
    await settled()
    expect([request.at, status.state]).toEqual(['b', 'done'])
  })

  test('waits for a connection that is being made again', async () => {
    const client = await hosts.connect()
    hosts.open.get('a')?.()
    const status = outcomeOf(client.status())
    await pass(hosts.clock, 100, 50)
    ;(await hosts.next()).reply(STATUS)
    await settled()
    expect(status.state).toBe('done')
  })

  test.each(['{', 'null', '{"name":"kv"}', '{"shards":[]}'])('%s is MALFORMED', async (text) => {
    const status = (await hosts.connect()).status()
    ;(await hosts.next()).reply(ok(encodeUtf8(text)))
    await expect(status).rejects.toMatchObject({ code: 'MALFORMED' })
  })

  test('ends with its signal', async () => {
    const client = await hosts.connect()
    const stop = new AbortController()
    const signals = [AbortSignal.abort(), stop.signal]
    const outcomes = signals.map((signal) => outcomeOf(client.status({ signal })))
    await hosts.next()
    stop.abort()
    await settled()
    expect(outcomes.map(({ state }) => state)).toEqual(['ABORTED', 'ABORTED'])
  })
})
