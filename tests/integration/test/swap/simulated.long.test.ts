// Groups swap their algorithm every second under the simulator's faults. `SWAP_SEEDS` sets the number of schedules of
// each kind, and `SOAK_SEED` the first seed.
import { createRandom } from '@quorate/core'
import type { ConsensusFactory, Random } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { switchable } from '@quorate/runtime'
import { faultKinds, registerMap, registerWorkload, simulate } from '@quorate/sim'
import type { Fault, SimulateOptions } from '@quorate/sim'
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { expect, test } from 'vitest'
import { sampled } from '../simulation/sample.ts'

const SEEDS = Number(process.env['SWAP_SEEDS'] ?? sampled(48))
const FIRST = Number(process.env['SOAK_SEED'] ?? 1)
const DURATION_MS = 8_000

function consensus(random: Random): ConsensusFactory {
  const options = {
    electionTimeoutMs: 300,
    heartbeatIntervalMs: 50,
    clockDriftMax: 0.1,
    hibernateAfterMs: 300 * random.below(2),
  }
  const [one, other] = [raft(options), paxos(options)]
  return random.below(2) === 0 ? switchable(one, other) : switchable(other, one)
}

/** A swap needs all members to begin, and takes milliseconds. So most swaps get a short fault of their own. */
function swaps(random: Random, extra: (atMs: number) => readonly Fault[]): Fault[] {
  const plan: Fault[] = []
  for (let atMs = 700; atMs < DURATION_MS; atMs += 300 + random.below(1_200)) {
    const host = ['leader', 'h1', 'h2', 'h3'][random.below(4)]!
    const [soonMs, forMs] = [
      atMs + 2 + random.fraction() * 2 ** (3 + random.below(5)),
      20 + random.below(1_000),
    ]
    const faults: Fault[] = [
      { atMs: soonMs, kind: 'crash', host, power: true, downMs: forMs },
      {
        atMs: soonMs,
        kind: 'partition',
        mode: random.below(2) ? 'isolate' : 'one-way',
        host,
        order: ['h1', 'h2', 'h3', 'h4'],
        forMs,
      },
      { atMs: soonMs, kind: 'blackout', downMs: [20, forMs, 20, 20] },
    ]
    plan.push(
      { atMs, kind: 'swap', group: 'g1' },
      ...faults.filter(() => random.below(3) === 0),
      ...extra(soonMs),
    )
  }
  return plan.sort((a, b) => a.atMs - b.atMs)
}

function membership(random: Random, beforeMs: number): Fault {
  const [hosts, left] = [['h1', 'h2', 'h3', 'h4'], `h${1 + random.below(4)}`]
  const voters = hosts.filter((id) => id !== left)
  return {
    atMs: beforeMs - random.below(300),
    kind: 'membership',
    group: 'g1',
    voters,
    learners: random.below(2) ? [left] : [],
  }
}

const SCHEDULES: Record<string, (random: Random) => Partial<SimulateOptions>> = {
  'all tolerated faults': (random) => ({
    members: 1 + random.below(5),
    everything: true,
    faults: ['swap', ...faultKinds.filter((kind) => kind !== 'rot' && random.below(4) === 0)],
  }),
  'crashes, partitions and membership changes': (random) => ({
    plan: swaps(random, (atMs) => (random.below(2) ? [membership(random, atMs)] : [])),
  }),
  'one host that keeps losing its disk': (random) => ({
    permanentFailure: false,
    plan: swaps(random, (atMs) => (random.below(3) ? [] : [{ atMs, kind: 'wipe', host: 'h1' }])),
  }),
  'one host with a damaged log': (random) => ({
    permanentFailure: false,
    plan: swaps(random, (atMs) =>
      random.below(3)
        ? []
        : [
            {
              atMs,
              kind: 'rot',
              host: 'h1',
              group: 'g1',
              entries: 1 + random.below(8),
              how: 'bits',
            },
          ],
    ),
  }),
  // No algorithm stays available then, so only safety is checked.
  'any lost disks and membership changes': (random) => ({
    beyondModel: true,
    recoveryMs: 2_000,
    plan: swaps(random, (atMs) => [
      random.below(3)
        ? membership(random, atMs)
        : { atMs, kind: 'wipe', host: `h${1 + random.below(4)}` },
    ]),
  }),
}

test.for(Object.keys(SCHEDULES))(
  'swaps keep every guarantee under %s',
  { timeout: 60_000 + 5_000 * SEEDS },
  async (name) => {
    const marks: Record<string, number> = {}
    const failures: string[] = []
    for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
      const run = await simulate({
        consensus,
        stateMachine: registerMap,
        workload: registerWorkload(),
        seed,
        members: 3,
        spares: 1,
        groups: 1,
        clients: 3,
        durationMs: DURATION_MS,
        driftMax: 0.04,
        reads: ['quorum', 'lease', { maxStalenessMs: 500 }],
        ...SCHEDULES[name]!(createRandom(seed).fork(name)),
      })
      if (run.failure !== undefined)
        failures.push(`SOAK_SEED=${seed}: ${String(run.failure.error).slice(0, 600)}`)
      for (const [mark, count] of run.marks)
        if (mark.startsWith('swap/')) marks[mark] = (marks[mark] ?? 0) + count
    }
    console.log(name, `from seed ${FIRST}`, marks)
    expect(failures).toEqual([])
    expectCoverage(() => {
      expect(marks['swap/seal/committed']).toBeGreaterThan(0)
    })
  },
)
