// A message holds as many entries as fit into `messageBytesMax`, which can exceed the argument limit of a
// JavaScript call.
import type { Entry, LogIndex } from '@quorate/core'
import { expect, test } from 'vitest'
import { accept, pulled } from '../edges/edge-bench.ts'
import { Recorded, answerOf, b1 } from '../support/recorded.ts'

const COUNT = 200_000
const payload = new Uint8Array(16)
const limits = { messageBytesMax: 4 * 2 ** 20 }

/** One message of short commands. */
function part(prev: LogIndex): Entry[] {
  return Array.from({ length: COUNT }, (_, at) => {
    return { index: prev + 1 + at, epoch: b1, kind: 'command', payload }
  })
}

test('the log of an acceptor can be synchronised by messages of 200,000 entries each', () => {
  const r = new Recorded({ limits })
  const end = { syncTo: 2 * COUNT, decided: 2 * COUNT }
  r.from('b', accept(b1, [0, 0], [], end))
  r.from('b', accept(b1, [0, 0], part(0), end))
  r.from('b', accept(b1, [COUNT, b1], part(COUNT), end))
  expect(r.status.commitIndex).toBe(2 * COUNT)
})

test('a replica buffers a message of 200,000 decided entries that arrives early', () => {
  const r = new Recorded({ limits })
  const decided = 3 * COUNT
  r.from('c', answerOf(0, { decided }))
  r.from('c', pulled(b1, 0, decided, part(0)))
  r.from('b', pulled(b1, 2 * COUNT, decided, part(2 * COUNT)))
  r.from('c', pulled(b1, COUNT, decided, part(COUNT)))
  expect(r.status.commitIndex).toBe(decided)
})
