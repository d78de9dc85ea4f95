// The commands with which `.ci/run` keeps its record:
// `record.mjs DIRECTORY begin SETTINGS [--resume]`, `… passed GROUP`, `… pending GROUP TIER [CLOCK]` and `… end`.
import { sampleSizes, seedVariables, testFiles } from '../tiers.mjs'
import { clockOf } from '../vitest/test-clocks.mjs'
import { beginRun, endRun, readResults } from './run-record.mjs'

const [directory = '', command, ...args] = process.argv.slice(2)
const resultsOfGroup = () => readResults(directory).filter(({ group }) => group === args[0])

if (command === 'begin') {
  const variables = [...Object.keys(sampleSizes), ...seedVariables]
    .filter((name) => name in process.env)
    .map((name) => `${name}=${process.env[name]}`)
  const settings = [args[0]?.trim(), process.version, process.platform, ...variables].join(' ')
  console.log(beginRun(directory, { settings, resumes: args[1] === '--resume' }))
} else if (command === 'passed') {
  console.log(String(resultsOfGroup().reduce((sum, { passed }) => sum + passed, 0)))
} else if (command === 'pending') {
  const [, tier, clock] = args
  const done = new Set(resultsOfGroup().map(({ name }) => name))
  for (const file of testFiles(tier))
    if (!done.has(file) && (clock === undefined || clockOf(file) === clock)) console.log(file)
} else if (command === 'end') {
  for (const name of endRun(directory))
    console.log(
      `INTERMITTENT: ${name} failed in the previous run, and no change explains why it passes now`,
    )
} else {
  throw new Error(`the command must be begin, passed, pending or end, got "${command}"`)
}
