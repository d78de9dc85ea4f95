// The effects of a step: each is returned once, also where it is the only one.
import { expect, test } from 'vitest'
import type { Effects, Entry, WriteBatch } from '@quorate/core'
import { membershipOf, noEffects } from '@quorate/core'
import type { Outbox } from '../src/algorithm/index.ts'
import { outbox } from '../src/algorithm/index.ts'

const membership = membershipOf({ voters: ['a'] })
const snapshot = { id: 's', index: 1, epoch: 1, sizeBytes: 0, checksum: 0, membership }
const entry: Entry = { index: 1, epoch: 1, kind: 'noop', payload: new Uint8Array(0) }
const request = { id: 1, first: 1, last: 2, bytesMax: 3 }
const fetch = { snapshot, from: ['b'] }

test.each<[keyof Effects, (out: Outbox<string>) => unknown, unknown]>([
  ['send', (out) => out.send('b', 'm'), [{ to: 'b', message: 'm' }]],
  ['sendAfterPersist', (out) => out.sendAfterPersist('b', 'm'), [{ to: 'b', message: 'm' }]],
  ['apply', (out) => out.apply([entry]), [entry]],
  ['reads', (out) => out.read(1, 2), [{ id: 1, index: 2 }]],
  ['completed', (out) => out.complete(1, membership), [{ id: 1, membership }]],
  [
    'rejected',
    (out) => out.reject(1, 'CONFLICT', 'why', 'b'),
    [{ id: 1, code: 'CONFLICT', reason: 'why', leader: 'b' }],
  ],
  ['readEntries', (out) => out.readEntries(request), [request]],
  ['install', (out) => (out.install = snapshot), snapshot],
  ['fetchSnapshot', (out) => (out.fetchSnapshot = fetch), fetch],
  ['takeSnapshot', (out) => (out.takeSnapshot = true), true],
])('an outbox returns a queued "%s" effect exactly once', (name, cause, value) => {
  const out = outbox<string>()
  const none = { ...noEffects, takeSnapshot: false }
  cause(out)
  const effects = out.take(undefined, false)
  expect(out.take(undefined, false)).toBe(noEffects)
  expect(out.take(undefined, true)).toEqual({ ...none, statusChanged: true })
  cause(out)
  expect(effects).toEqual({ ...none, [name]: value })
})

test.each<[string, Partial<WriteBatch>, (out: Outbox<string>) => unknown]>([
  ['a change of the hard state', {}, (out) => (out.hardStateChanged = true)],
  ['a log truncation', { truncateFrom: 2 }, (out) => (out.truncateFrom = 2)],
  ['a log compaction', { compactTo: 2 }, (out) => (out.compactTo = 2)],
  ['a snapshot', { snapshot }, (out) => (out.snapshot = snapshot)],
  [
    'appended entries',
    { append: [entry, entry] },
    (out) => [entry, entry].forEach((each) => out.append([each])),
  ],
])('an outbox puts %s into exactly one write batch', (_, fields, cause) => {
  const out = outbox<string>()
  const hardState = Uint8Array.of(1)
  cause(out)
  expect(out.mustPersist).toBe(true)
  const { persist } = out.take(out.batch(7, hardState), false)
  expect(persist).toEqual({ seq: 7, hardState, append: [], ...fields })
  expect([out.mustPersist, out.batch(8, undefined)]).toEqual([false, { seq: 8, append: [] }])
})
