// Indexes and atomic commands agree with a model through crashes, a lost disk, reshards, migrations, restores and deployments.
// The seed chooses the faults, and the simulated hosts that keep their records on disk.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { describe, expect, test } from 'vitest'
import { seedsOf } from './deployment.ts'
import { checkAudit } from './model/account-model.ts'
import { PLANS } from './model/account-store.ts'
import type { Transfer } from './model/account-store.ts'
import { ItemModel, checkLoop } from './model/item-model.ts'
import type { Entry } from './model/item-model.ts'
import { INDEXES, blankItem } from './model/item-store.ts'
import { modelHosts } from './model/model-hosts.ts'
import { FAULTS, runSchedule } from './model/model-schedule.ts'

const TIMING = { electionTimeoutMs: 600, heartbeatIntervalMs: 200 }
const CASES = [
  ...FAULTS,
  ...PLANS,
  ...Object.keys(INDEXES),
  'editBoth',
  'delete',
  'refuse',
  'putRecord',
  'deleteRecord',
  'cursor',
  'undeclared index',
  'audit',
  'restore',
]

describe.each([raft(TIMING), paxos(TIMING)])('$name', (consensus) => {
  const reached = new Set<string>()

  test.each(seedsOf('INDEX_SEEDS', 100))(
    'pages and transfers agree with the model (SOAK_SEED=%i)',
    async (seed) => {
      const hosts = await modelHosts(seed, consensus)
      const schedule = runSchedule(hosts, seed, (name) => void reached.add(name))
      expect(await hosts.finish(schedule), 'the schedule has ended').toBe(true)
    },
  )

  test('the schedules have reached every fault, index and kind of write', () => {
    expectCoverage(() => expect(CASES.filter((name) => !reached.has(name))).toEqual([]))
  })
})

test('the checker rejects a missing, repeated, misplaced, outdated or foreign result', () => {
  const entryOf = (key: string, score: number, write: number = 1): Entry => [
    key,
    { ...blankItem(), score, write },
  ]
  const [low, high, outside] = [entryOf('z', 1), entryOf('y', 2), entryOf('x', 9)]
  const model = new ItemModel(['x', 'y', 'z'])
  for (const [key, item] of [entryOf('z', 1, 0), low, high, outside])
    model.beginWrite(key, () => item)()
  const where = { tenant: 'a', status: 'open' }
  const selection = { index: 'byStatus1', where, range: { score: { lt: 9 } } } as const
  const check = (...found: Entry[]): void =>
    checkLoop(model.possibleSince(model.now()), selection, 'get', found)
  check(low, high)
  for (const found of [[low], [low, low, high], [high, low]])
    expect(() => check(...found)).toThrow('the unchanged records')
  expect(() => check(entryOf('z', 1, 0), high)).toThrow('the state of z')
  expect(() => check(low, high, outside)).toThrow('x is outside the range')
})

test('the checker rejects a lost, partial, repeated or refused transfer', () => {
  const check = (plan: Transfer['plan'], ...balances: number[]): void => {
    const transfer = { id: 't', plan, from: '0', to: '1', via: '2', cents: 5 }
    const accounts = balances.map((balance) => ({
      balance,
      legs: balance === 0 ? {} : { t: balance },
    }))
    checkAudit(new Map(Object.entries(accounts)), new Map([['t', transfer]]), [transfer])
  }
  check('plain', -5, 5)
  expect(() => check('plain', 0, 0)).toThrow('transfers were lost')
  expect(() => check('plain', 0, 5)).toThrow('the legs of')
  expect(() => check('plain', -10, 10)).toThrow('the legs of')
  expect(() => check('caller throws', -5, 5)).toThrow('the legs of')
})
