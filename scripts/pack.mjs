// `npm run pack -- NAME…`: builds packages and their dependencies, packs them as they would be published, and prints how to
// install them. File names such as `packed/quorate-raft.tgz` have no version, so install commands survive a release.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packedManual } from './packed-manual.mjs'
import { main, root, rootManifest, setupBuildTools } from './setup.mjs'
import { allPackages, publishedManifest, withDependencies } from './workspace.mjs'

/** @import { Package } from './workspace.mjs' */

const usage = `usage: npm run pack -- [NAME…]

Packs the named packages and their dependencies into packed/, or all packages without a name.`

/**
 * The file of a package: `quorate-raft.tgz` for `@quorate/raft`.
 * @param {string} name
 */
export function tarballOf(name) {
  return `${name.replace('@', '').replace('/', '-')}.tgz`
}

/**
 * Quotes an argument for a POSIX shell, if it needs that.
 * @param {string} text
 */
export function quoted(text) {
  return /^[\w@/.:-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`
}

/**
 * The commands that install packed packages in a project.
 * @param {string} folder of the tarballs
 * @param {readonly Package[]} packages
 */
export function installCommands(folder, packages) {
  const files = packages.map(({ name }) => quoted(join(folder, tarballOf(name)))).join(' ')
  return { npm: `npm install ${files}`, pnpm: `pnpm add ${files}` }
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
 * Writes the contents of a package's tarball to `target`.
 * @param {Package} source
 * @param {string} target
 */
function stage({ folder, path, manifest }, target) {
  for (const file of manifest.files)
    cpSync(join(path, file), join(target, file), { recursive: true })
  cpSync(join(root, 'LICENSE'), join(target, 'LICENSE'))
  const files = packedManual(folder, rootManifest().repository)
  const published = publishedManifest(manifest)
  if (files.size > 1) published.files.push('manual')
  files.set('package.json', `${JSON.stringify(published, null, 2)}\n`)
  for (const [file, content] of files) {
    mkdirSync(dirname(join(target, file)), { recursive: true })
    writeFileSync(join(target, file), content)
  }
}

/**
 * Packs built packages. Other tarballs in `folder` stay, because projects refer to them.
 * @param {string} folder
 * @param {readonly Package[]} packages
 */
export function pack(folder, packages = allPackages()) {
  const work = mkdtempSync(join(tmpdir(), 'quorate-stage-'))
  try {
    for (const one of packages) stage(one, join(work, one.folder))
    const folders = packages.map((one) => `./${one.folder}`).join(' ')
    run(`npm pack --loglevel=error --cache=.cache --no-update-notifier ${folders}`, work)
    for (const { name, manifest } of packages)
      cpSync(join(work, tarballOf(`${name}-${manifest.version}`)), join(folder, tarballOf(name)))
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

/** @param {string[]} names */
function packCommand(names) {
  if (names.includes('--help')) return console.log(usage)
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
  pack(folder, packages)
  console.log(`Packed ${packages.length} package${packages.length === 1 ? '' : 's'} into ${folder}`)
  const libraries =
    names.length === 0 ? ['quorate'] : names.filter((name) => name !== 'create-quorate')
  if (libraries.length > 0) {
    const { npm, pnpm } = installCommands(folder, withDependencies(libraries))
    console.log(`\nIn your project, run one of:\n\n  ${npm}\n\n  ${pnpm}`)
  }
  if (names.includes('create-quorate'))
    console.log(`\nTo create a project, run:\n\n  ${createCommand(folder)}`)
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  await main(() => packCommand(process.argv.slice(2)))
