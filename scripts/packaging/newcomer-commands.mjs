// Runs what a reader types: a block of shell commands to its end, or one that goes on until ctrl-C, which
// reaches every process that it has started, as on a terminal.
import { spawn } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { delimiter, join } from 'node:path'
import { otherNodes } from '../system/other-nodes.mjs'
import { quoted } from './pack.mjs'
import { root } from '../setup.mjs'

/** How long an installation or a start may take before it counts as one that hangs. */
const TIMEOUT_MS = 400_000
/** How many checks run at a time: they often wait for a registry. */
const CONCURRENCY = 3

/** The environment of a terminal outside of this repository: no settings and no tools of the npm that runs this. */
const environment = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) => !/^(?:npm_(?!config_)|PNPM_|NODE_(?:OPTIONS|PATH|ENV)$)/i.test(name),
  ),
)
/** The directories of that terminal's PATH. */
export const terminalPath = (process.env.PATH ?? '')
  .split(delimiter)
  .filter((directory) => !/node_modules|node-gyp-bin/.test(directory))

/**
 * A command that is running.
 * @typedef {object} Running
 * @property {(pattern: RegExp) => Promise<RegExpExecArray>} until resolves once what it prints matches
 * @property {() => Promise<string>} ended resolves with all that it printed; rejects unless it succeeds
 * @property {() => Promise<void>} terminate ends the shell alone, as `kill` does; rejects unless all it has started follows
 * @property {() => Promise<void>} interrupt presses ctrl-C, and resolves when it has ended
 */

/**
 * Starts shell commands.
 * @param {string} commands
 * @param {string} folder
 * @param {readonly string[]} tools directories with programs that come before others of their name
 * @returns {Running}
 */
export function start(commands, folder, tools = []) {
  const child = spawn('bash', ['-ec', commands], {
    cwd: folder,
    env: { ...environment, PATH: [...tools, ...terminalPath].join(delimiter) },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let output = ''
  /** @type {Set<() => void>} */
  const listeners = new Set()
  const notify = () => listeners.forEach((listener) => listener())
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      output += text
      notify()
    })
  }
  const signal = (/** @type {NodeJS.Signals} */ name) => {
    try {
      process.kill(-Number(child.pid), name)
    } catch {
      // All of its processes have ended.
    }
  }
  let isHung = false
  const hung = setTimeout(() => {
    isHung = true
    signal('SIGKILL')
  }, TIMEOUT_MS)
  /** @type {Promise<number | null>} */
  const closed = new Promise((resolve) =>
    child.once('close', (code) => {
      clearTimeout(hung)
      resolve(code)
    }),
  )
  return {
    until: (pattern) =>
      new Promise((resolve, reject) => {
        const look = () => {
          const found = pattern.exec(output)
          if (found === null) return
          listeners.delete(look)
          resolve(found)
        }
        listeners.add(look)
        look()
        child.once('close', () => reject(new Error(`$ ${commands}\n${output}`)))
      }),
    async ended() {
      const code = await closed
      if (code !== 0) throw new Error(`$ ${commands}\n${output}(exit code ${code})`)
      return output
    },
    async terminate() {
      child.kill('SIGTERM')
      // Its output ends with the last process that can write to it.
      await closed
      if (isHung) throw new Error(`$ ${commands}\n${output}(processes were left)`)
    },
    async interrupt() {
      signal('SIGINT')
      await closed
    },
  }
}

/**
 * Runs shell commands to their end.
 * @param {string} commands
 * @param {string} folder
 * @param {readonly string[]} tools
 */
export function run(commands, folder, tools = []) {
  return start(commands, folder, tools).ended()
}

/**
 * Runs all checks, a few at a time, and rejects with every failure.
 * @param {readonly { title: string, check: () => Promise<void> }[]} checks
 */
export async function runAll(checks) {
  const waiting = checks.values()
  /** @type {string[]} */
  const failures = []
  const worker = async () => {
    for (const { title, check } of waiting)
      await check().catch((error) => failures.push(`${title}\n${error.message}`))
  }
  await Promise.all(Array.from({ length: CONCURRENCY }, worker))
  if (failures.length > 0) throw new Error(failures.join('\n\n'))
}

/**
 * Creates a project without dependencies, and returns its directory.
 * @param {string} folder
 */
export function emptyProject(folder) {
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "private": true }\n')
  return folder
}

/**
 * Creates a directory for PATH that has only the workspace's pnpm, and returns it.
 * @param {string} parent
 */
export function pnpmTool(parent) {
  const bin = join(parent, 'bin')
  mkdirSync(bin)
  const pnpm = quoted(join(root, 'node_modules', 'pnpm', 'bin', 'pnpm.cjs'))
  // Most of a small installation is the compilation of pnpm itself, which newer Nodes can cache.
  const node = quoted([...otherNodes().values()].at(-1) ?? 'node')
  const command = `NODE_COMPILE_CACHE=${quoted(join(parent, 'compiled'))} exec ${node} ${pnpm} "$@"`
  writeFileSync(join(bin, 'pnpm'), `#!/bin/sh\n${command}\n`, { mode: 0o755 })
  return bin
}

/**
 * @param {number} port
 * @returns {Promise<boolean>}
 */
function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

let nextPort = 20_000 + (process.pid % 500) * 20

/** The first port of a cluster: it, the five next ones, and three 100 above are free. */
export async function freePort() {
  for (;;) {
    const port = nextPort
    nextPort += 6
    const all = [0, 1, 2, 3, 4, 5, 100, 101, 102].map((more) => isFree(port + more))
    if ((await Promise.all(all)).every(Boolean)) return port
  }
}
