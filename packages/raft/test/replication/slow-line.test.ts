// Replication over a link on which one append takes longer than a heartbeat interval.
import type { NodeId } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { RaftMessage } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import { leader } from '../support/driven.ts'

type Group = CoreCluster<RaftMessage>

const COMMANDS = 3
// 1 Mbit/s.
const BYTES_PER_MS = 125
const STEP_MS = 50

/** A group that `a` leads, in which `c` is down and lacks all commands. */
function withoutC(commandBytes: number): Group {
  const group: Group = new CoreCluster({ consensus: raft(), members: { voters: ['a', 'b', 'c'] } })
  group.campaign('a')
  group.stabilize()
  group.crash('c')
  for (let n = 0; n < COMMANDS; n++) {
    group.propose('a', new Uint8Array(commandBytes).fill(n))
    group.stabilize()
  }
  return group
}

/**
 * Lets time pass, while the messages to one replica arrive one after the other. A write is durable a step later.
 *
 * @param begin - called once the line is slow
 * @returns how many commands were sent to it
 */
function liveBehindLine(group: Group, slow: NodeId, ms: number, begin?: () => void): number {
  const arrivals = new Map<number, number>()
  let busyUntil = 0
  let sent = 0
  group.watch = (event) => {
    if (event.type !== 'send' || event.message.to !== slow) return
    const { id, message } = event.message
    const entries = message.type === 'append' ? message.entries : []
    const commands = entries.filter(({ kind }) => kind === 'command')
    const bytes = commands.reduce((sum, { payload }) => sum + payload.length, 0)
    sent += commands.length
    busyUntil = Math.max(busyUntil, group.now) + bytes / BYTES_PER_MS
    arrivals.set(id, busyUntil)
  }
  begin?.()
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    group.advance(STEP_MS)
    for (const id of group.ids) if (group.replica(id).up) group.persist(id)
    for (;;) {
      const flight = group.messages.find(({ id }) => (arrivals.get(id) ?? 0) <= group.now)
      if (flight === undefined) break
      group.deliver(flight)
    }
  }
  return sent
}

test('a new voter on a slow link receives each command only once', () => {
  const group = withoutC(250_000)
  group.join('d')
  group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
  const sent = liveBehindLine(group, 'd', 12_000)
  expect([group.replica('a').running.status().membership.voters, sent]).toEqual([
    ['a', 'b', 'c', 'd'],
    COMMANDS,
  ])
})

test('a learner whose heartbeats queue behind entries on a slow link receives each command only once', () => {
  const members = { voters: ['a', 'b'], learners: ['l'] }
  const group: Group = new CoreCluster({ consensus: raft(), members })
  group.campaign('a')
  group.stabilize()
  const sent = liveBehindLine(group, 'l', 40_000, () => {
    for (let n = 0; n < COMMANDS; n++) group.propose('a', new Uint8Array(500_000).fill(n))
  })
  expect([group.replica('l').appliedIndex, sent]).toEqual([COMMANDS + 1, COMMANDS])
})

test('a removed replica on a slow link receives each command only once', () => {
  const group = withoutC(500_000)
  group.changeMembership('a', { voters: ['a', 'b'] })
  group.stabilize()
  group.restart('c')
  const sent = liveBehindLine(group, 'c', 40_000)
  expect([group.replica('c').running.status().membership.voters, sent]).toEqual([
    ['a', 'b'],
    COMMANDS,
  ])
})

test('a leader sends entries only once to a peer that answers heartbeats but acknowledges no append', () => {
  const a = leader()
  a.propose(10)
  a.forget()
  a.step({ type: 'peerReachable', peer: 'b' })
  const beat = { term: 1, blank: 0, round: 0, stamp: 1, priority: 1, hibernating: false }
  for (let n = 0; n < 2; n++) a.from('b', { type: 'heartbeatReply', ...beat, starved: [] })
  expect(a.take('append', 'b').map(({ entries }) => entries.length)).toEqual([1, 0, 0])
})

test('a wiped voter whose heartbeats queue behind entries on a slow link receives each command only once', () => {
  const group = withoutC(250_000)
  group.loseDisk('c')
  group.restart('c')
  group.step('c', { type: 'peerReachable', peer: 'a' })
  const sent = liveBehindLine(group, 'c', 20_000)
  expect(group.replica('c').appliedIndex).toBe(group.replica('a').appliedIndex)
  expect(sent).toBe(COMMANDS)
})
