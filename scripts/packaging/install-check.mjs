// `npm run install-check -- [--npm] [NAME…]`: installs each package alone in an empty project, imports its entry points, and runs its
// README's example. Without names it checks all packages, and also `npm run pack` in a fresh clone of the last commit.
// It installs with pnpm, which needs a third of npm's processor time, unless `--npm` is given.
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { deepStrictEqual } from 'node:assert'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { MANAGERS, toolsOf, withoutRegistry } from './installers.mjs'
import { emptyProject, freePort, pnpmTool, run, runAll, start } from './newcomer-commands.mjs'
import { otherNodes } from '../system/other-nodes.mjs'
import { entryPoints } from './pack-consumer.mjs'
import { installCommands, packForCheck, quoted } from './pack.mjs'
import { readmeOf, runExample } from './package-readme.mjs'
import { checkLua } from './packed-lua.mjs'
import { main, root } from '../setup.mjs'
import { allPackages, catalogVersion, withDependencies } from './workspace.mjs'

/** @import { Package } from './workspace.mjs' */

/**
 * Runs the example of `kv-etcd` with its addresses replaced by that of a new etcd server.
 * @param {string} code
 * @param {string} project
 */
async function runOnEtcd(code, project) {
  const port = await freePort()
  const [client, peer] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${port + 1}`]
  const local = code.replace(/addresses: \[[^\]]*\]/, `addresses: ['${client}']`)
  if (local === code) throw new Error('the example must have a list of addresses')
  const urls = `--listen-client-urls ${client} --advertise-client-urls ${client} --listen-peer-urls ${peer}`
  const etcd = start(`exec etcd ${urls}`, project)
  try {
    await etcd.until(/ready to serve client requests/)
    await runExample(local, project)
  } finally {
    await etcd.interrupt()
  }
}

/**
 * Imports every entry point of an installed package, and checks that it takes part in the version check.
 * @param {Package} subject
 * @param {string} project
 */
async function importAll({ name, path, manifest }, project) {
  const program = [
    `globalThis[Symbol.for('@quorate/versions')] = new Map([['0.0.1', 'quorate']])`,
    ...entryPoints(path, name).map((entry) => `await import('${entry}')`),
  ]
  writeFileSync(join(project, 'entries.mjs'), program.join('\n'))
  const output = await run('node entries.mjs', project)
  const built = readFileSync(join(project, 'node_modules', name, manifest.main), 'utf8')
  if (
    !output.includes('QUORATE_MIXED_VERSIONS') ||
    !built.includes(`("${name}", "${manifest.version}")`)
  )
    throw new Error(`no warning about mixed versions\n${output}`)
}

/**
 * @param {Package} subject
 * @param {string} project
 * @param {{ packed: string, manager: 'npm' | 'pnpm', tools: string[] }} installer
 */
async function checkPackage(subject, project, { packed, manager, tools }) {
  const install = (/** @type {Package[]} */ packages, more = '') =>
    run(`${installCommands(packed, packages)[manager]} ${more} --prefer-offline`, project, tools)
  const { names, libraries, code } = readmeOf(subject.folder)
  const alone = withDependencies([subject.name])
  const pinned = libraries.map((name) => `${name}@${catalogVersion(name)}`).join(' ')
  await install(alone, pinned)
  await importAll(subject, project)
  // Only now, so that the example's other packages cannot hide an undeclared dependency.
  const others = withDependencies(names).filter(
    ({ name }) => !alone.some((one) => one.name === name),
  )
  if (others.length > 0) await install(others)
  if (subject.folder === 'resp') await checkLua('@quorate/resp', project)
  if (subject.folder === 'quorate') await checkLua('quorate/resp', project)
  if (subject.folder === 'kv-etcd') return runOnEtcd(code, project)
  // Node 20 has no `node:sqlite`, and the other driver takes minutes to compile.
  const nodes = subject.folder === 'storage-sqlite' ? [...otherNodes().values()].slice(-1) : []
  return runExample(code, project, nodes.map(dirname))
}

/**
 * Packs `ring` in a fresh clone whose path needs quoting, and runs the printed command of every package manager.
 * @param {string} work
 */
async function checkFreshClone(work) {
  const clone = join(work, "Ada's clone")
  await run(`git clone --quiet ${quoted(root)} ${quoted(clone)}`, work)
  const output = await run('npm run pack -- ring', clone)
  deepStrictEqual(readdirSync(join(clone, 'packed')), ['quorate-core.tgz', 'quorate-ring.tgz'])
  if (readdirSync(join(clone, 'node_modules', '.pnpm')).some((name) => name.startsWith('vitest@')))
    throw new Error('it installed the test tools')
  for (const [at, manager] of MANAGERS.entries()) {
    const [command] = new RegExp(`^ +${manager.command} .*`, 'm').exec(output) ?? []
    if (command === undefined) throw new Error(`no command for ${manager.command} in\n${output}`)
    const project = emptyProject(join(work, `project ${at}`))
    const tools = await toolsOf(manager, work)
    await withoutRegistry(project, () => run(command, project, tools))
    await runExample(readmeOf('ring').code, project)
  }
}

await main(async () => {
  const { values, positionals: names } = parseArgs({
    allowPositionals: true,
    options: { npm: { type: 'boolean' } },
  })
  const manager = values.npm ? 'npm' : 'pnpm'
  const chosen =
    names.length === 0
      ? allPackages()
      : names.flatMap((name) => withDependencies([name]).slice(0, 1))
  // `npm run newcomer` checks `create-quorate`, which is run and not installed.
  const subjects = chosen.filter(({ manifest }) => 'exports' in manifest)
  const work = mkdtempSync(join(tmpdir(), 'quorate-install-'))
  try {
    const packed = join(work, 'packed')
    packForCheck(packed, withDependencies(subjects.flatMap(({ folder }) => readmeOf(folder).names)))
    const tools = [pnpmTool(work)]
    const checks = subjects.map((subject) => ({
      title: subject.name,
      check: () =>
        checkPackage(subject, emptyProject(join(work, subject.folder)), { packed, manager, tools }),
    }))
    if (names.length === 0)
      checks.unshift({ title: 'fresh clone', check: () => checkFreshClone(work) })
    await runAll(checks)
    console.log(
      `${subjects.length} packages installed alone with ${manager}, and their examples ran`,
    )
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
})
