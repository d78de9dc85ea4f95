// Packs every package and looks at the tarball, not at the folder:
// publint for the manifest, attw for whether the types resolve, and a project that uses all of them.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { publint } from 'publint'
import { formatMessage } from 'publint/utils'
import { consumerProblems } from './pack-consumer.mjs'
import { packForCheck, tarballOf } from './pack.mjs'
import { main, root } from '../setup.mjs'
import { LUA_PACKAGES, allPackages } from './workspace.mjs'

const bin = join(root, 'node_modules', '.bin')

/**
 * Runs a tool and returns its output when it fails, or undefined.
 * @param {string} command
 * @param {string[]} args
 * @param {string} cwd
 */
function complaint(command, args, cwd) {
  const result = spawnSync(join(bin, command), args, { cwd, encoding: 'utf8' })
  if (result.status === 0) return undefined
  return `${result.stdout ?? ''}${result.stderr ?? ''}${result.error?.message ?? ''}`.trim()
}

/** The checks that `--only publint,attw,consumer` names; all without it. */
const only = process.argv[process.argv.indexOf('--only') + 1]
const asked = process.argv.includes('--only')
  ? String(only).split(',')
  : ['publint', 'attw', 'consumer']
const tools = asked.filter((tool) => tool !== 'consumer')

/**
 * TypeScript's `node16` refuses `require` of a module whose types are ESM, though Node runs it. The package
 * `quorate` therefore has types for `require` that say CommonJS, which both tools take for a mistake.
 */
const typesForRequire = 'types is interpreted as CJS when resolving with the "require" condition'

/**
 * What has to be in a tarball of another layout.
 * @type {Record<string, string[]>}
 */
const filesOf = {
  // The maps of its bundle hold its sources.
  quorate: ['dist/index.js', 'bin/quorate.mjs', 'dist/NOTICES.txt'],
  resp: ['dist/index.js', 'src/index.ts', 'dist/NOTICES.txt'],
  'create-quorate': [
    'bin/create-quorate.mjs',
    'templates/store/tsconfig.json',
    'templates/notes/gitignore',
    'templates/notes/test/service.test.js',
  ],
}

/**
 * What publint objects to, except for the types for `require`.
 * @param {string} tarball
 * @param {string} name
 */
async function manifestComplaint(tarball, name) {
  const pack = { tarball: new Uint8Array(readFileSync(tarball)).buffer }
  const { messages, pkg } = await publint({ pack, strict: true, level: 'warning' })
  const problems = messages
    .map((message) => formatMessage(message, pkg, { color: false }) ?? message.code)
    .filter((text) => name !== 'quorate' || !text.includes(typesForRequire))
  return problems.length === 0 ? undefined : problems.join('\n')
}

/**
 * What attw objects to.
 * @param {string} tarball
 * @param {string} name
 */
function typesComplaint(tarball, name) {
  const ignored = name === 'quorate' ? ['--ignore-rules', 'false-cjs'] : []
  const args = [tarball, '--profile', 'esm-only', '--no-emoji', ...ignored]
  return complaint('attw', args, join(root, 'packages', name))
}

await main(async () => {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-pack-'))
  /** @type {string[]} */
  const failures = []
  /** @type {Map<string, string>} */
  const tarballs = new Map()
  try {
    packForCheck(folder)
    for (const { folder: name, manifest: source } of allPackages()) {
      const tarball = join(folder, tarballOf(source.name))
      // Nothing imports the other ones.
      const isImported = 'exports' in source
      if (isImported) tarballs.set(name, tarball)
      const contents = spawnSync('tar', ['-tzf', tarball], { encoding: 'utf8' }).stdout
      for (const file of [
        'LICENSE',
        'README.md',
        'package.json',
        ...(filesOf[name] ?? ['dist/index.js', 'src/index.ts']),
      ]) {
        if (!contents.includes(`package/${file}\n`))
          failures.push(`${name}: no ${file} in the tarball`)
      }
      const [stray] =
        /^package\/(?!templates\/).*(?:\.log|\.tsbuildinfo|\.test\..*)$/m.exec(contents) ?? []
      if (stray !== undefined) failures.push(`${name}: ${stray} is in the tarball`)
      const manifest = spawnSync('tar', ['-xzOf', tarball, 'package/package.json'], {
        encoding: 'utf8',
      })
      if (/"(?:workspace|catalog):/.test(manifest.stdout)) {
        failures.push(`${name}: the packed manifest still points at the workspace`)
      }
      // Only tarballs that are installed as files are private.
      const mustHaveEngine =
        LUA_PACKAGES.includes(source.name) && JSON.parse(manifest.stdout).private
      if (contents.includes('/redis_lua.wasm\n') !== Boolean(mustHaveEngine))
        failures.push(
          `${name}: the tarball must ${mustHaveEngine ? '' : 'not '}contain the Lua engine`,
        )
      for (const tool of tools) {
        if (tool === 'attw' && !isImported) continue
        const output =
          tool === 'attw' ? typesComplaint(tarball, name) : await manifestComplaint(tarball, name)
        if (output !== undefined) failures.push(`${name}: ${tool}\n${output}`)
      }
    }
    if (asked.includes('consumer'))
      failures.push(...consumerProblems(join(folder, 'consumer'), tarballs))
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  const count = allPackages().length
  if (failures.length > 0) throw new Error(failures.join('\n\n'))
  console.log(`${count} tarballs, checked by ${asked.join(', ')}`)
})
