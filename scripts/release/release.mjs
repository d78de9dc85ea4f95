// `npm run release`: everything up to the push to the registry: versions and the changelog from the changesets,
// the address of the repository, the build, the packed files and their checks. With `--dry-run` it happens in a
// copy of the last commit, and nothing stays.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { tarballOf } from '../packaging/pack.mjs'
import { allPackages, registryName } from '../packaging/workspace.mjs'
import { addressesOf } from './repository.mjs'
import { main, root, setup } from '../setup.mjs'

const usage = `usage: npm run release -- [--dry-run] [--repository https://HOST/OWNER/NAME]

The address is needed once: it is kept in package.json. QUORATE_REPOSITORY may name it too.`

/**
 * Runs a command with its output on the terminal.
 * @param {string} folder
 * @param {string} command
 * @param {...string} args
 */
function run(folder, command, ...args) {
  console.log(`$ ${command} ${args.join(' ')}`)
  const { status, error } = spawnSync(command, args, { cwd: folder, stdio: 'inherit' })
  if (status !== 0) throw error ?? new Error(`${command} ${args.join(' ')} failed`)
}

/**
 * Changes a JSON file.
 * @param {string} file relative to the root
 * @param {(value: any) => void} change
 * @returns {any} what it holds then
 */
function edit(file, change) {
  const path = join(root, file)
  const value = JSON.parse(readFileSync(path, 'utf8'))
  change(value)
  writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`)
  return value
}

/**
 * The address of the repository, from the command line, the environment or an earlier release.
 * @param {string | undefined} given
 */
function repositoryAddress(given) {
  const { repository } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const address = given ?? process.env.QUORATE_REPOSITORY ?? repository
  if (address === undefined) throw new Error(`no address of the repository is known\n${usage}`)
  const url = URL.canParse(address) ? new URL(address) : undefined
  if (url?.protocol !== 'https:' || /\/$|\.git$/.test(address) || url.pathname.length < 4)
    throw new Error(`${address} is not an address like https://HOST/OWNER/NAME`)
  return address
}

/** @param {string} address */
function prepare(address) {
  run(root, 'npx', '--no-install', 'changeset', 'version')
  const manifests = allPackages().map(({ folder }) =>
    edit(`packages/${folder}/package.json`, (manifest) =>
      Object.assign(manifest, addressesOf(address, folder)),
    ),
  )
  const { version } = edit('package.json', (manifest) =>
    Object.assign(manifest, { repository: address }),
  )
  run(root, 'npx', '--no-install', 'oxfmt', 'package.json', 'packages/*/package.json')
  run(root, 'npx', '--no-install', 'vitest', 'run', '--mode=all', 'scripts/test', '--reporter=dot')
  run(root, 'npm', 'run', '--silent', 'pack', '--', '--for-registry')
  run(root, 'npm', 'run', '--silent', 'pack-check')
  console.log(`\n\`npm run publish-packed\` would publish these files of ${join(root, 'packed')}:`)
  for (const { name } of manifests) {
    const file = tarballOf(name)
    const { size } = statSync(join(root, 'packed', file))
    console.log(
      `  ${`${registryName(name)}@${version}`.padEnd(40)} ${(size / 1000).toFixed(0).padStart(6)} kB  ${file}`,
    )
  }
}

await main(() => {
  const { values } = parseArgs({
    options: {
      'dry-run': { type: 'boolean' },
      // Internal: this is the copy that a dry run discards.
      'in-copy': { type: 'boolean' },
      repository: { type: 'string' },
      help: { type: 'boolean' },
    },
  })
  if (values.help) return console.log(usage)
  const address = repositoryAddress(values.repository)
  if (!values['dry-run']) {
    const changed = spawnSync('git', ['status', '--porcelain'], { cwd: root, encoding: 'utf8' })
    if (changed.stdout !== '') throw new Error(`commit or remove these first:\n${changed.stdout}`)
    setup()
    prepare(address)
    if (values['in-copy']) return
    return console.log('\nCommit what has changed, and tag it, before you publish.')
  }
  const copy = mkdtempSync(join(tmpdir(), 'quorate-release-'))
  try {
    run(root, 'git', 'clone', '--quiet', root, copy)
    run(copy, 'npm', 'run', '--silent', 'release', '--', '--in-copy', '--repository', address)
    console.log('This was a dry run: nothing has changed here.')
  } finally {
    rmSync(copy, { recursive: true, force: true })
  }
})
