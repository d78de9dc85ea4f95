// Consumer groups: sharing of partitions, members that stall or fail, and offsets.
import { describe, expect, it } from 'vitest'
import type { BatchContext, BatchHandler } from '../src/index.ts'
import { text } from './support/records.ts'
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
