// Tells tests on the real clock from simulations, by the code of each test file and of the fixtures that it imports.
// The two kinds run one after the other, so that a simulation cannot delay an election on the real clock.
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { root } from '../setup.mjs'

/** Processes, threads, sockets, browsers, polling and the timers of the platform. */
const REAL_TIME =
  /'(?:node:(?:child_process|worker_threads|net|tls|https?)|ws|playwright-core)'|\b(?:webSockets|webSocketDialer|systemClock|setTimeout|setInterval)\b|\/eventually\b|\bexpect\s*\.poll\b|\bvi\.wait/

/** These use the system's clock unless they get another. */
const STARTS_HOST = /\b(?:openStore|createHost|createCluster|replicate|runHost|testStore)\(/
const OWN_CLOCK = /\b(?:ManualClock|manualClock|settlingClock)\b|'@quorate\/sim\b|\/sim\/src\//

/** @type {Map<string, { code: string, imports: string[] }>} */
const modules = new Map()

/**
 * A module's code without comments and type imports, and the fixtures and scripts that it imports.
 * @param {string} file as a path from the root
 */
function moduleAt(file) {
  const known = modules.get(file)
  if (known !== undefined) return known
  const code = readFileSync(join(root, file), 'utf8').replace(
    /^\s*(?:\/\/|\/?\*|import type .* from ).*$/gm,
    '',
  )
  const imports = [
    ...code.matchAll(/(?:from |import[ (])'(\.[^']*\.m?[jt]s|@quorate\/test-support\/[^']+)'/g),
  ]
    .map(([, name = '']) =>
      name.startsWith('.')
        ? posix.join(posix.dirname(file), name)
        : `${name.replace('@quorate/test-support', 'tests/support/src')}.ts`,
    )
    .filter(
      (path) => !/^packages\/[^/]+\/(?:src|dist)\//.test(path) && existsSync(join(root, path)),
    )
  modules.set(file, { code, imports })
  return { code, imports }
}

/**
 * The code of a test file, and of all that it imports from outside the sources of packages.
 * @param {string} file as a path from the root
 * @returns {string[]}
 */
export function codeOfTest(file) {
  const files = new Set([file])
  for (const one of files) for (const imported of moduleAt(one).imports) files.add(imported)
  return [...files].map((one) => moduleAt(one).code)
}

/**
 * The clock on which a test depends. A simulation that shares fixtures with real hosts has `simulated` in its name.
 * @param {string} file as a path from the root
 * @param {readonly string[]} [code]
 * @returns {'real-time' | 'simulated'} `simulated` also if it needs no clock
 */
export function clockOf(file, code = codeOfTest(file)) {
  if (/\bsimulated\b/.test(posix.basename(file))) return 'simulated'
  const has = (/** @type {RegExp} */ pattern) => code.some((text) => pattern.test(text))
  return has(REAL_TIME) || (has(STARTS_HOST) && !has(OWN_CLOCK)) ? 'real-time' : 'simulated'
}
