// `npm run mutants`: runs mutants against their killers, and reports survivors and stale mutants.
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { bundle } from '../../../scripts/build/bundle.mjs'
import { shuffled } from '../../../scripts/soak/shuffled.mjs'
import { killerName, killersOf, readLists, staleReason } from './lists.mjs'
import { tryKiller } from './trial.mjs'

const usage = `usage: npm run mutants -- [options]
  --only ID[,ID]      these mutants
  --package NAME      the mutants of one folder or list, such as raft or raft-log
  --sample N          so many, drawn at random
  --budget SECONDS    run them in random order until this time is used up
  --seed TEXT         decides what is drawn (default: 1)
  --first             one killer for each is enough: the first
  --baseline          first see that the killers pass without a mutant
  --jobs N            how many at a time (default: one for each core)
  --seconds N         the longest that one killer may take (default 180)
  --stale             report the mutants that no longer apply, and run nothing
  --list              name them and run nothing`

/** The mutants without which a run shows nothing: one that must be found, one that cannot be. */
const CANARIES = 'canary'

/**
 * @typedef {import('./lists.mjs').Mutant} Mutant
 * @typedef {import('./mutant.ts').Killer} Killer
 * @typedef {{ list: import('./lists.mjs').List, mutant: Mutant, killer: Killer }} Job
 */

/**
 * Runs the jobs, so many at a time, and hands over what came of each.
 * @param {Job[]} jobs
 * @param {number} width
 * @param {(job: Job) => Promise<void>} run
 */
async function atOnce(jobs, width, run) {
  const left = [...jobs]
  const lane = async () => {
    for (let job = left.shift(); job !== undefined; job = left.shift()) await run(job)
  }
  await Promise.all(Array.from({ length: width }, lane))
}

/**
 * Whether a trial ended as the mutant says that it must.
 * @param {Mutant} mutant
 * @param {import('./trial.mjs').Trial} trial
 */
function isRight(mutant, { outcome }) {
  if (mutant.survives !== undefined) return outcome === 'survived'
  return outcome === 'killed' || (outcome === 'hangs' && mutant.hangs === true)
}

/** @param {readonly Job[]} jobs @param {number} secondsMax */
async function baseline(jobs, secondsMax) {
  const killers = new Map(jobs.map(({ killer }) => [killerName(killer), killer]))
  for (const [name, killer] of killers) {
    const trial = await tryKiller(undefined, killer, secondsMax)
    if (trial.outcome !== 'survived') {
      console.error(trial.detail)
      throw new Error(`without a mutant, this killer is ${trial.outcome}: ${name}`)
    }
  }
  console.log(`${killers.size} killers pass without a mutant`)
}

async function main() {
  const { values } = parseArgs({
    options: {
      only: { type: 'string' },
      package: { type: 'string' },
      sample: { type: 'string' },
      budget: { type: 'string' },
      seed: { type: 'string' },
      first: { type: 'boolean' },
      baseline: { type: 'boolean' },
      jobs: { type: 'string' },
      seconds: { type: 'string' },
      stale: { type: 'boolean' },
      list: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  })
  if (values.help === true) return console.log(usage)
  const lists = await readLists()
  const all = lists.flatMap((list) =>
    list.mutants.flatMap((mutant) =>
      killersOf(mutant)
        .slice(0, values.first === true ? 1 : undefined)
        .map((killer) => ({ list, mutant, killer })),
    ),
  )
  const only = values.only?.split(',')
  const unknown = (only ?? []).filter((id) => !all.some(({ mutant }) => mutant.id === id))
  if (unknown.length > 0) throw new Error(`there is no mutant ${unknown.join(', ')}`)
  const chosen = all.filter(
    ({ list, mutant }) =>
      (only === undefined || only.includes(mutant.id)) &&
      (values.package === undefined || [list.folder, list.name].includes(values.package)),
  )
  if (chosen.length === 0) throw new Error(`there are no mutants of ${values.package}`)
  const stale = reportStale(chosen)
  if (values.stale === true) return undefined
  const seed = values.seed ?? '1'
  const canaries = all.filter(({ list }) => list.name === CANARIES)
  const rest = chosen.filter(({ list, mutant }) => list.name !== CANARIES && !stale.has(mutant))
  const isDrawn = values.sample !== undefined || values.budget !== undefined
  const drawn = isDrawn ? shuffled(rest, seed).slice(0, Number(values.sample ?? Infinity)) : rest
  const jobs = [...canaries, ...drawn]
  if (isDrawn) console.log(`drawing from ${rest.length} trials with --seed ${seed}`)
  if (values.list === true) {
    for (const { mutant, killer } of jobs) console.log(`${mutant.id}  ${killerName(killer)}`)
    return undefined
  }
  // Otherwise, several trials would build the command at once.
  await bundle()
  await runAll(jobs, {
    width: Number(values.jobs ?? availableParallelism()),
    secondsMax: Number(values.seconds ?? 180),
    isFirstBare: values.baseline === true,
    budget: Number(values.budget ?? Infinity),
  })
}

/**
 * Prints and returns the mutants that no longer apply.
 * @param {readonly Job[]} jobs
 */
function reportStale(jobs) {
  const mutants = [...new Set(jobs.map(({ mutant }) => mutant))]
  const stale = mutants.filter((mutant) => staleReason(mutant) !== undefined)
  for (const mutant of stale) console.log(`stale  ${staleReason(mutant)}`)
  console.log(`${stale.length} of ${mutants.length} mutants are stale`)
  return new Set(stale)
}

/**
 * @param {Job[]} jobs
 * @param {{ width: number, secondsMax: number, isFirstBare: boolean, budget: number }} options
 */
async function runAll(jobs, { width, secondsMax, isFirstBare, budget }) {
  if (isFirstBare) await baseline(jobs, secondsMax)
  /** @type {string[]} */
  const wrong = []
  let right = 0
  await atOnce(jobs, width, async ({ mutant, killer }) => {
    const secondsLeft = budget - performance.now() / 1_000
    if (secondsLeft <= 0) return
    const trial = await tryKiller(mutant.id, killer, secondsMax, secondsLeft)
    // A trial that the budget interrupted has no verdict.
    if (trial.seconds >= secondsLeft) return
    const name = killerName(killer)
    const { outcome, seconds, seeds, test } = trial
    const isFine = isRight(mutant, trial)
    console.log(
      `${isFine ? 'ok    ' : 'WRONG '} ${outcome.padEnd(8)} ${mutant.id.padEnd(44)} ${seconds.toFixed(1).padStart(6)} s` +
        `${seeds === undefined ? '' : `  ${seeds} seeds`}  ${test ?? name}`,
    )
    if (isFine) right++
    else {
      wrong.push(`${mutant.id} is ${outcome} by ${name}`)
      if (outcome === 'broken') console.log(trial.detail.replace(/^/gm, '    | '))
    }
  })
  for (const line of wrong) console.error(`wrong: ${line}`)
  console.log(`${right} of ${right + wrong.length} trials ended as they must`)
  if (wrong.length > 0) process.exitCode = 1
}

await main().catch((error) => {
  console.error(error instanceof Error ? error.message : error)
  console.error(usage)
  process.exitCode = 2
})
