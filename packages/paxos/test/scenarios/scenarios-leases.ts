// Lease reads in situations where a voter could forget the lease that it granted. The simulated cluster checks
// every completed read, and throws if a read misses a decided entry.
import type { NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect } from 'vitest'
import type { PaxosMessage } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import { mixed } from '../simulation/chaos.ts'
import { damage, withDamage } from '../support/damaged.ts'
import type { Group, Scenario, ScenarioContext } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'

function groupOf(
  { tracer }: ScenarioContext,
  voters: readonly NodeId[],
  consensus = paxos(),
): Group {
  return new CoreCluster<PaxosMessage>({ consensus, members: { voters }, tracer: () => tracer })
}

function elect(group: Group, id: NodeId): void {
  group.campaign(id)
  group.stabilize()
  expect(group.leader()).toBe(id)
}

function leaderAmong(group: Group, ids: readonly NodeId[]): NodeId | undefined {
  return ids.find((id) => statusOf(group, id).role === 'leader')
}

/** Whether a leader answers a read by its lease, which is checked against all that was decided. */
function readsByLease(group: Group, id: NodeId): boolean {
  return group.calls.get(group.read(id, 'lease')).state === 'done'
}

/** If one of them leads, it decides something among them. */
function decideAmong(group: Group, ids: readonly NodeId[]): void {
  const other = leaderAmong(group, ids)
  if (other === undefined) return
  group.propose(other, encodeUtf8('x'))
  pass(group, ids)
}

/** Delivers the last message of a type from one to another, and loses those before it. */
function deliverLast(group: Group, from: NodeId, to: NodeId, type: PaxosMessage['type']): void {
  const flights = group.matching({ from, to, where: (message) => message.type === type })
  const flight = flights.pop()
  if (flight === undefined) throw new Error(`no ${type} from ${from} to ${to}`)
  for (const each of flights) group.drop(each)
  group.deliver(flight)
  group.persist(to)
}

/**
 * a leads, and for half a second only b answers it, whose disk stands still. Then b crashes, starts
 * again, and hears only c.
 */
function crashUnderLease(group: Group): void {
  group.partition(['a', 'b'], ['c'])
  for (let passed = 0; passed < 500; passed += 10) {
    group.advance(10)
    pass(group, ['a', 'b'], { disks: ['a'] })
  }
  group.crash('b')
  group.restart('b')
  group.partition(['a'], ['b', 'c'])
  for (let ms = 0; ms < 850 && leaderAmong(group, ['b', 'c']) === undefined; ms += 10) {
    group.advance(10)
    pass(group, ['b', 'c'])
  }
  decideAmong(group, ['b', 'c'])
  readsByLease(group, 'a')
}

/**
 * b hears a late, and asks c what it misses. c answers that it prepares: b then knows of a larger ballot
 * while a has its word.
 */
function learnUnderLease(context: ScenarioContext): Group {
  const group = groupOf(context, ['a', 'b', 'c'])
  elect(group, 'a')
  // a and c decide an entry of which b hears nothing yet.
  group.cut('a', 'b')
  group.propose('a', encodeUtf8('x'))
  group.stabilize()
  group.heal()
  let pulls = false
  let misses = false
  group.watch = (event) => {
    if (event.type !== 'send' || event.message.from !== 'b' || event.message.to !== 'c') return
    const { message } = event.message
    if (message.type === 'pull') pulls = true
    if (message.type === 'answer' && !message.happy) misses = true
  }
  group.advance(100)
  deliverLast(group, 'a', 'b', 'heartbeat')
  group.advance(190)
  deliverLast(group, 'b', 'a', 'heartbeatReply')
  while (!pulls || !misses) {
    group.advance(10)
    pass(group, ['b', 'c'], { held: ['pull'] })
  }
  expect(leaderAmong(group, ['b', 'c'])).toBeUndefined()
  // b hears a again, and gives it its word.
  deliverLast(group, 'a', 'b', 'heartbeat')
  deliverLast(group, 'b', 'a', 'heartbeatReply')
  expect(readsByLease(group, 'a')).toBe(true)
  while (statusOf(group, 'c').role !== 'candidate') {
    group.advance(10)
    pass(group, ['b', 'c'], { held: ['pull'] })
  }
  pass(group, ['b', 'c'], { held: ['pull'] })
  expect(statusOf(group, 'c').role).toBe('candidate')
  return group
}

/** What b and c come to within the time that the lease of a may last. */
function goOnWithoutA(group: Group): void {
  for (let passed = 0; passed < 200; passed += 10) {
    pass(group, ['b', 'c'])
    group.advance(10)
  }
  decideAmong(group, ['b', 'c'])
  readsByLease(group, 'a')
}

export const leaseScenarios: Readonly<Record<string, Scenario>> = {
  'a voter that learns of a larger ballot still honours the lease that it granted'(context) {
    goOnWithoutA(learnUnderLease(context))
  },

  'a voter that learns of a larger ballot and then restarts still honours the lease that it granted'(
    context,
  ) {
    const group = learnUnderLease(context)
    const { epoch } = statusOf(group, 'c')
    for (const flight of group.matching({ from: 'b', to: 'c' })) group.deliver(flight)
    group.persist('c')
    const given = group.matching({ from: 'c', to: 'b', where: ({ type }) => type === 'pulled' })
    expect(given).toHaveLength(1)
    for (const flight of given) group.deliver(flight)
    group.persist('b')
    expect(statusOf(group, 'b').epoch).toBe(epoch)
    group.crash('b')
    group.restart('b')
    goOnWithoutA(group)
  },

  'a restarted voter honours a lease granted before the new configuration reached its disk'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c'])
    elect(group, 'a')
    // The members change, and a leads the next configuration as well. The disk of b stands still.
    group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['l'] })
    pass(group, ['a', 'b', 'c'], { disks: ['a', 'c'] })
    expect(statusOf(group, 'a')).toMatchObject({ role: 'leader', membership: { version: 2 } })
    expect(statusOf(group, 'b')).toMatchObject({ membership: { version: 2 } })
    crashUnderLease(group)
  },

  'a restarted voter honours a lease that it granted before its first disk write completed'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c'])
    group.campaign('a')
    pass(group, ['a', 'b', 'c'], { disks: ['a', 'c'] })
    expect(statusOf(group, 'a').role).toBe('leader')
    crashUnderLease(group)
  },

  'a voter that has recovered damaged entries does not campaign during a lease granted before its restart'(
    context,
  ) {
    const lost = { id: 'c', first: 2, last: 11 }
    // b prepares nothing by itself, so that it does not get ahead of c.
    const consensus = withDamage(mixed({}, { b: { priority: 0 } }), lost)
    const group = groupOf(context, ['a', 'b', 'c'], consensus)
    elect(group, 'a')
    for (let n = 1; n <= 10; n++) group.propose('a', encodeUtf8(`${n}`))
    live(group, 1_200)
    group.propose('a', encodeUtf8('11'))
    live(group, 200)
    // b receives nothing, and a leads with c. Then c starts anew, with a damaged disk, and hears only b.
    group.partition(['a', 'c'], ['b'])
    live(group, 1_000)
    expect(statusOf(group, 'a').role).toBe('leader')
    group.partition(['b', 'c'], ['a'])
    damage(group, lost)
    const leads = (): boolean => leaderAmong(group, ['b', 'c']) !== undefined
    for (let passed = 0; passed < 800 && !leads(); passed += 10) live(group, 10)
    decideAmong(group, ['b', 'c'])
    readsByLease(group, 'a')
  },

  'a delayed takeOver request from a removed leader does not override the lease of its successor'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c', 'd'])
    elect(group, 'a')
    // a removes itself. The link from a to b is slow; c and d go on, and one of them leads.
    group.changeMembership('a', { voters: ['b', 'c', 'd'] })
    group.stabilize(['a', 'c', 'd'])
    live(group, 400, ['c', 'd'])
    const leader = leaderAmong(group, ['c', 'd']) as NodeId
    const other = leader === 'c' ? 'd' : 'c'
    expect(statusOf(group, leader).membership).toMatchObject({ voters: ['b', 'c', 'd'] })
    // b does not hear the leader: it learns of the configuration from the other one, and only then what a had sent.
    group.partition(['a', 'b', other], ['a', leader])
    for (const flight of group.matching({ from: leader })) group.drop(flight)
    group.stabilize(['b', other])
    expect(statusOf(group, 'b')).toMatchObject({ role: 'follower', membership: { version: 2 } })
    const asked = group.matching({ from: 'a', to: 'b', where: ({ type }) => type === 'takeOver' })
    expect(asked).toHaveLength(1)
    for (const flight of asked) group.deliver(flight)
    group.stabilize(['b', other])
    decideAmong(group, ['b', other])
    readsByLease(group, leader)
  },

  'a delayed takeOver request does not override the lease of a later ballot'(context) {
    const group = groupOf(context, ['a', 'b', 'c'])
    elect(group, 'a')
    const { epoch } = statusOf(group, 'a')
    // a asks c to take over. The link between them stands still, and the transfer is given up.
    const call = group.transfer('a', 'c')
    live(group, 1_100, ['a', 'b'])
    expect(group.rejection(call)).toBe('TIMEOUT')
    // For a moment no message arrives, so that a or b is elected anew.
    group.partition()
    live(group, 1_500, [])
    group.heal()
    live(group, 2_000, ['a', 'b'])
    const leader = group.leader() as NodeId
    const other = leader === 'a' ? 'b' : 'a'
    expect(statusOf(group, leader).epoch).toBeGreaterThan(epoch)
    expect(readsByLease(group, leader)).toBe(true)
    // Now c hears what a had said first, and reaches only the one that does not lead.
    const [asked] = group.matching({ from: 'a', to: 'c' })
    expect(asked?.message).toMatchObject({ type: 'takeOver', ballot: epoch })
    if (asked !== undefined) group.deliver(asked)
    for (const flight of group.matching({ to: 'c' })) group.drop(flight)
    group.stabilize(['c', other])
    decideAmong(group, ['c', other])
    readsByLease(group, leader)
  },

  'a leadership transfer completes without waiting for the lease of the old leader to expire'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c'])
    elect(group, 'a')
    live(group, 300)
    expect(readsByLease(group, 'a')).toBe(true)
    const call = group.transfer('a', 'c')
    // Nothing has to wait for the lease to end: no time passes.
    group.stabilize()
    expect(group.calls.get(call).state).toBe('done')
    expect(group.leader()).toBe('c')
    loseAll(group)
  },

  'a leader whose timers always fire late resigns once no voter responds'(context) {
    for (const lateMs of [150, 450, 5_000]) {
      for (const everySecond of [false, true]) {
        const group = groupOf(context, ['a', 'b', 'c'])
        elect(group, 'a')
        const replica = group.replica('a')
        let ms = 0
        for (let tick = 0; ms < 12_000 && statusOf(group, 'a').role === 'leader'; tick++) {
          const late = everySecond && tick % 2 === 0 ? 0 : lateMs
          const before = replica.now
          replica.now = Math.max(replica.now, replica.running.wakeAt) + late
          ms += replica.now - before
          group.step('a', { type: 'tick' })
        }
        expect(statusOf(group, 'a').role).toBe('follower')
      }
    }
  },

  'a leader whose timers always fire late keeps leading while voters respond'(context) {
    const group = groupOf(context, ['a', 'b', 'c'])
    elect(group, 'a')
    const replica = group.replica('a')
    for (let tick = 0; tick < 100; tick++) {
      replica.now = Math.max(replica.now, replica.running.wakeAt) + 150
      group.step('a', { type: 'tick' })
      group.stabilize()
    }
    expect(statusOf(group, 'a').role).toBe('leader')
  },
}
