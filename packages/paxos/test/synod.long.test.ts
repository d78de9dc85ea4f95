// Single-decree Paxos under every order of events within bounds, and under random ones: at most one
// value is ever chosen, and it is one that was proposed.
import { createRandom } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import type { SynodAcceptor, SynodBallot, SynodMessage } from '../src/index.ts'
import {
  SynodAttempt,
  WriteOnceRegister,
  answer,
  compareBallots,
  newAcceptor,
} from '../src/index.ts'

const names = ['x', 'y', 'z']

/** Acceptors on durable disks, some of which may be out of reach. */
function acceptors(): {
  readonly disks: Map<string, SynodAcceptor<string>>
  readonly cut: Set<string>
  ask(to: string, message: SynodMessage<string>): SynodMessage<string> | undefined
} {
  const disks = new Map<string, SynodAcceptor<string>>(names.map((name) => [name, newAcceptor]))
  const cut = new Set<string>()
  return {
    disks,
    cut,
    ask(to, message) {
      if (cut.has(to)) return undefined
      const { acceptor, reply } = answer(disks.get(to) as SynodAcceptor<string>, message)
      disks.set(to, acceptor)
      return reply
    },
  }
}

describe('a write-once register', () => {
  test('returns the first written value to every proposer', () => {
    const { ask } = acceptors()
    const a = new WriteOnceRegister('a', names, ask)
    const b = new WriteOnceRegister('b', names, ask)
    expect(a.write('first')).toEqual({ value: 'first' })
    expect(b.write('second')).toEqual({ value: 'first' })
    expect(a.write('third')).toEqual({ value: 'first' })
  })

  test('accepts a write with one of three acceptors down, but not with two', () => {
    const { ask, cut } = acceptors()
    const a = new WriteOnceRegister('a', names, ask)
    cut.add('x')
    expect(a.write('v')).toEqual({ value: 'v' })
    cut.add('y')
    expect(a.write('w')).toBeUndefined()
    cut.delete('x')
    expect(a.write('w')).toEqual({ value: 'v' })
  })

  test('completes a partly accepted write instead of writing a new value', () => {
    const { ask, disks } = acceptors()
    const proposal = { ballot: { attempt: 1, proposer: 'a' }, value: 'lost' }
    disks.set('x', { promised: proposal.ballot, accepted: proposal })
    expect(new WriteOnceRegister('b', names, ask).write('new')).toEqual({ value: 'lost' })
  })

  test('retries a refused write with a ballot above the ballot in the refusal', () => {
    const { ask } = acceptors()
    const b = new WriteOnceRegister('b', names, ask, 6)
    expect(b.write('v')).toEqual({ value: 'v' })
    const a = new WriteOnceRegister('a', names, ask)
    expect(a.write('w')).toBeUndefined()
    expect(a.lastAttempt).toBe(7)
    expect(a.write('w')).toEqual({ value: 'v' })
  })
})

describe('a single-decree proposal attempt', () => {
  test('counts only one response per acceptor, and only for its own ballot', () => {
    const attempt = new SynodAttempt({ attempt: 2, proposer: 'a' }, names, 'v')
    const other = { attempt: 1, proposer: 'a' }
    attempt.take('x', { type: 'promise', ballot: attempt.ballot, accepted: undefined })
    attempt.take('x', { type: 'promise', ballot: attempt.ballot, accepted: undefined })
    attempt.take('y', { type: 'promise', ballot: other, accepted: undefined })
    attempt.take('stranger', { type: 'promise', ballot: attempt.ballot, accepted: undefined })
    expect(attempt.asks.type).toBe('prepare')
    attempt.take('z', { type: 'promise', ballot: attempt.ballot, accepted: undefined })
    expect(attempt.asks).toMatchObject({ type: 'accept', value: 'v' })
    attempt.take('x', { type: 'accepted', ballot: other })
    attempt.take('y', { type: 'accepted', ballot: attempt.ballot })
    expect(attempt.chosen).toBeUndefined()
    attempt.take('z', { type: 'accepted', ballot: attempt.ballot })
    expect(attempt.chosen).toEqual({ value: 'v' })
  })

  test('proposes the value with the largest accepted ballot among the promises', () => {
    const attempt = new SynodAttempt({ attempt: 9, proposer: 'a' }, names, 'mine')
    const accepted = (number: number, value: string): void => {
      const ballot = { attempt: number, proposer: 'b' }
      attempt.take(value, {
        type: 'promise',
        ballot: attempt.ballot,
        accepted: { ballot, value },
      })
    }
    accepted(5, 'x')
    accepted(3, 'z')
    expect(attempt.asks).toMatchObject({ value: 'x' })
  })
})

describe('with four acceptors:', () => {
  const four = ['w', ...names]
  const at = (attempt: number): SynodBallot => ({ attempt, proposer: 'a' })
  const ballot = at(5)

  test('a proposal attempt needs three responses in each phase', () => {
    const attempt = new SynodAttempt<string | undefined>(ballot, four, 'mine')
    for (const from of four) attempt.take(from, { type: 'accepted', ballot })
    const phases = four.map((from, n) => {
      // The value that is adopted is `undefined`; the last promise comes too late.
      const accepted = { ballot: at(n + 1), value: n === 2 ? undefined : from }
      attempt.take(from, { type: 'promise', ballot, accepted })
      return attempt.asks.type
    })
    expect(phases).toEqual(['prepare', 'prepare', 'accept', 'accept'])
    const chosen = ['w', 'w', 'x', 'y'].map((from) => {
      attempt.take(from, { type: 'accepted', ballot })
      return attempt.chosen
    })
    expect(chosen).toStrictEqual([undefined, undefined, undefined, { value: undefined }])
  })

  test('a proposal attempt records the largest ballot in the refusals that it receives', () => {
    const attempt = new SynodAttempt(ballot, four, 'mine')
    for (const n of [6, 8, 7]) attempt.take('x', { type: 'refuse', ballot, promised: at(n) })
    expect(attempt.refusedBy).toEqual(at(8))
  })

  test('an acceptor treats an acceptance as a promise, answers retries and refuses smaller ballots', () => {
    const { acceptor } = answer<string>(newAcceptor, { type: 'accept', ballot, value: 'v' })
    const accepted = { ballot, value: 'v' }
    const replies = (
      [
        { type: 'prepare', ballot },
        { type: 'accept', ballot, value: 'v' },
        { type: 'prepare', ballot: at(4) },
        { type: 'accept', ballot: at(4), value: 'w' },
        { type: 'accepted', ballot: at(9) },
      ] as const
    ).map((message) => answer(acceptor, message))
    const refusal = { type: 'refuse', ballot: at(4), promised: ballot }
    expect(replies).toEqual(
      [
        { type: 'promise', ballot, accepted },
        { type: 'accepted', ballot },
        refusal,
        refusal,
        undefined,
      ].map((reply) => ({ acceptor: { promised: ballot, accepted }, reply })),
    )
  })
})

interface World {
  readonly disks: readonly SynodAcceptor<string>[]
  readonly flights: readonly string[]
  readonly heard: readonly string[]
}

const proposers = ['a', 'b', 'c']

/** Replays what each proposer has heard, which is all that it knows. */
function attemptOf(proposer: number, heard: readonly string[]): SynodAttempt<string> {
  const name = proposers[proposer] as string
  const attempt = new SynodAttempt({ attempt: 1, proposer: name }, names, `value of ${name}`)
  for (const line of heard) {
    const [to, from, reply] = JSON.parse(line) as [number, number, SynodMessage<string>]
    if (to === proposer) attempt.take(names[from] as string, reply)
  }
  return attempt
}

test('three competing proposers choose at most one value in every explored message order', () => {
  const first: World = { disks: names.map(() => newAcceptor), flights: [], heard: [] }
  const seen = new Set<string>()
  const chosen = new Set<string>()
  let frontier = [first]
  let states = 0
  while (frontier.length > 0) {
    const next: World[] = []
    for (const world of frontier) {
      for (const after of successors(world)) {
        const key = JSON.stringify([after.disks, [...after.heard].sort()])
        if (seen.has(key)) continue
        seen.add(key)
        states++
        next.push(after)
        const values = proposers.map((_, at) => attemptOf(at, after.heard).chosen?.value)
        const distinct = new Set(values.filter((value) => value !== undefined))
        expect(distinct.size).toBeLessThanOrEqual(1)
        for (const value of distinct) chosen.add(value)
      }
    }
    frontier = states > 8_000 ? [] : next
  }
  expect(chosen.size).toBe(3)
  expect(states).toBeGreaterThan(8_000)
})

/** Any proposer asks any acceptor and hears of it, or the answer is lost. */
function* successors(world: World): Iterable<World> {
  for (const [proposer] of proposers.entries()) {
    const { asks } = attemptOf(proposer, world.heard)
    for (const [at] of names.entries()) {
      const { acceptor, reply } = answer(world.disks[at] as SynodAcceptor<string>, asks)
      const disks = world.disks.map((disk, index) => (index === at ? acceptor : disk))
      yield { ...world, disks }
      const line = JSON.stringify([proposer, at, reply])
      if (!world.heard.includes(line)) yield { ...world, disks, heard: [...world.heard, line] }
    }
  }
}

test('all proposers learn the same value over a network that loses messages', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = createRandom(seed)
    const { ask } = acceptors()
    const lossy = (to: string, message: SynodMessage<string>): SynodMessage<string> | undefined => {
      if (random.below(4) === 0) return undefined
      const reply = ask(to, message)
      return random.below(4) === 0 ? undefined : reply
    }
    const registers = ['a', 'b', 'c', 'd'].map((id) => new WriteOnceRegister(id, names, lossy))
    const found = new Set<string>()
    for (let n = 0; n < 40; n++) {
      const at = random.below(registers.length)
      const result = (registers[at] as WriteOnceRegister<string>).write(`v${n}`)
      if (result !== undefined) found.add(result.value)
    }
    expect(found.size, `seed ${seed}`).toBe(1)
  }
})

/** What proposers find out that crash within their writes, and start from the attempt that they saved. */
function foundDespiteCrashes(seed: number, savesBeforeAsking: boolean): ReadonlySet<string> {
  const random = createRandom(seed)
  const { ask } = acceptors()
  const saved = new Map<string, number>()
  const found = new Set<string>()
  for (let n = 0; n < 40; n++) {
    const id = random.below(2) === 0 ? 'a' : 'b'
    const register: WriteOnceRegister<string> = new WriteOnceRegister(
      id,
      names,
      (to, message) => {
        if (savesBeforeAsking) saved.set(id, register.lastAttempt)
        if (random.below(8) === 0) throw new Error('crash')
        return random.below(4) === 0 ? undefined : ask(to, message)
      },
      saved.get(id),
    )
    try {
      const result = register.write(`v${n}`)
      saved.set(id, register.lastAttempt)
      if (result !== undefined) found.add(result.value)
    } catch {
      // It starts again with what it saved.
    }
  }
  return found
}

test('a proposer survives crashes safely only if it saves its ballot number before sending requests', () => {
  const most = (savesBeforeAsking: boolean): number => {
    const seeds = Array.from({ length: 300 }, (_, at) => at + 1)
    return Math.max(...seeds.map((seed) => foundDespiteCrashes(seed, savesBeforeAsking).size))
  }
  expect(most(true)).toBe(1)
  // Saved once a write is over it comes too late.
  expect(most(false)).toBeGreaterThan(1)
})

test('ballots are totally ordered by attempt and then by proposer', () => {
  const order = [undefined, [1, 'a'], [1, 'b'], [2, 'a']] as const
  const ballots = order.map((each) => each && { attempt: each[0], proposer: each[1] })
  for (const [i, a] of ballots.entries()) {
    for (const [j, b] of ballots.entries())
      expect(Math.sign(compareBallots(a, b))).toBe(Math.sign(i - j))
  }
})
