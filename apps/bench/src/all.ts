// Runs the suites of the performance page in order, continues after a failure, and prints the duration of each step.
//
//   bench all [STEP…] [--long] [--list] [--timeout SECONDS]
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { checkInteger } from '@quorate/core/internal'
import { runStep } from './all/run-step.ts'
import { LONG_STEPS, STEPS } from './all/steps.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    long: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    timeout: { type: 'string', default: '3600' },
  },
})
const BENCH = join(import.meta.dirname, '../bench.mjs')
const timeoutMs = 1_000 * checkInteger('--timeout', Number(values.timeout), 1)
const steps = { ...STEPS, ...LONG_STEPS }
const names = positionals.length > 0 ? positionals : Object.keys(values.long ? steps : STEPS)
for (const name of names) {
  if (!Object.hasOwn(steps, name))
    throw new Error(`a step must be one of ${Object.keys(steps).join(', ')}, got "${name}"`)
}

async function runAll(): Promise<void> {
  const rows: { step: string; result: string; seconds: number }[] = []
  let current = new AbortController()
  // The signals of a terminal do not reach the process group of a step.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => current.abort('interrupted'))
  for (const step of names) {
    console.log(`\n== ${step}: bench ${steps[step]}`)
    current = new AbortController()
    const timer = setTimeout(() => current.abort('timed out'), timeoutMs)
    const beganMs = performance.now()
    const isOk = await runStep(BENCH, steps[step]!, current.signal)
    clearTimeout(timer)
    const result = isOk ? 'ok' : String(current.signal.reason ?? 'failed')
    const seconds = Math.round((performance.now() - beganMs) / 1_000)
    console.log(`== ${step}: ${result} after ${seconds} s`)
    rows.push({ step, result, seconds })
    if (result === 'interrupted') break
  }
  console.table(rows)
  const missing = names.filter((_, at) => rows[at]?.result !== 'ok')
  if (missing.length === 0) return
  console.error(`To repeat the steps that did not finish: bench all ${missing.join(' ')}`)
  process.exitCode = 1
}

if (values.list) for (const name of names) console.log(`${name}: bench ${steps[name]}`)
else await runAll()
