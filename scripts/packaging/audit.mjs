// Asks the registry for advisories about the libraries that the published packages depend on. It checks the lowest version
// that each package permits, and what that version installs today.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { allPackages, catalogVersion, publishedManifest } from './workspace.mjs'

const packages = allPackages()
const own = new Set(packages.map(({ manifest }) => manifest.name))
const libraries = packages
  .map(({ manifest }) => publishedManifest(manifest))
  .flatMap((manifest) =>
    Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }),
  )
  .filter((name) => !own.has(name))
const dependencies = Object.fromEntries(libraries.map((name) => [name, catalogVersion(name)]))
const cwd = mkdtempSync(join(tmpdir(), 'quorate-audit-'))
/** @param {string[]} args */
const npm = (...args) => spawnSync('npm', args, { cwd, stdio: 'inherit' }).status ?? 1
try {
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ private: true, dependencies }))
  process.exitCode = npm('install', '--package-lock-only', '--no-audit') || npm('audit')
} finally {
  rmSync(cwd, { recursive: true })
}
