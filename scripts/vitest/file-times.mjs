// Runs before each test file if TEST_TIMES names a file, and appends a row to it: elapsed seconds, processor seconds
// of the worker, processor seconds of the processes that it started, and the path of the test file.
import { appendFileSync, readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { afterAll, expect } from 'vitest'

/** Only Linux reports the time of child processes that have ended. */
function childSeconds() {
  if (process.platform !== 'linux') return 0
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? []
  return (Number(fields[13]) + Number(fields[14])) / 100
}

function seconds() {
  const { user, system } = process.cpuUsage()
  return [process.uptime(), (user + system) / 1e6, childSeconds()]
}

const before = seconds()
const [root, report] = [process.cwd(), String(process.env.TEST_TIMES)]

afterAll(() => {
  const spent = seconds().map((now, at) => (now - Number(before[at])).toFixed(1))
  const file = relative(root, String(expect.getState().testPath))
  appendFileSync(report, `${[...spent, file].join('\t')}\n`)
})
