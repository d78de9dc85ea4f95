// Pending reads: their confirmation by heartbeat rounds, their expiry and their forwarding.
import fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { createRandom } from '@quorate/core'
import type { Forwarding, LeaderRead } from '../src/internal.ts'
import {
  drawToken,
  forwardedWakeAt,
  forwardRead,
  pendingReads,
  tickForwarded,
} from '../src/internal.ts'

function read(id: number, index: number, deadline = 1_000): LeaderRead {
  return { from: 'a', id, index, round: -1, deadline }
}

const ids = (reads: readonly { id: number }[]): number[] => reads.map(({ id }) => id)

describe('reads that wait at a leader', () => {
  test('are confirmed by the first heartbeat round that began after their arrival', () => {
    const act = fc.oneof(
      fc.constant('read' as const),
      fc.constant('begin' as const),
      fc.constant('confirm' as const),
    )
    fc.assert(
      fc.property(fc.array(act, { maxLength: 60 }), fc.nat(3), (acts, lag) => {
        const reads = pendingReads()
        let model: { id: number; after: number }[] = []
        let round = 0
        acts.forEach((each, id) => {
          const upTo = Math.max(0, each === 'confirm' ? round - lag : 0)
          const due = model.filter(({ after }) => after < upTo)
          model = model.filter(({ after }) => after >= upTo)
          expect(ids(reads.confirmed(upTo))).toEqual(ids(due))
          if (each === 'read') {
            reads.led.push(read(id, 1))
            model.push({ id, after: round })
          }
          if (each === 'begin') reads.roundBegins(++round)
          expect(ids(reads.led)).toEqual(ids(model))
          expect(reads.wantRound).toBe(model.some(({ after }) => after === round))
          expect(reads.size).toBe(model.length)
        })
      }),
    )
  })

  test('trigger no heartbeat round until the leader knows the commit index', () => {
    const reads = pendingReads()
    reads.led.push(read(1, -1))
    expect(reads.wantRound).toBe(false)
    reads.roundBegins(1)
    expect(reads.confirmed(1)).toEqual([])
    for (const each of reads.led) each.index = 4
    expect(reads.wantRound).toBe(true)
    reads.roundBegins(2)
    expect(reads.wantRound).toBe(false)
    expect(reads.confirmed(1)).toEqual([])
    expect(ids(reads.confirmed(2))).toEqual([1])
  })

  test('expire at their own deadlines, regardless of their order', () => {
    const reads = pendingReads()
    reads.led.push(read(1, 1, 30), read(2, 1, 10), read(3, 1, 20))
    expect(reads.expired(9)).toEqual([])
    expect(ids(reads.expired(20))).toEqual([2, 3])
    expect(ids(reads.led)).toEqual([1])
  })
})

test('a clone of the pending reads changes independently of the original', () => {
  const reads = pendingReads()
  reads.led.push(read(1, 1))
  reads.forwarded.set(7, { id: 2, token: 7, lease: true, deadline: 10, sentAt: 0 })
  const copy = reads.clone()
  expect(copy).toEqual(reads)
  copy.roundBegins(1)
  for (const each of copy.forwarded.values()) each.sentAt = 5
  copy.led.push(read(3, 1))
  expect([reads.size, copy.size]).toEqual([2, 3])
  expect(reads.led[0]?.round).toBe(-1)
  expect(reads.forwarded.get(7)?.sentAt).toBe(0)
  copy.take(reads)
  expect(copy).toEqual(reads)
})

test('drawToken draws random 53-bit tokens until it finds an unused token', () => {
  const drawn: number[] = []
  const token = drawToken(createRandom(1), (each) => drawn.push(each) < 3)
  expect([new Set(drawn).size, drawn.at(-1)]).toEqual([3, token])
  expect(drawn.every((each) => Number.isSafeInteger(each) && each > 2 ** 40)).toBe(true)
})

test('a forwarded read is retried at its scheduled tick despite floating-point rounding of the time', () => {
  const sentAt = 212.3
  const r: Forwarding & { now: number } = {
    id: 'b',
    now: sentAt,
    leader: 'a',
    options: { heartbeatIntervalMs: 100 },
    reads: pendingReads(),
    out: { reject: () => undefined },
    retryReadsAt: Number.POSITIVE_INFINITY,
    markShared: () => undefined,
  }
  const ask = vi.fn<() => void>()
  forwardRead(r, { id: 1, token: 1, lease: false, deadline: 10_000, sentAt }, ask)
  r.now = forwardedWakeAt(r)
  expect(r.now - sentAt).toBeLessThan(300)
  tickForwarded(r, ask)
  expect(ask).toHaveBeenCalledTimes(2)
  expect(forwardedWakeAt(r)).toBeGreaterThan(r.now)
})
