// What the sweeps of all algorithms have in common: how many seeds, which faults, how each history is
// judged, what is printed, and what is left behind where a seed fails.
import { mkdtempSync, readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ConsensusFactory, Random } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { SimulateOptions, SweepOptions, SweepResult, Variation } from '@quorate/sim'
import {
  diagram,
  faultKinds,
  guidedSweep,
  registerMap,
  registerWorkload,
  simulate,
  sweep,
} from '@quorate/sim'
import { sampled } from '../sample.ts'
import type { KeptSeed } from './kept-seeds.ts'
import { keptSeeds } from './kept-seeds.ts'
import type { Verdicts } from './judge.ts'
import { registerJudge } from './judge.ts'

/** Clocks of two hosts may differ by twice as much, which is less than leases allow for. */
const DRIFT_MAX = 0.04

/** The names of the algorithms. */
export type AlgorithmName = 'raft' | 'paxos'

/** What draws the settings of an algorithm for a run, and what it does not promise. */
export const algorithms: Readonly<
  Record<
    AlgorithmName,
    Pick<SimulateOptions, 'promises'> & {
      consensus(random: Random, timeoutMinMs?: number): ConsensusFactory
    }
  >
> = {
  raft: {
    consensus(random, timeoutMinMs = 150) {
      const own = random.fork('raft')
      const electionTimeoutMs = timeoutMinMs + own.below(1_000 - timeoutMinMs)
      return raft({
        electionTimeoutMs,
        heartbeatIntervalMs: Math.max(10, Math.floor(electionTimeoutMs / (3 + own.below(8)))),
        preVote: own.fraction() < 0.7,
        hibernateAfterMs: drawnPause(own),
        checkQuorum: true,
        clockDriftMax: 0.1,
      })
    },
  },
  paxos: {
    consensus(random, timeoutMinMs = 150) {
      const own = random.fork('paxos')
      const electionTimeoutMs = timeoutMinMs + own.below(1_000 - timeoutMinMs)
      return paxos({
        electionTimeoutMs,
        heartbeatIntervalMs: Math.max(10, Math.floor(electionTimeoutMs / (3 + own.below(8)))),
        quorumReads: own.fraction() < 0.3,
        hibernateAfterMs: drawnPause(own),
        clockDriftMax: 0.1,
      })
    },
    // A ballot names its leader, a round does not, and an entry is decided again in later rounds.
    promises: { leaderPerEpoch: false, epochsAgree: false },
  },
}

/** In three runs of ten, groups sleep when they were idle for so long. */
function drawnPause(random: Random): number {
  const [sleeps, pauseMs] = [random.fraction() < 0.3, 50 + random.below(1_000)]
  return sleeps ? pauseMs : 0
}

/** How runs of an algorithm are simulated, all but the seed. */
export function settingsOf(name: AlgorithmName): Omit<SimulateOptions, 'seed'> {
  return {
    ...algorithms[name],
    stateMachine: registerMap,
    workload: registerWorkload(),
    canonicalSnapshots: true,
    driftMax: DRIFT_MAX,
    reads: ['quorum', 'lease', 'quorum', { maxStalenessMs: 500 }],
    faults: faultKinds,
  }
}

/** What changes for hosts that are far apart, with round trips that an election timeout just allows. */
export function distantOf(name: AlgorithmName): Partial<SweepOptions> {
  return {
    consensus: (random) => algorithms[name].consensus(random, 800),
    distances: { roundTripMaxMs: 750, bytesPerSecondMin: 4_000 },
    steadyWrites: true,
    recoveryMs: 120_000,
  }
}

/** What a sweep came to, and what the checker said of its histories. */
export type JudgedSweep = SweepResult & { readonly verdicts: Verdicts }

/** Runs the seeds that the environment asks for. */
export async function sweepOf(
  name: AlgorithmName,
  change: Partial<SweepOptions> = {},
  seeds = Number(process.env.SIM_SEEDS ?? sampled(25)),
  test = change.storage === undefined ? `${name}.long.test.ts` : `files.long.test.ts -t ${name}`,
): Promise<JudgedSweep> {
  const firstSeed = Number(process.env.SIM_FIRST_SEED ?? 1)
  const verdicts: Verdicts = { ok: 0, unknown: 0 }
  const started = performance.now()
  const result = await (process.env.SIM_GUIDED === '1' ? guided : sweep)({
    ...settingsOf(name),
    variations: JSON.parse(process.env.SIM_VARIATIONS ?? '[]') as Variation[],
    judge: registerJudge(verdicts),
    ...change,
    firstSeed,
    seeds,
    recheck: seeds < 100 ? 0.1 : 0.05,
    minimiseRuns: Number(process.env.SIM_MINIMISE ?? 100),
    replay: (seed, variations) =>
      `${variations === undefined ? '' : `SIM_VARIATIONS='${JSON.stringify(variations)}' `}SIM_FIRST_SEED=${seed} SIM_SEEDS=1 npx vitest run tests/integration/test/simulation/hosts/${test}`,
    async onFailure({ minimised }) {
      const { recording } = await simulate({ ...minimised.options, record: true })
      if (recording === undefined) return undefined
      const file = join(tmpdir(), `quorate-${name}-${minimised.options.seed}.html`)
      writeFileSync(file, diagram(recording))
      return `picture: ${file}`
    },
  })
  const seconds = (performance.now() - started) / 1_000
  const perSecond = (result.simulatedMs / 1_000 / seconds).toFixed(0)
  console.log(
    `${name}: seeds ${firstSeed} to ${firstSeed + result.seeds - 1}, ${(result.seeds / seconds).toFixed(1)} a second, ` +
      `${result.rechecked} of them twice, ${(result.simulatedMs / 1_000).toFixed(0)} simulated seconds, ${perSecond} a second, ` +
      `${result.events} events, ${result.committed} commits, ${result.operations} operations, ` +
      `${verdicts.ok} histories linearizable, ${verdicts.unknown} undecided, faults ${JSON.stringify(result.faults)}`,
  )
  for (const failure of result.failures) console.error(failure)
  return { ...result, failures: result.failures.map(headline), verdicts }
}

/** A guided sweep, whose missed pairs are left in a file. */
async function guided(options: SweepOptions): Promise<SweepResult> {
  const result = await guidedSweep(options)
  const file = join(mkdtempSync(join(tmpdir(), 'quorate-pairs-')), 'missed.txt')
  writeFileSync(file, result.missedPairs.map((pair) => `${pair}\n`).join(''))
  console.log(
    `guided: ${result.varied} runs varied, ${result.kept} kept, ${result.marks.size} marks, ${result.pairs.size} pairs; ` +
      `${result.missedPairs.length} pairs were not reached: ${file}`,
  )
  return result
}

/** What an assertion shows of a failure that was printed: what broke, and how to see it again. */
function headline(failure: string): string {
  const lines = failure.split('\n')
  const again = lines.find((line) => line.startsWith('replay: '))
  return [...lines.slice(0, 2), ...(again === undefined ? [] : [again])].join('\n')
}

/** Runs the seeds that once found something; each is as it was found, but for what has been mended. */
export function keptOf(name: AlgorithmName): readonly KeptSeed[] {
  return keptSeeds.filter(({ algorithm }) => algorithm === name)
}

/** The names of all coverage marks in the sources of some packages. */
export function marksIn(packages: readonly string[]): readonly string[] {
  const names = packages.flatMap((name) => {
    const folder = fileURLToPath(new URL(`../../../../../packages/${name}/src/`, import.meta.url))
    return readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .flatMap((file) => {
        const found = readFileSync(join(folder, file), 'utf8').matchAll(/\bmark\('([^']+)'/g)
        return [...found].map(([, mark]) => mark as string)
      })
  })
  return [...new Set(names)].toSorted()
}
