// `npm run pack -- NAME…`: builds packages and their dependencies, packs them, and prints how to
// install them. File names such as `packed/quorate-raft.tgz` have no version, so install commands survive a release.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync } from 'node:fs'
import { rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { packedManual } from './packed-manual.mjs'
import { main, root, rootManifest, setupBuildTools } from '../setup.mjs'
import { allPackages, localManifest, pnpmAdd, publishedManifest } from './workspace.mjs'
import { registryName, withDependencies } from './workspace.mjs'

/** @import { Package } from './workspace.mjs' */

const usage = `usage: npm run pack -- [--for-registry] [NAME…]

Packs the named packages and their dependencies into packed/, or all packages without a name.

  --for-registry  pack for npm publish, instead of for installing the files`

/**
 * The file of a package: `quorate-raft.tgz` for `@quorate/raft`.
 * @param {string} name
 */
export function tarballOf(name) {
  return `${name.replace('@', '').replace('/', '-')}.tgz`
}

/**
 * Quotes a path for the platform's shell, if it needs that.
 * @param {string} text
 * @param {NodeJS.Platform} platform
 */
export function quoted(text, platform = process.platform) {
  // Only double quotes work in both cmd.exe and PowerShell. A Windows path cannot contain them.
  if (platform === 'win32') return /^[\w/\\.:-]+$/.test(text) ? text : `"${text}"`
  return /^[\w@/.:-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`
}

/**
 * The commands that install packed packages in a project.
 * @param {string} folder of the tarballs
 * @param {readonly Package[]} packages
 */
export function installCommands(folder, packages) {
  const files = packages.map(({ name }) => quoted(join(folder, tarballOf(name)))).join(' ')
  return {
    npm: `npm install ${files}`,
    pnpm: `${pnpmAdd(packages)} ${files}`,
    yarn: `yarn add ${files}`,
    bun: `bun add ${files}`,
  }
}

/**
 * The command that creates the project `notes` from packed packages.
 * @param {string} folder of the tarballs
 */
export function createCommand(folder) {
  const file = (/** @type {string} */ name) => quoted(join(folder, tarballOf(name)))
  return `npx --yes --package=${file('create-quorate')} create-quorate notes --quorate ${file('quorate')}`
}

/**
 * Runs a shell command with the workspace's tools, and shows its output only if it fails.
 * @param {string} command
 * @param {string} cwd
 */
function run(command, cwd) {
  const PATH = [join(root, 'node_modules', '.bin'), process.env.PATH].join(delimiter)
  const env = { ...process.env, PATH }
  const result = spawnSync(command, { cwd, env, shell: true, encoding: 'utf8' })
  if (result.status !== 0)
    throw result.error ?? new Error(`${command} failed in ${cwd}\n${result.stdout}${result.stderr}`)
}

/**
 * Makes the command's hints name the published package. It can run from npx's cache, where `npx --no quorate` does not find it.
 * @param {string} code
 */
export function withRegistryHints(code) {
  return code.replaceAll('npx --no quorate ', `npx ${registryName('quorate')} `)
}

/** @param {string} dist */
function renameInHints(dist) {
  for (const file of readdirSync(dist, { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.js')) continue
    const code = readFileSync(join(dist, file), 'utf8')
    const renamed = withRegistryHints(code)
    if (renamed !== code) writeFileSync(join(dist, file), renamed)
  }
}

/**
 * Writes the contents of a package's tarball to `target`.
 * @param {Package} source
 * @param {string} target
 * @param {boolean} forRegistry
 * @returns {string} the name of the file that `npm pack` makes of it
 */
function stage({ folder, path, manifest }, target, forRegistry) {
  for (const file of manifest.files)
    cpSync(join(path, file), join(target, file), { recursive: true })
  cpSync(join(root, 'LICENSE'), join(target, 'LICENSE'))
  if (forRegistry) rmSync(join(target, 'dist', 'lua'), { recursive: true, force: true })
  if (forRegistry && folder === 'quorate') renameInHints(join(target, 'dist'))
  const files = packedManual(folder, rootManifest().repository, { forRegistry })
  const packed = forRegistry ? publishedManifest(manifest) : localManifest(manifest)
  if (files.size > 1) packed.files.push('manual')
  files.set('package.json', `${JSON.stringify(packed, null, 2)}\n`)
  for (const [file, content] of files) {
    mkdirSync(dirname(join(target, file)), { recursive: true })
    writeFileSync(join(target, file), content)
  }
  return tarballOf(`${packed.name}-${packed.version}`)
}

/**
 * Packs built packages. Other tarballs in `folder` stay, because projects refer to them.
 * @param {string} folder
 * @param {readonly Package[]} packages
 * @param {{ forRegistry?: boolean }} options
 */
export function pack(folder, packages = allPackages(), { forRegistry = false } = {}) {
  const work = mkdtempSync(join(tmpdir(), 'quorate-stage-'))
  try {
    const files = new Map(
      packages.map((one) => [stage(one, join(work, one.folder), forRegistry), tarballOf(one.name)]),
    )
    const folders = packages.map((one) => `./${one.folder}`).join(' ')
    run(`npm pack --loglevel=error --cache=.cache --no-update-notifier ${folders}`, work)
    for (const [versioned, file] of files) cpSync(join(work, versioned), join(folder, file))
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/**
 * Provides the tarballs for a check. CI packs once for all checks, and names the folder in `QUORATE_PACKED`.
 * @param {string} folder
 * @param {readonly Package[]} [packages]
 */
export function packForCheck(folder, packages) {
  const packed = process.env.QUORATE_PACKED
  if (packed === undefined) pack(folder, packages)
  else cpSync(packed, folder, { recursive: true })
}

/** @param {string[]} args */
function packCommand(args) {
  const { values, positionals: names } = parseArgs({
    args,
    allowPositionals: true,
    options: { 'for-registry': { type: 'boolean' }, help: { type: 'boolean' } },
  })
  if (values.help) return console.log(usage)
  const forRegistry = values['for-registry'] === true
  const packages = names.length === 0 ? allPackages() : withDependencies(names)
  setupBuildTools()
  for (const { name, path, manifest } of packages) {
    if (manifest.scripts?.build === undefined) continue
    console.log(`Building ${name} …`)
    run(manifest.scripts.build, path)
  }
  const folder = join(root, 'packed')
  // A release publishes every file in the folder.
  if (names.length === 0) rmSync(folder, { recursive: true, force: true })
  pack(folder, packages, { forRegistry })
  console.log(`Packed ${packages.length} package${packages.length === 1 ? '' : 's'} into ${folder}`)
  if (forRegistry) return
  const libraries =
    names.length === 0 ? ['quorate'] : names.filter((name) => name !== 'create-quorate')
  if (libraries.length > 0) {
    const commands = Object.values(installCommands(folder, withDependencies(libraries)))
    console.log(`\nIn your project, run one of:\n\n  ${commands.join('\n\n  ')}`)
  }
  if (names.includes('create-quorate'))
    console.log(`\nTo create a project, run:\n\n  ${createCommand(folder)}`)
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  await main(() => packCommand(process.argv.slice(2)))
