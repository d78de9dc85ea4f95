// The rules of fast failover (ADR 110), on bare cores of both algorithms. All times are simulated.
import { encodeUtf8 } from '@quorate/core'
import type { ConsensusFactory, ConsensusStatus, MembershipTarget, ReadMode } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { RaftOptions } from '@quorate/raft'
import { switchable } from '@quorate/runtime'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, onTestFailed, test } from 'vitest'

const SEED = Number(process.env['SOAK_SEED'] ?? 1)
const THREE = ['a', 'b', 'c']
const FIVE = [...THREE, 'd', 'e']
/** Enough for an early election, and far less than the election timeout of 1,000 ms. */
const EARLY_MS = 100

type Algorithm = (options: RaftOptions) => ConsensusFactory

interface Setup {
  readonly members?: MembershipTarget
  readonly options?: Readonly<Record<string, RaftOptions>>
  readonly shared?: RaftOptions
  readonly reportsGonePeers?: boolean
}

/** A group that a leads. */
class Group extends CoreCluster<unknown> {
  constructor(algorithm: Algorithm, setup: Setup = {}) {
    const { members = { voters: THREE }, options = {}, shared, reportsGonePeers = true } = setup
    const consensus: ConsensusFactory = {
      ...algorithm({}),
      create: (init) =>
        algorithm({ ...shared, ...options[init.id] }).create({ ...init, reportsGonePeers }),
    }
    super({ consensus, members, seed: SEED, promises: { epochsAgree: false } })
    onTestFailed(() => console.error(`SOAK_SEED=${SEED}`))
    this.live(2_500)
    const leader = this.leader() as string
    if (leader !== 'a') this.transfer(leader, 'a')
    this.live(300)
    if (this.leaders() !== 'a') throw new Error('a must lead at the start')
  }

  live(ms: number): void {
    this.stabilize()
    for (let passed = 0; passed < ms; passed += 10) {
      this.advance(10)
      this.stabilize()
    }
  }

  status(id: string): ConsensusStatus {
    return this.replica(id).running.status()
  }

  leaders(): string {
    return this.ids.filter((id) => this.replica(id).up && this.status(id).role === 'leader').join()
  }

  /** The leader other than a. */
  successor(): string | undefined {
    return this.leaders().replace(/^a,?/, '') || undefined
  }

  /** Cuts the links between a live host and `peers`, which find its port refusing. */
  refuse(peers: readonly string[], host = 'a'): void {
    for (const id of peers) {
      this.cut(id, host)
      this.cut(host, id)
      this.step(id, { type: 'peerUnreachable', peer: host, isGone: true })
    }
  }

  kill(host = 'a'): void {
    this.crash(host)
    this.refuse(
      this.ids.filter((id) => this.replica(id).up),
      host,
    )
  }

  /** Whether a read passes without any message. */
  readsAtOnce(id: string, mode: ReadMode): boolean {
    return this.calls.get(this.read(id, mode)).state === 'done'
  }

  /** Removes and returns the heartbeat of a's next round to b. */
  holdHeartbeat(): unknown {
    this.advance(100)
    const [held] = this.matching({ from: 'a', to: 'b' })
    this.drop(held!)
    this.stabilize()
    return held!.message
  }
}

describe.each<{ name: string; algorithm: Algorithm }>([
  { name: 'raft', algorithm: raft },
  { name: 'paxos', algorithm: paxos },
])('$name', ({ algorithm }) => {
  test.each([THREE, FIVE].map((voters) => ({ voters })))(
    'voters $voters replace a killed leader early',
    ({ voters }) => {
      const group = new Group(algorithm, { members: { voters } })
      group.kill()
      group.live(EARLY_MS)
      const call = group.propose(group.successor() as string, encodeUtf8('x'))
      group.stabilize()
      expect(group.calls.get(call).state).toBe('done')
    },
  )

  test('a switchable group replaces a killed leader early', () => {
    const other = algorithm === raft ? paxos() : raft()
    const group = new Group((options) => switchable(algorithm(options), other))
    group.kill()
    group.live(EARLY_MS)
    expect(group.successor()).toBeDefined()
  })

  test('campaigns that start together elect one leader early', () => {
    const group = new Group(algorithm)
    group.kill()
    group.stabilize()
    group.advance(30)
    group.stabilize()
    expect(group.leaders()).toMatch(/^[bc]$/)
  })

  test('a voter with a shorter log does not prevent the early election', () => {
    const group = new Group(algorithm)
    group.cut('a', 'b')
    group.propose('a', encodeUtf8('x'))
    group.stabilize()
    group.kill()
    group.live(EARLY_MS)
    expect(group.successor()).toBeDefined()
  })

  test('a learner follows the early successor at once', () => {
    const group = new Group(algorithm, { members: { voters: THREE, learners: ['d'] } })
    group.kill()
    group.live(3 * EARLY_MS)
    expect(group.status('d').leader).toMatch(/^[bc]$/)
  })

  test('a hibernating group replaces its leader early, even after lease reads', () => {
    const group = new Group(algorithm, { shared: { hibernateAfterMs: 500 } })
    group.read('a', 'lease')
    group.live(1_000)
    expect(group.replica('b').running.wakeAt).toBe(Infinity)
    group.kill()
    group.live(EARLY_MS)
    expect(group.successor()).toBeDefined()
  })

  test('a lost connection without a refusal starts no early election', () => {
    const group = new Group(algorithm)
    group.crash('a')
    for (const id of ['b', 'c']) group.step(id, { type: 'peerUnreachable', peer: 'a' })
    group.live(800)
    expect(group.successor()).toBeUndefined()
  })

  test('a gone follower starts no early election', () => {
    const group = new Group(algorithm, { members: { voters: FIVE } })
    group.kill('e')
    group.advance(90)
    group.stabilize(['b', 'c', 'd'])
    group.advance(90)
    group.stabilize(['b', 'c', 'd'])
    expect(group.successor()).toBeUndefined()
  })

  test.each([0, 500])(
    "one follower's refusal does not depose the leader (hibernateAfterMs: %i)",
    (hibernateAfterMs) => {
      const group = new Group(algorithm, { shared: { hibernateAfterMs } })
      group.live(2_000)
      const { epoch } = group.status('a')
      group.refuse(['b'])
      group.live(500)
      group.heal()
      group.step('a', { type: 'peerReachable', peer: 'b' })
      group.live(2_000)
      expect([group.leaders(), group.status('b').epoch]).toEqual(['a', epoch])
    },
  )

  test('a follower that hears its leader again withdraws its report', () => {
    const group = new Group(algorithm)
    const heartbeat = group.holdHeartbeat()
    group.refuse(['b', 'c'])
    group.step('b', { type: 'receive', from: 'a', message: heartbeat })
    group.live(500)
    expect(group.successor()).toBeUndefined()
  })

  test('refusals of one follower after another do not depose the leader', () => {
    const group = new Group(algorithm, algorithm === raft ? { shared: { preVote: false } } : {})
    const { epoch } = group.status('a')
    for (const id of ['b', 'c']) {
      group.refuse([id])
      group.live(EARLY_MS)
      group.heal()
      group.live(150)
    }
    group.live(2_000)
    expect([group.leaders(), group.status('a').epoch]).toEqual(['a', epoch])
  })

  test('a provisional leader transfers to no voter that has missed the early election', () => {
    const group = new Group(algorithm, { members: { voters: FIVE } })
    group.partition(['a', 'e'], ['b', 'c', 'd'])
    group.refuse(['b', 'c', 'd'])
    group.live(EARLY_MS)
    group.partition(['a'], ['b', 'c', 'd', 'e'])
    const successor = group.successor() as string
    const transfer = (): unknown => {
      const call = group.transfer(successor, 'e')
      group.live(300)
      return group.calls.get(call).state
    }
    expect([transfer(), group.successor()]).toEqual(['rejected', successor])
    group.live(1_500)
    expect([transfer(), group.successor()]).toEqual(['done', 'e'])
  })

  test('a report expires after half an election timeout', () => {
    const group = new Group(algorithm)
    group.refuse(['b'])
    group.live(600)
    group.refuse(['c'])
    group.live(EARLY_MS)
    expect(group.successor()).toBeUndefined()
  })

  test('a voter still protects its leader against a candidate that has made no report', () => {
    const group = new Group(algorithm, { options: { c: { priority: 0 } } })
    group.cut('a', 'b')
    group.cut('b', 'c')
    group.live(2_100)
    group.heal()
    group.cut('a', 'b')
    group.refuse(['c'])
    // In Paxos, c then passes the pre-vote of b, and only its grant protects a.
    group.step('c', { type: 'peerUnreachable', peer: 'a', silentMs: 1_000 })
    group.stabilize()
    // Only the clock of b moves, so the promise of c still holds.
    for (let round = 0; round < 3; round++) {
      group.wake('b')
      group.stabilize()
    }
    expect(group.successor()).toBeUndefined()
  })

  test('the first lease read takes a round, and later lease reads take none', () => {
    const group = new Group(algorithm)
    expect(group.readsAtOnce('a', 'lease')).toBe(false)
    expect(group.readsAtOnce('a', 'lease')).toBe(false)
    group.live(300)
    expect(group.readsAtOnce('a', 'lease')).toBe(true)
  })

  test("a follower's lease read makes the leader take a lease", () => {
    const group = new Group(algorithm)
    group.read('b', 'lease')
    group.live(300)
    expect(group.readsAtOnce('a', 'lease')).toBe(true)
  })

  test('a leader with a lease is replaced only after the election timeout', () => {
    const group = new Group(algorithm)
    group.read('a', 'lease')
    group.stabilize()
    group.refuse(['b', 'c'])
    group.live(800)
    expect([group.successor(), group.readsAtOnce('a', 'lease')]).toEqual([undefined, true])
    group.live(4_000)
    expect(group.successor()).toBeDefined()
  })

  test('a leader gives up an unused lease', () => {
    const group = new Group(algorithm)
    group.read('a', 'lease')
    group.live(5_200)
    group.refuse(['b', 'c'])
    group.live(EARLY_MS)
    expect(group.successor()).toBeDefined()
    expect(group.readsAtOnce('a', 'lease')).toBe(false)
  })

  test('a delayed leaseless heartbeat does not cut a lease short', () => {
    const group = new Group(algorithm)
    const leaseless = group.holdHeartbeat()
    group.cut('a', 'c')
    group.read('a', 'lease')
    group.stabilize()
    group.step('b', { type: 'receive', from: 'a', message: leaseless })
    group.refuse(['b', 'c'])
    group.live(EARLY_MS)
    expect([group.successor(), group.readsAtOnce('a', 'lease')]).toEqual([undefined, true])
  })

  test('a restarted follower does not cut a lease short', () => {
    const group = new Group(algorithm)
    const leaseless = group.holdHeartbeat()
    group.cut('a', 'c')
    group.read('a', 'lease')
    group.stabilize()
    group.crash('b')
    group.restart('b')
    group.step('b', { type: 'receive', from: 'a', message: leaseless })
    group.refuse(['b', 'c'])
    expect(group.matching({ from: 'b', to: 'c' })).toEqual([])
    group.live(EARLY_MS)
    expect([group.successor(), group.readsAtOnce('a', 'lease')]).toEqual([undefined, true])
  })

  test("an earlier leader's statement does not apply to the current leader", () => {
    const group = new Group(algorithm)
    group.transfer('a', 'b')
    // Deliver all but the heartbeats of b.
    const isHeartbeat = (message: unknown): boolean =>
      (message as { type: string }).type === 'heartbeat'
    for (let step = 0; step < 50; step++) {
      for (const id of THREE) group.persist(id)
      for (const flight of group.matching())
        if (isHeartbeat(flight.message)) group.drop(flight)
        else group.deliver(flight)
    }
    expect(group.status('c').leader).toBe('b')
    group.refuse(['c'], 'b')
    expect(group.matching({ from: 'c', to: 'a' })).toEqual([])
  })

  test('a leader whose driver reports no gone peers keeps its lease and its election timeout', () => {
    const group = new Group(algorithm, { reportsGonePeers: false })
    group.transfer('a', 'b')
    group.live(300)
    group.refuse(['a', 'c'], 'b')
    group.live(700)
    expect([group.leaders(), group.readsAtOnce('b', 'lease')]).toEqual(['b', true])
  })

  test('a follower proves freshness without a lease', () => {
    const group = new Group(algorithm)
    group.live(300)
    expect(group.readsAtOnce('b', { maxStalenessMs: 300 })).toBe(true)
    group.kill()
    group.live(EARLY_MS)
    expect(group.successor()).toBeDefined()
  })

  test('a leader that was replaced early proves no freshness', () => {
    const group = new Group(algorithm, { members: { voters: FIVE } })
    group.partition(['a', 'b'], ['c', 'd', 'e'])
    group.refuse(['c', 'd', 'e'])
    group.live(EARLY_MS)
    group.propose(group.successor() as string, encodeUtf8('x'))
    group.live(600)
    expect(group.status('a').role).toBe('leader')
    expect(group.readsAtOnce('b', { maxStalenessMs: 500 })).toBe(false)
  })

  test.each([0, 200])(
    'the successor is provisional until its predecessor has stepped down (hibernateAfterMs: %i)',
    (hibernateAfterMs) => {
      const group = new Group(algorithm, { shared: { hibernateAfterMs } })
      group.live(1_000)
      group.refuse(['b', 'c'])
      group.live(EARLY_MS)
      const successor = group.successor() as string
      for (let passed = EARLY_MS; group.status('a').role === 'leader'; passed += 10) {
        expect(group.status(successor).isProvisional).toBe(true)
        // The latest time at which a host reports the silence to a hibernating leader.
        if (passed === 1_380)
          for (const peer of ['b', 'c'])
            group.step('a', { type: 'peerUnreachable', peer, silentMs: 1_000 })
        group.live(10)
      }
      group.live(1_000)
      expect(group.status(successor).isProvisional).toBeUndefined()
    },
  )

  test('a predecessor that is also paused steps down half an election timeout after the pause, and serves no read', () => {
    const group = new Group(algorithm)
    group.refuse(['b', 'c'])
    group.live(800)
    const paused = group.replica('a')
    const resumedAt = (paused.now += 700)
    group.step('a', { type: 'tick' })
    expect(group.status('a').role).toBe('leader')
    expect(group.readsAtOnce('a', 'lease')).toBe(false)
    while (group.status('a').role === 'leader' && paused.now < resumedAt + 600) group.wake('a')
    expect(group.status('a').role).not.toBe('leader')
  })

  test('a provisional leader does not hibernate', () => {
    const group = new Group(algorithm, { shared: { hibernateAfterMs: 200 } })
    group.refuse(['b', 'c'])
    group.live(EARLY_MS)
    group.heal()
    group.live(3_000)
    expect(group.status(group.successor() as string).isProvisional).toBeUndefined()
  })

  test('the target of a transfer from a provisional leader is provisional', () => {
    const group = new Group(algorithm)
    group.refuse(['b', 'c'])
    group.live(EARLY_MS)
    const target = group.successor() === 'b' ? 'c' : 'b'
    group.transfer(group.successor() as string, target)
    group.live(EARLY_MS)
    expect(group.status(target)).toMatchObject({ role: 'leader', isProvisional: true })
  })

  test('a slow early election counts the provisional time from the votes', () => {
    const group = new Group(algorithm, { options: { c: { priority: 0 } } })
    group.refuse(['b', 'c'])
    group.stabilize()
    group.advance(400)
    group.live(1_000)
    expect(group.status('b')).toMatchObject({ role: 'leader', isProvisional: true })
  })

  test('a leader that was elected after the election timeout is not provisional', () => {
    const group = new Group(algorithm)
    group.crash('a')
    while (group.successor() === undefined) group.live(10)
    expect(group.status(group.successor() as string).isProvisional).toBeUndefined()
  })

  test.each(['b', 'c'])('the voter %s with the higher priority campaigns first', (id) => {
    const group = new Group(algorithm, { options: { a: { priority: 2 }, [id]: { priority: 2 } } })
    group.kill()
    group.live(EARLY_MS)
    expect(group.successor()).toBe(id)
  })

  test('voters that should not lead do not campaign early', () => {
    const group = new Group(algorithm, { options: { b: { priority: 0 } } })
    group.replica('c').running.avoidLeading?.(true)
    group.kill()
    group.live(500)
    expect(group.successor()).toBeUndefined()
  })

  test('five voters elect a leader after a second failure during the early election', () => {
    const group = new Group(algorithm, { members: { voters: FIVE } })
    group.kill()
    group.stabilize()
    while (
      group.messages.length === 0 &&
      group.ids.every((id) => !group.replica(id).pending.length)
    )
      group.advance(1)
    group.kill(group.ids.slice(1).find((id) => group.status(id).role === 'candidate'))
    group.live(5_000)
    expect(group.successor()).toBeDefined()
  })
})

describe('raft only', () => {
  test('a witness lets the other voter win early', () => {
    const group = new Group(raft, { members: { voters: THREE, witnesses: ['c'] } })
    group.kill()
    group.live(EARLY_MS)
    expect(group.successor()).toBe('b')
  })

  test('without pre-vote, only a quorum of reports starts an early election', () => {
    const group = new Group(raft, { shared: { preVote: false }, options: { c: { priority: 0 } } })
    const { epoch } = group.status('a')
    group.refuse(['b'])
    group.live(EARLY_MS)
    expect(group.status('b').epoch).toBe(epoch)
    group.refuse(['c'])
    group.live(EARLY_MS)
    expect(group.successor()).toBe('b')
  })

  test('without check quorum, there is no early election', () => {
    const group = new Group(raft, { shared: { checkQuorum: false } })
    group.kill()
    group.live(800)
    expect(group.successor()).toBeUndefined()
  })
})
