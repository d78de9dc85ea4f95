// Runs vitest with a time limit, in a process group of its own, so that hosts started by a test end with it.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { join } from 'node:path'
import { root } from '../setup.mjs'

const OUTPUT_MAX = 1 << 20

/** @type {Set<number | undefined>} */
const groups = new Set()

/** @param {number | undefined} pid */
function killGroup(pid) {
  if (pid === undefined) return
  try {
    // Windows has no process groups.
    process.kill(process.platform === 'win32' ? pid : -pid, 'SIGKILL')
  } catch {
    // The group has already ended.
  }
}

// A terminal does not deliver ctrl-C to other process groups.
for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM'])) {
  process.once(signal, () => {
    for (const pid of groups) killGroup(pid)
    process.exit(128 + constants.signals[signal])
  })
}

/**
 * Runs `vitest run` with one worker. `late` says that the time limit ended it.
 * @param {readonly string[]} args
 * @param {NodeJS.ProcessEnv} env added to the environment
 * @param {number} secondsMax
 * @returns {Promise<{ code: number | null, late: boolean, output: string }>}
 */
export async function runVitest(args, env, secondsMax) {
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs')
  const child = spawn(process.execPath, [vitest, 'run', '--maxWorkers=1', ...args], {
    cwd: root,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, NO_COLOR: '1', ...env },
  })
  groups.add(child.pid)
  let output = ''
  let late = false
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      output = (output + text).slice(-OUTPUT_MAX)
    })
  }
  const timer = setTimeout(() => {
    late = true
    killGroup(child.pid)
  }, secondsMax * 1_000)
  try {
    const [code] = await once(child, 'close')
    return { code, late, output }
  } finally {
    clearTimeout(timer)
    killGroup(child.pid)
    groups.delete(child.pid)
  }
}
