// A replica that fetches decided entries over a link so slow that one message takes longer than the retry delay.
import type { NodeId } from '@quorate/core'
import { defined } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { PaxosMessage } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import { accept, entriesOf, promise, pulled } from '../edges/edge-bench.ts'
import type { Group } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'
import { Recorded, answerOf, b1, five, follower } from '../support/recorded.ts'

const ENTRIES = 12
// What 1 Mbit/s is to a message of the default size.
const ENTRY_MS = 2_000

/** A group that `a` leads, with one entry in each message. All members have stored that most are decided. */
function filled(): Group {
  const group: Group = new CoreCluster({
    consensus: paxos(),
    members: { voters: ['a', 'b', 'c'] },
    limits: { messageBytesMax: 1 },
  })
  group.campaign('a')
  live(group, 200)
  for (let n = 1; n <= ENTRIES; n++) {
    if (n === ENTRIES) live(group, 1_000)
    group.propose('a', Uint8Array.of(n))
    group.stabilize()
  }
  return group
}

/** Lets time pass, while the messages to one replica arrive one after the other. */
function liveBehindLine(group: Group, slow: NodeId, ms: number, entryMs: number = ENTRY_MS): void {
  const arrivals = new Map<number, number>()
  let busyUntil = 0
  group.watch = (event) => {
    if (event.type !== 'send' || event.message.to !== slow) return
    const { id, message } = event.message
    const count = 'entries' in message ? message.entries.length : 0
    busyUntil = Math.max(busyUntil, group.now) + count * entryMs
    arrivals.set(id, busyUntil)
  }
  for (let passed = 0; passed < ms; passed += 50) {
    group.advance(50)
    for (;;) {
      for (const id of group.ids) group.persist(id)
      const flight = group.messages.find(({ id }) => (arrivals.get(id) ?? 0) <= group.now)
      if (flight === undefined) break
      group.deliver(flight)
    }
  }
}

test('a damaged log is repaired in less than twice the transmission time of its entries', () => {
  const group = filled()
  group.damage('c', 1)
  group.restart('c')
  liveBehindLine(group, 'c', 2 * ENTRIES * ENTRY_MS)
  expect(group.replica('c').appliedIndex).toBe(ENTRIES)
})

test('a new learner gets the log in less than three times the transmission time of its entries', () => {
  const group = filled()
  group.join('d')
  group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['d'] })
  liveBehindLine(group, 'd', 3 * ENTRIES * ENTRY_MS)
  expect(group.replica('d').appliedIndex).toBe(ENTRIES + 1)
})

test('a voter catches up even if its missing entry takes longer to transmit than an election timeout', () => {
  const group = filled()
  group.propose('a', Uint8Array.of(0))
  pass(group, ['a', 'b'], { held: ['accepted'] })
  group.crash('a')
  loseAll(group)
  liveBehindLine(group, 'c', 12_000, 3_300)
  expect(group.replica('c').appliedIndex).toBe(ENTRIES + 1)
})

test.each([400, 700])(
  'voters elect a leader even if each undecided entry takes %i ms to transmit',
  (entryMs) => {
    const group = filled()
    for (let n = 0; n < 6; n++) group.propose('a', Uint8Array.of(n))
    pass(group, ['a', 'b'], { held: ['accepted'] })
    group.crash('a')
    loseAll(group)
    liveBehindLine(group, 'c', 6_000 + 12 * entryMs, entryMs)
    expect(group.replica('c').appliedIndex).toBe(ENTRIES + 6)
  },
)

/** One of five voters that prepares, and the promise of its former leader, which has one more entry. */
function lacking(): [Recorded, PaxosMessage] {
  const r = follower({ members: five })
  r.campaign()
  r.sync()
  return [r, promise(r.status.epoch, { accepted: b1, length: 1, entries: entriesOf(1, b1) })]
}

test('a voter postpones its next campaign when a late promise with entries arrives', () => {
  const [r, longer] = lacking()
  r.until(1_200)
  r.clear().from('b', longer)
  r.until(3_050)
  expect(r.times('ask', 'b')).toEqual([3_000])
})

test('a proposer adopts the entries in a promise even if a repeated promise omits the entries', () => {
  const [r, longer] = lacking()
  const { epoch } = r.status
  r.from('b', longer)
  r.from('b', promise(epoch, { accepted: b1, length: 1 }))
  r.from('c', promise(epoch))
  expect(r.status).toMatchObject({ role: 'leader', lastIndex: 1 })
})

/** The times of the requests of a replica to which `c` announces decided entries at each heartbeat interval. */
function requests(r: Recorded, ms: number): number[] {
  const end = r.clear().now + ms
  for (; r.now < end; r.now += 100) r.from('c', answerOf(0, { decided: 3 }))
  return r.times('pull', 'c')
}

test('the fetch retry delay doubles with each retry until a new connection resets it', () => {
  const r = new Recorded()
  expect(requests(r, 2_400)).toEqual([0, 300, 900, 2_100])
  r.step({ type: 'peerReachable', peer: 'c' })
  expect(requests(r, 1_000)).toEqual([0, 600])
})

test('the fetch retry delay is reset by a quick response', () => {
  const r = new Recorded({ members: { voters: ['a', 'c'] } })
  requests(r, 2_400)
  for (const prev of [0, 1]) r.from('c', pulled(b1, prev, 3, entriesOf(prev + 1, b1)))
  expect(requests(r, 1_000)).toEqual([300, 900])
})

test('a duplicate response to a retried request causes no further request', () => {
  const r = new Recorded()
  requests(r, 400)
  const first = pulled(b1, 0, 2, entriesOf(1, b1))
  r.from('c', first)
  r.clear().from('c', first)
  expect(r.sent('pull')).toEqual([])
})

test('a replica stops fetching once its leader sends entries', () => {
  const r = new Recorded()
  requests(r, 100)
  r.from('c', pulled(b1, 0, 9, entriesOf(1, b1)))
  r.from('b', accept(b1, [0, 0], entriesOf(1, b1)))
  r.clear().from('c', pulled(b1, 1, 9, entriesOf(2, b1)))
  expect([r.status.commitIndex, r.sent('pull')]).toEqual([2, []])
})

test('a voter with a replaced disk is resent entries only once after a lost message', () => {
  const group = filled()
  group.loseDisk('c')
  group.restart('c')
  // Without the answer to its read it stays a voter that does not count.
  for (let n = 0; n < 10; n++) {
    group.advance(100)
    pass(group, group.ids, { held: ['read'] })
  }
  let sent = 0
  for (let n = 0; n < ENTRIES; n++) group.propose('a', Uint8Array.of(n))
  group.drop(defined(group.matching({ from: 'a', to: 'c' })[0], 'the first entry'))
  group.watch = (event) => {
    if (event.type !== 'send' || event.message.to !== 'c') return
    if (event.message.message.type === 'accept') sent += event.message.message.entries.length
  }
  pass(group, group.ids, { held: ['read'] })
  expect([statusOf(group, 'c').lastIndex, sent]).toEqual([2 * ENTRIES, ENTRIES])
})

/** A group with a learner `l`, to which a decided entry is on its way. */
function withLateLearner(voters: readonly NodeId[]): Group {
  const group: Group = new CoreCluster({ consensus: paxos(), members: { voters, learners: ['l'] } })
  group.campaign('a')
  live(group, 200)
  group.propose('a', Uint8Array.of(1))
  group.stabilize(voters)
  return group
}

test('a learner whose heartbeats wait behind an entry on a slow link does not also fetch that entry from another peer', () => {
  const group = withLateLearner(['a', 'b', 'c'])
  // Each host has its own connection to `l`, and all of them share its line.
  for (let passed = 0; passed < ENTRY_MS; passed += 50) {
    group.advance(50)
    group.stabilize(['a', 'b', 'c'])
    pass(group, ['b', 'c', 'l'], { held: ['pulled'] })
  }
  expect(group.matching({ to: 'l', where: ({ type }) => type === 'pulled' })).toEqual([])
})

test('a learner fetches entries from a voter even if that voter has also lost its leader', () => {
  const group = withLateLearner(['a', 'b'])
  group.crash('a')
  loseAll(group)
  live(group, 3_000)
  expect(group.replica('l').appliedIndex).toBe(1)
})
