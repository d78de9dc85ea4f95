// Consumer groups: sharing of partitions, members that stall or fail, and offsets.
import { all, text } from '@quorate/test-support/log/records'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { BatchContext, BatchHandler, ResetGroupOptions } from '../src/index.ts'
import { simulated } from './support/sim-log.ts'

const one = { hosts: ['a'] }
const leaseMs = 1_000
const into =
  (seen: string[]): BatchHandler =>
  (records) =>
    void seen.push(...records.map(({ value }) => text(value)))

describe('a consumer group', () => {
  it('shares partitions, and repeats nothing when members join and leave', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t', { partitions: 4 })
      const sent = Array.from({ length: 120 }, (_, at) => `${at}`)
      await log.append(
        't',
        sent.map((value) => ({ key: value, value })),
      )
      const seen: string[] = []
      const slow: BatchHandler = (records, context) =>
        pass(200).then(() => into(seen)(records, context))
      const first = log.consume('t', 'g', slow, { leaseMs, batch: 1 })
      await pass(1_000)
      expect(first.partitions).toEqual([0, 1, 2, 3])
      const second = log.consume('t', 'g', slow, { leaseMs, batch: 1 })
      await pass(1_500)
      expect([first.partitions, second.partitions].map(String).toSorted()).toEqual(['0,2', '1,3'])
      await first.close()
      await pass(400)
      expect(second.partitions).toEqual([0, 1, 2, 3])
      await pass(7_000)
      expect(seen.toSorted()).toEqual(sent.toSorted())
      expect((await log.lag('t', 'g')).map(({ behind }) => behind)).toEqual([0, 0, 0, 0])
    }))

  it('moves only the share of a joining member', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t', { partitions: 12 })
      await log.offsets('t')
      const join = () => log.consume('t', 'g', () => {}, { leaseMs })
      const members = [join(), join(), join()]
      await pass(3_000)
      const before = members.map(({ partitions }) => partitions)
      const joined = join()
      await pass(1_000)
      expect(joined.partitions).toHaveLength(3)
      expect(members.map(({ partitions }) => partitions)).toEqual(
        before.map((own) => own.filter((at) => !joined.partitions.includes(at))),
      )
    }))

  it('retries a batch with backoff, reports each failure, and skips on request', () =>
    simulated(one, async ({ log, cluster }) => {
      await log.createTopic('t')
      await log.append(
        't',
        ['flaky', 'poison', 'fatal'].map((value) => ({ value })),
      )
      const failures: string[] = []
      const times: number[] = []
      const handler = (): void => {
        if (times.push(cluster.nowMs) !== 2) throw new Error('busy')
      }
      const { done } = log.consume('t', 'g', handler, {
        batch: 1,
        retries: 2,
        onError({ records: [record], attempt, willRetry }) {
          failures.push(`${text(record?.value)} ${attempt}`)
          return record?.offset === 1 && !willRetry ? 'skip' : undefined
        },
      })
      await expect(done).rejects.toThrow('busy')
      expect(failures.join()).toBe('flaky 1,poison 1,poison 2,poison 3,fatal 1,fatal 2,fatal 3')
      expect(times[4]! - times[2]!).toBeCloseTo(600, -2)
      expect(await log.lag('t', 'g')).toMatchObject([{ committed: 2 }])
    }))

  it('closes during unlimited retries without a commit, and warns of a failure that nothing awaits', () =>
    simulated(one, async ({ log, pass }) => {
      const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
      onTestFinished(() => warn.mockRestore())
      await log.createTopic('t')
      await log.append('t', [{ value: 'x' }])
      const handler = vi.fn<BatchHandler>().mockRejectedValue(new Error('busy'))
      const patient = log.consume('t', 'g', handler, { retries: Infinity })
      log.consume('t', 'unobserved', handler)
      await pass(5_000)
      await patient.close()
      await patient.done
      expect(await log.lag('t', 'g')).toMatchObject([{ committed: 0 }])
      expect(warn.mock.calls).toMatchObject([
        [expect.stringContaining('"unobserved"'), { detail: expect.stringContaining('busy') }],
      ])
    }))

  it('is reset to an offset, a time or an end, also while a handler runs', () =>
    simulated({}, async ({ log, pass, until }) => {
      await log.createTopic('t', { partitions: 2 })
      for (const value of 'abc')
        await pass(50).then(() => log.append('t', [{ value }], { partition: 0 }))
      const offsets = async (options: ResetGroupOptions) =>
        (await log.resetGroup('t', 'g', options)).map(({ offset }) => offset)
      const { timeMs } = (await all(log.read('t', 0)))[1]!
      expect(await offsets({ to: 'next' })).toEqual([3, 0])
      expect(await offsets({ to: { timeMs } })).toEqual([1, 0])
      expect(await offsets({ to: 2, partition: 0 })).toEqual([2])
      for (const options of [{}, { to: 0 }, { to: 4, partition: 0 }, { to: 'first', partition: 2 }])
        await expect(offsets(options as never)).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
      const seen: string[] = []
      log.consume('t', 'g', async (records, context) => {
        if (seen.length === 0) await offsets({ to: 'first' })
        await into(seen)(records, context)
      })
      await until(() => seen.length > 1)
      expect(seen.join('')).toBe('cabc')
    }))

  it('aborts a member that is cut off before another one takes over with a greater fence', () =>
    simulated(one, async ({ log, connect, cluster, pass }) => {
      await log.createTopic('t')
      await log.append('t', [{ value: 'x' }])
      const calls: (BatchContext & { isAlone: boolean })[] = []
      const handler: BatchHandler = (_, context) => {
        calls.push({ ...context, isAlone: calls.every(({ signal }) => signal.aborted) })
        return pass(calls.length === 1 ? 6_000 : 60_000)
      }
      ;(await connect('stalled')).log.consume('t', 'g', handler, { leaseMs })
      await pass(500)
      log.consume('t', 'g', handler, { leaseMs })
      await pass(2_000)
      expect(calls).toHaveLength(1)
      cluster.setClientCut('stalled', 'a', true)
      await pass(2_000)
      cluster.setClientCut('stalled', 'a', false)
      await pass(10_000)
      expect(calls.map(({ isAlone }) => isAlone)).toEqual([true, true])
      expect(calls[1]?.fence).toBeGreaterThan(calls[0]?.fence as number)
      expect(await log.lag('t', 'g')).toEqual([{ partition: 0, committed: 0, behind: 1 }])
    }))

  it('delivers a batch again whose handler threw, hung or was abandoned', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t')
      await log.append('t', [{ value: 'x' }])
      await expect(
        log.consume('t', 'g', () => Promise.reject(new Error('bad'))).done,
      ).rejects.toThrow('bad')
      await expect(
        log.consume('t', 'g', () => pass(1e9), { handlerTimeoutMs: 500 }).done,
      ).rejects.toMatchObject({ code: 'TIMEOUT' })
      const abandoned = log.consume('t', 'g', () => pass(1e9), { leaseMs })
      await pass(500)
      await abandoned.close({ signal: AbortSignal.abort() })
      const seen: string[] = []
      const last = log.consume('t', 'g', into(seen), { leaseMs })
      await pass(2_000)
      expect(seen).toEqual(['x'])
      await log.deleteTopic('t')
      await expect(last.done).rejects.toMatchObject({ details: { missing: 'topic' } })
    }))

  it('starts at the end if asked, learns what retention deleted, and can be deleted', () =>
    simulated(one, async ({ log, pass }) => {
      await log.createTopic('t', { retention: { ms: 2_000 } })
      const seen: number[][] = []
      const visit = async (): Promise<void> => {
        const consumer = log.consume(
          't',
          'g',
          (records, { skipped }) =>
            void seen.push([skipped, ...records.map(({ offset }) => offset)]),
          { from: 'next' },
        )
        await pass(200)
        await consumer.close()
      }
      await log.append('t', [{ value: 'before' }])
      await visit()
      await log.append('t', [{ value: 'lost' }, { value: 'lost' }])
      await pass(3_000)
      await log.append('t', [{ value: 'kept' }])
      await visit()
      expect(seen).toEqual([[2, 3]])
      await log.deleteGroup('t', 'g')
      expect(await log.lag('t', 'g')).toEqual([{ partition: 0, committed: undefined, behind: 1 }])
    }))
})
