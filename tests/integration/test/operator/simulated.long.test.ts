// The operator test in the simulator. OPERATOR_SEEDS sets the number of schedules per algorithm, SOAK_SEED the first seed,
// and OPERATOR_ALGORITHM selects one algorithm.
import { describe, test } from 'vitest'
import { algorithms } from './driver.ts'
import { operateKeys } from './scenarios.ts'
import { scheduleOf, seedsOf, withDiskFaults, withSilentLoss } from './schedule.ts'
import { inSimulator } from './simulated-driver.ts'

const INCIDENTS = 6

describe.each(algorithms())('operating a %s cluster in the simulator', (algorithm) => {
  test.each(seedsOf('OPERATOR_SEEDS', 5))('loses no acknowledged write with SOAK_SEED=%i', (seed) =>
    operateKeys(
      inSimulator,
      algorithm,
      withDiskFaults(withSilentLoss(scheduleOf(seed, INCIDENTS))),
    ),
  )
})

test('a host whose only replica was closing while its disk hung takes replicas again', () =>
  operateKeys(inSimulator, 'raft', withDiskFaults(scheduleOf(165, INCIDENTS))))

test('a host whose replica of the map was closing during a disk pause takes the map again', () =>
  operateKeys(inSimulator, 'raft', withDiskFaults(scheduleOf(329_221_461, INCIDENTS))))

test.each(algorithms())(
  'the schedule of seed 104516726 creates no second %s cluster',
  (algorithm) =>
    operateKeys(
      inSimulator,
      algorithm,
      withDiskFaults(withSilentLoss(scheduleOf(104_516_726, INCIDENTS))),
    ),
)

test('a host that rejoins with wrong peers before the first map snapshot gets the same map', () =>
  operateKeys(inSimulator, 'paxos', scheduleOf(29, INCIDENTS)))

test('a host that restarts with wrong peers before its first map snapshot does not diverge', () =>
  operateKeys(inSimulator, 'paxos', scheduleOf(132, INCIDENTS)))

test('the wiped first host of a grown cluster rejoins without --rejoin', () =>
  operateKeys(inSimulator, 'raft', {
    seed: 1,
    initial: ['a'],
    steps: [
      { type: 'join', host: 'b' },
      { type: 'join', host: 'c' },
      { type: 'wipe', host: 'a' },
      { type: 'wipe-beside-laggard', host: 'a', laggard: 'c' },
    ],
  }))

test('the replacement of a vanished first host waits until its peers dial again', () =>
  operateKeys(inSimulator, 'raft', {
    seed: 1,
    initial: ['a'],
    steps: [
      { type: 'join', host: 'b' },
      { type: 'join', host: 'c' },
      { type: 'vanish', host: 'a' },
    ],
  }))

test('a wiped initial member rejoins after all of its initial peers were removed', () =>
  operateKeys(inSimulator, 'paxos', {
    seed: 1,
    initial: ['a', 'b', 'c'],
    steps: [
      { type: 'join', host: 'd' },
      { type: 'join', host: 'e' },
      { type: 'remove', host: 'b', isDead: false },
      { type: 'remove', host: 'c', isDead: false },
      { type: 'wipe', host: 'a' },
    ],
  }))

test('an initial voter that has stored nothing keeps its vote after a start with wrong peers', () =>
  operateKeys(inSimulator, 'raft', {
    seed: 1,
    initial: ['a', 'b', 'c'],
    steps: [
      { type: 'wipe-beside-laggard', host: 'b', laggard: 'c' },
      { type: 'join', host: 'd' },
      { type: 'misconfigure', host: 'c', mistake: 'peers', isWiped: false },
    ],
  }))
