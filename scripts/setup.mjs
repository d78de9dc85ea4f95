// Installs what the lockfile names, with the pnpm that package.json pins, and does nothing at
// all when that has already happened: a second `npm start` must not wait for an installer.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The folder that holds the workspace. */
export const root = dirname(dirname(fileURLToPath(import.meta.url)))

const stamp = join(root, 'node_modules', '.quorate-setup')
const buildToolsStamp = join(root, 'node_modules', '.quorate-build-tools')
const groups = ['packages', 'apps', 'tests']

/** The root's package.json. */
export function rootManifest() {
  return JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
}

/** Every package.json of the workspace, relative to the root. */
function manifests() {
  const nested = groups
    .filter((group) => existsSync(join(root, group)))
    .flatMap((group) =>
      readdirSync(join(root, group)).map((name) => `${group}/${name}/package.json`),
    )
  return [
    'package.json',
    'docs/package.json',
    'examples/package.json',
    'scripts/package.json',
    'scripts/build-tools/package.json',
    ...nested,
  ]
    .filter((file) => existsSync(join(root, file)))
    .toSorted()
}

/** Changes whenever an install could have something to do. */
function fingerprint() {
  const hash = createHash('sha256')
  hash.update(process.version)
  for (const file of ['pnpm-lock.yaml', 'pnpm-workspace.yaml', ...manifests()]) {
    hash.update(`${file}\n${readFileSync(join(root, file), 'utf8')}\n`)
  }
  return hash.digest('hex')
}

/**
 * Whether an earlier run installed exactly this, and it is still there.
 * @param {string} wanted
 */
function isInstalled(wanted) {
  if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== wanted) return false
  return manifests().every((file) => {
    const { dependencies, devDependencies } = JSON.parse(readFileSync(join(root, file), 'utf8'))
    if (Object.keys({ ...dependencies, ...devDependencies }).length === 0) return true
    return existsSync(join(root, dirname(file), 'node_modules'))
  })
}

/**
 * The pinned pnpm: the installed one when there is one, otherwise npx fetches it.
 * @returns {[command: string, args: string[]]}
 */
function pnpmCommand() {
  const [, version] = rootManifest().packageManager.split('@')
  const installed = join(root, 'node_modules', 'pnpm')
  if (existsSync(join(installed, 'package.json'))) {
    const found = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8')).version
    if (found === version) return [process.execPath, [join(installed, 'bin', 'pnpm.cjs')]]
  }
  const npx = process.platform === 'win32' ? 'npx.cmd' : 'npx'
  return [npx, ['--yes', '--prefer-offline', `pnpm@${version}`]]
}

/**
 * Runs `pnpm install`; throws with pnpm's own output on the terminal when that fails.
 * @param {string[]} filters
 */
function install(filters) {
  const [command, args] = pnpmCommand()
  const result = spawnSync(
    command,
    [
      ...args,
      'install',
      ...filters,
      '--frozen-lockfile',
      '--prefer-offline',
      '--reporter=append-only',
      '--config.confirmModulesPurge=false',
    ],
    {
      cwd: root,
      encoding: 'utf8',
      // On a terminal its progress is seen as it happens.
      stdio: ['ignore', process.stdout.isTTY ? 'inherit' : 'pipe', 'pipe'],
      maxBuffer: 1 << 28,
      // A shell would split the path of Node at the space in "Program Files".
      shell: command.endsWith('.cmd'),
    },
  )
  if (result.status !== 0) {
    process.stderr.write(`${result.stdout ?? ''}${result.stderr ?? ''}`)
    const reason = result.error?.message ?? `pnpm ended with code ${result.status ?? result.signal}`
    throw new Error(`the installation failed: ${reason}`)
  }
}

/** Installs the dependencies of the whole workspace, if needed. */
export function setup() {
  const wanted = fingerprint()
  if (isInstalled(wanted)) return
  console.log('Installing dependencies (only when the lockfile has changed) …')
  install([])
  // The caches of earlier installations are never read again.
  rmSync(join(root, 'node_modules/.experimental-vitest-cache'), { recursive: true, force: true })
  writeFileSync(stamp, wanted)
}

/** Installs only what builds the packages, if needed. A full installation is kept complete. */
export function setupBuildTools() {
  if (existsSync(stamp)) return setup()
  const wanted = fingerprint()
  if (existsSync(buildToolsStamp) && readFileSync(buildToolsStamp, 'utf8') === wanted) return
  console.log('Installing the build tools …')
  install(['--filter=.', '--filter=@quorate/build-tools', '--prod=false'])
  writeFileSync(buildToolsStamp, wanted)
}

/**
 * Runs one command of this repository and turns a failure into a message and an exit code.
 * @param {() => unknown} body
 */
export async function main(body) {
  try {
    await body()
  } catch (error) {
    console.error(error instanceof Error ? error.message : error)
    process.exitCode = 1
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main(() => setup())
