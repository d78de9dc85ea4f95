// Topics, appends, reads, retention and compaction, through a remote client of simulated hosts.
import { all, text, values } from '@quorate/test-support/log/records'
import { describe, expect, it, vi } from 'vitest'
import type { CrashFs } from '@quorate/sim'
import type { ReadOptions } from '../src/index.ts'
import { Condition } from '../src/tasks.ts'
import { numbered, pack, unpackReply } from '../src/wire/message.ts'
import { POLL_MS } from '../src/wire/requests.ts'
import { simulated } from './support/sim-log.ts'

const one = { hosts: ['a'] }
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: Error & { code?: string }) => error.code ?? error.name,
  )

describe('a topic', () => {
  it('is created once, and deleted also on a host that was down', () =>
    simulated({}, async ({ log, cluster, pass, disks, hosts }) => {
      const topic = await log.createTopic('t', { partitions: 2 })
      expect(await log.createTopic('t', { partitions: 2 })).toEqual(topic)
      expect(await codeOf(log.createTopic('t'))).toBe('CONFLICT')
      expect(await log.topics()).toEqual([topic])
      await log.append('t', [{ value: 'old' }], { partition: 0 })
      cluster.crash('c')
      await log.deleteTopic('t')
      await expect(log.append('t', [{ value: '' }])).rejects.toMatchObject({
        details: { missing: 'topic' },
      })
      cluster.start('c')
      await pass(4_000)
      for (const id of hosts) {
        expect(cluster.stored(id)).toEqual(['log-topics'])
        expect(disks.get(id)?.readdir(`/records/${id}/log`)).toEqual(['identity'])
      }
      await log.createTopic('t')
      expect(await log.append('t', [{ value: 'new' }])).toEqual([{ partition: 0, offset: 0 }])
    }))

  it('keeps the order of concurrent calls, and the partition of a key', () =>
    simulated(one, async ({ log, cluster }) => {
      const { id } = await log.createTopic('t', { partitions: 4 })
      const sent = Array.from({ length: 200 }, (_, at) => `${at}`)
      const positions = await Promise.all(
        sent.map((value) => log.append('t', [{ key: 'hello', value }])),
      )
      // MurmurHash3 of "hello" is 0x248bfa47.
      expect(positions.flat()).toEqual(sent.map((_, offset) => ({ partition: 3, offset })))
      expect(await values(log.read('t', 3))).toEqual(sent)
      expect(cluster.committed(`log-${id}-3`)).toBeLessThan(10)
    }))

  it('ends the polls of idle readers together', () =>
    simulated(one, async ({ log, cluster, pass }) => {
      await log.createTopic('t')
      const reads: Promise<unknown>[] = []
      for (let at = 0; at < 20; at++) {
        reads.push(log.read('t', 0, { follow: true })[Symbol.asyncIterator]().next())
        await pass(100)
      }
      const endsMs: number[] = []
      const { wait } = Object.getOwnPropertyDescriptors(Condition.prototype)
      using spy = vi.spyOn(Condition.prototype, 'wait')
      spy.mockImplementation(async function (this: Condition, timers, delayMs, signal) {
        await wait.value?.call(this, timers, delayMs, signal)
        if (delayMs === POLL_MS) endsMs.push(cluster.nowMs)
      })
      await pass(3 * POLL_MS)
      expect(endsMs.length).toBeGreaterThan(30)
      expect(new Set(endsMs).size).toBeLessThanOrEqual(10)
      await log.append('t', [{ value: 'new' }])
      await Promise.all(reads)
    }))

  it('is read from an offset, from a time, and as it grows', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t', { segmentBytes: 100_000 })
      for (let at = 0; at < 40; at++) {
        await log.append('t', [{ value: `${at}`.padEnd(9_000) }, { key: '', value: null }])
        await pass(5)
      }
      const records = await all(log.read('t', 0))
      expect(records.map(({ offset }) => offset)).toEqual([...Array(80).keys()])
      expect([records[0]?.key, records[1]?.key, records[1]?.value]).toEqual([
        undefined,
        new Uint8Array(),
        null,
      ])
      for (const { offset, timeMs } of records.filter((_, at) => at % 13 === 0)) {
        expect((await all(log.read('t', 0, { from: offset })))[0]?.offset).toBe(offset)
        expect((await all(log.read('t', 0, { from: { timeMs } })))[0]?.offset).toBe(
          offset - (offset % 2),
        )
      }
      expect(await all(log.read('t', 0, { from: { timeMs: 9e12 } }))).toEqual([])
      const stop = new AbortController()
      const tail = log
        .read('t', 0, { from: 'next', follow: true, signal: stop.signal })
        [Symbol.asyncIterator]()
      const next = tail.next()
      await pass(30_000)
      await log.append('t', [{ value: 'late' }])
      expect((await next).value).toMatchObject({ offset: 80 })
      const ended = codeOf(tail.next())
      stop.abort()
      expect(await ended).toBe('ABORTED')
    }))

  it('adds nothing when another process repeats the append of a named producer', () =>
    simulated(one, async ({ log, connect }) => {
      await log.createTopic('t', { partitions: 3 })
      const records = [{ value: 'x' }, { key: 'a', value: 'y' }, { key: 'b', value: 'z' }]
      const producer = { id: 'import', sequence: 7 }
      const positions = await log.append('t', records, { producer })
      expect(await (await connect('other')).log.append('t', records, { producer })).toEqual(
        positions,
      )
      expect(await codeOf(log.append('t', [{ value: 'other' }], { producer }))).toBe('CONFLICT')
      expect(
        await codeOf(log.append('t', records, { producer: { ...producer, sequence: 6 } })),
      ).toBe('CONFLICT')
      expect((await log.offsets('t')).reduce((sum, { next }) => sum + next, 0)).toBe(3)
    }))

  it('refuses appends while the buffer is full', () =>
    simulated(one, async ({ log }) => {
      await log.createTopic('t')
      const append = (): Promise<string> =>
        codeOf(log.append('t', [{ value: new Uint8Array(999_996) }]))
      expect(await Promise.all([append(), append(), append()])).toEqual([
        'ok',
        'ok',
        'LIMIT_EXCEEDED',
      ])
      expect(await append()).toBe('ok')
      expect(await all(log.read('t', 0))).toHaveLength(3)
    }))

  it('deletes records by size and by age, and their files on every host', () =>
    simulated({}, async ({ log, pass, disks }) => {
      const { id } = await log.createTopic('t', {
        segmentBytes: 1_024,
        retention: { bytes: 3_000, ms: 5_000 },
      })
      const files = (): number[] =>
        [...disks].map(([host, fs]) => fs.readdir(`/records/${host}/log/${id}-0`).length - 1)
      for (let at = 0; at < 10; at++) await log.append('t', [{ value: 'x'.repeat(1_100) }])
      await pass(1_500)
      expect(await log.offsets('t')).toMatchObject([{ first: 7, next: 10 }])
      expect(files()).toEqual([3, 3, 3])
      await expect(all(log.read('t', 0, { from: 6 }))).rejects.toMatchObject({
        code: 'COMPACTED',
        details: { first: 7 },
      })
      await pass(5_000)
      expect(files()).toEqual([0, 0, 0])
      await log.append('t', [{ value: 'new' }])
      expect(await all(log.read('t', 0))).toMatchObject([{ offset: 10 }])
    }))

  it('is compacted to the last record of each key, and keeps tombstones for their time', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t', { compact: true, segmentBytes: 1_024, tombstoneMs: 5_000 })
      await log.append(
        't',
        ['a', 'b', 'c', 'a'].map((key) => ({ key, value: key })),
      )
      await log.append('t', [
        { key: 'c', value: null },
        { key: 'd', value: 'x'.repeat(1_024) },
      ])
      await log.append('t', [{ key: 'e', value: '' }])
      const kept = async (): Promise<string> =>
        (await all(log.read('t', 0))).map(({ offset, key }) => offset + text(key)).join()
      await pass(4_000)
      expect(await kept()).toBe('1b,3a,4c,5d,6e')
      await pass(2_500)
      expect(await kept()).toBe('1b,3a,5d,6e')
    }))

  it('fails a reader that has lost a tombstone, but not a new reader or a group', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t', { compact: true, segmentBytes: 1_024, tombstoneMs: 2_000 })
      // Each large record ends a page.
      const large = 'x'.repeat(300_000)
      await log.append('t', [{ key: 'a', value: large }])
      await log.append('t', [{ key: 'b', value: large }])
      const slow = log.read('t', 0, { follow: true })[Symbol.asyncIterator]()
      await slow.next()
      await log.resetGroup('t', 'g', { to: 1 })
      await log.append('t', [{ key: 'a', value: null }])
      for (const key of 'cde') await log.append('t', [{ key, value: large }])
      const offsets = async (options?: ReadOptions): Promise<readonly number[]> =>
        (await all(log.read('t', 0, options))).map(({ offset }) => offset)
      await pass(8_000)
      expect(await offsets({ from: 1 })).toEqual([1, 2, 3, 4, 5])
      await log.deleteGroup('t', 'g')
      await pass(8_000)
      const missed = { code: 'COMPACTED', details: { reason: 'missed-deletion' } }
      await expect(slow.next()).rejects.toMatchObject(missed)
      await expect(offsets({ from: 2 })).rejects.toMatchObject(missed)
      for (const options of [{}, { from: 0 }, { from: 1, allowMissedDeletions: true }])
        expect(await offsets(options)).toEqual([1, 3, 4, 5])
      expect(await offsets({ from: 3 })).toEqual([3, 4, 5])
    }))

  it('gives a read without follow a key that compaction has moved beyond its end', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t', { compact: true, segmentBytes: 1_024 })
      const append = (key: string) => log.append('t', [{ key, value: 'x'.repeat(300_000) }])
      for (const key of 'ab') await append(key)
      const keys: string[] = []
      for await (const { key } of log.read('t', 0)) {
        if (keys.push(text(key)) > 1) continue
        for (const later of 'bcde') await append(later)
        await pass(4_000)
      }
      expect(keys).toContain('b')
    }))

  it('continues after its disk was full, and reports a damaged segment', () =>
    simulated({ ...one, staysUp: true }, async ({ log, disks, pass }) => {
      const { id } = await log.createTopic('t')
      await log.append('t', [{ value: 'one' }])
      const fs = disks.get('a') as CrashFs
      fs.freeBytes = 0
      const appended = log.append('t', [{ value: 'two' }])
      await pass(2_000)
      fs.freeBytes = 1e9
      await appended
      expect(await values(log.read('t', 0))).toEqual(['one', 'two'])
      fs.open(`/records/a/log/${id}-0/1.segment`, 'r+').writev([Uint8Array.of(0)], 19)
      expect(await codeOf(all(log.read('t', 0)))).toBe('STORAGE_CORRUPT')
    }))

  it('refuses invalid calls', () =>
    simulated(one, async ({ log }) => {
      await log.createTopic('t', { compact: true })
      const record = { key: 'k', value: '' }
      const calls = {
        INVALID_ARGUMENT: [
          log.createTopic('../x'),
          log.append('t', [{ value: '' }]),
          log.append('t', [{ key: '\ud800', value: '' }]),
          all(log.read('t', 1)),
          all(log.read('t', 0, { from: 1 })),
          log.lag('t', 'a b'),
          log.offsets('none'),
        ],
        INVALID_OPTIONS: [
          log.createTopic('u', { replicas: 2 }),
          log.createTopic('u', { partitions: NaN }),
          log.createTopic('u', { retention: { days: 1 } as never }),
          log.append('t', [record], { partition: 1 }),
          all(log.read('t', 0, { from: 'last' as never })),
          log.topics({ timeoutMs: -1 }),
        ],
        LIMIT_EXCEEDED: [
          log.append('t', [{ key: 'k', value: 'x'.repeat(1e6) }]),
          log.append('t', Array(10_001).fill(record)),
        ],
        TypeError: [log.append('t', record as never), log.append('t', [{ value: 1 as never }])],
        ABORTED: [log.append('t', [record], { signal: AbortSignal.abort() })],
      }
      const expected = Object.entries(calls).flatMap(([code, list]) => list.map(() => code))
      expect(await Promise.all(Object.values(calls).flat().map(codeOf))).toEqual(expected)
      await log.close()
      expect(await codeOf(log.append('t', [record]))).toBe('CLOSED')
    }))

  it('stores nothing of malformed requests', () =>
    simulated(one, async ({ log, connect, pass }) => {
      const { id } = await log.createTopic('t')
      await log.offsets('t')
      const codes: Promise<string>[] = []
      const onFrame = (frame: Uint8Array): void =>
        void codes.push(codeOf(Promise.resolve(frame.subarray(1)).then(unpackReply)))
      const connection = await (await connect('raw')).dialer.dial('a', { onFrame, onClose() {} })
      const append = {
        op: 'append',
        topic: id,
        partition: 0,
        producer: 'p',
        named: false,
        sequence: 0,
        since: 0,
      }
      const malformed = [
        pack({ ...append, sequence: '0' }),
        ...[[], [2, 9], [4, 1], [8]].map((body) => pack(append, Uint8Array.from(body))),
      ]
      for (const request of [
        Uint8Array.of(2),
        pack({ op: 'trim' }),
        pack({ ...append, op: 'import' }),
        ...malformed,
      ]) {
        connection.send(numbered(1, request))
        await pass(50)
      }
      expect(await Promise.all(codes)).toEqual([
        'WIRE_VERSION_MISMATCH',
        'NOT_SUPPORTED',
        'UNAUTHORIZED',
        ...malformed.map(() => 'MALFORMED'),
      ])
      expect(await log.offsets('t')).toMatchObject([{ next: 0 }])
    }))
})
