#!/usr/bin/env node
// `npm create quorate NAME`: copies a template to a new directory. It installs nothing, so that any
// package manager can.
import { cpSync, existsSync, readFileSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const TEMPLATES = ['notes', 'store']
const usage = `usage: npm create quorate DIRECTORY [-- OPTIONS]

  --template <name>    notes: a JavaScript service on keys (default); store: a custom store in TypeScript
  --quorate <package>  what to install as quorate, such as a packed file (default: this version)`

/**
 * Quotes a path for the platform's shell, if it needs that.
 * @param {string} path
 */
function quoted(path) {
  if (/^[\w/.-]+$/.test(path)) return path
  return process.platform === 'win32' ? `"${path}"` : `'${path.replaceAll("'", String.raw`'\''`)}'`
}

/**
 * Whether a directory is, or is inside, a pnpm workspace.
 * @param {string} directory an absolute path
 * @returns {boolean}
 */
function isInWorkspace(directory) {
  if (existsSync(join(directory, 'pnpm-workspace.yaml'))) return true
  return dirname(directory) !== directory && isInWorkspace(dirname(directory))
}

/**
 * Makes the project; returns what is wrong, or nothing.
 * @param {string} directory
 * @param {{ quorate?: string | undefined, template?: string | undefined }} options
 */
function create(directory, { quorate, template = 'notes' }) {
  if (!TEMPLATES.includes(template))
    return `--template must be ${TEMPLATES.join(' or ')}, got ${JSON.stringify(template)}`
  const target = resolve(directory)
  const name = basename(target).toLowerCase()
  if (!/^[a-z0-9][a-z0-9._-]*$/.test(name))
    return `${name} cannot be the name of a package: use letters, digits, ".", "_" and "-"`
  if (existsSync(target) && readdirSync(target).length > 0) return `${target} is not empty`
  const own = fileURLToPath(new URL('..', import.meta.url))
  const self = JSON.parse(readFileSync(join(own, 'package.json'), 'utf8'))
  // Otherwise the project would install whatever a registry has under that name.
  if (self.private && quorate === undefined)
    return 'this create-quorate does not come from a registry, so it needs --quorate with the path of packed/quorate.tgz'
  cpSync(join(own, 'templates', template), target, { recursive: true })
  // npm publishes no file with the real name.
  renameSync(join(target, 'gitignore'), join(target, '.gitignore'))
  const path = join(target, 'package.json')
  const manifest = JSON.parse(readFileSync(path, 'utf8'))
  const found = quorate !== undefined && existsSync(quorate) ? resolve(quorate) : quorate
  manifest.name = name
  // On npm, the name `quorate` belongs to another project, so it is only an alias.
  manifest.dependencies.quorate = found ?? `npm:${self.config.bundle}@^${self.version}`
  writeFileSync(path, `${JSON.stringify(manifest, null, 2)}\n`)
  const manager = process.env.npm_config_user_agent?.startsWith('pnpm/') ? 'pnpm' : 'npm'
  // pnpm fails if a dependency has an install script that the project has not decided on.
  // Inside a workspace, this file would detach the project from it.
  if (manager === 'pnpm' && !isInWorkspace(target))
    writeFileSync(join(target, 'pnpm-workspace.yaml'), 'allowBuilds:\n  classic-level: true\n')
  const steps = ['install', 'test', 'start'].map((step) => `  ${manager} ${step}`)
  console.log(`Made ${target}.\n\n  cd ${quoted(directory)}\n${steps.join('\n')}`)
  return undefined
}

/** What is wrong with the arguments, or what came of them. */
function main() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        template: { type: 'string' },
        quorate: { type: 'string' },
        help: { type: 'boolean', short: 'h' },
      },
    })
    if (values.help) {
      console.log(usage)
      return undefined
    }
    const [directory, ...others] = positionals
    if (directory === undefined || others.length > 0) return usage
    return create(directory, values)
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}

const problem = main()
if (problem !== undefined) {
  console.error(problem)
  process.exitCode = 1
}
