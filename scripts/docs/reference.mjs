// Generates the CLI, configuration and metrics references from their definitions in the code. The tables
// are committed, so that they can be read in the repository. The site adds the help of every command.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { findParts } from '../build/declarations.mjs'
import { metricDefinitions } from './metric-definitions.mjs'
import { main, root } from '../setup.mjs'

/**
 * The part of a Commander command that is read here.
 * @typedef {object} Command
 * @property {() => string} name
 * @property {() => string} description
 * @property {readonly Command[]} commands
 * @property {(settings: object) => Command} configureOutput
 * @property {() => void} outputHelp
 */

/**
 * @typedef {object} Setting
 * @property {string} name
 * @property {string} description
 * @property {unknown} byDefault
 * @property {readonly string[] | undefined} choices
 * @property {{ flags: string }} option
 */

/**
 * @typedef {object} Definitions
 * @property {Command} program
 * @property {readonly Setting[]} settings
 * @property {Record<string, [number, string]>} exitCodes
 * @property {readonly import('./metric-definitions.mjs').Metric[]} metrics
 */

const PROGRAM = `
import { Command } from 'commander'
import { commandGroups } from './src/cli/command-groups.ts'
import { settingsOf } from './src/config/settings.ts'
export { exitCodes } from './src/process/exit-codes.ts'
export const program = new Command('quorate')
for (const group of commandGroups) (await group.load())(program)
export const settings = settingsOf(program.commands.find((command) => command.name() === 'serve')).filter(({ option }) => !option.hidden)
`

/** @returns {Promise<Definitions>} */
export async function loadDefinitions() {
  const home = join(root, 'packages', 'quorate')
  // Inside the package, so that its dependencies resolve.
  const outfile = join(home, 'node_modules', '.cache', 'reference.mjs')
  await build({
    stdin: { contents: PROGRAM, resolveDir: home },
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    alias: findParts(),
    packages: 'external',
  })
  return { ...(await import(pathToFileURL(outfile).href)), metrics: metricDefinitions() }
}

/**
 * A Markdown section for a command, and one for each of its subcommands.
 * @param {Command} command
 * @param {readonly string[]} parents
 * @returns {string[]}
 */
function sections(command, parents) {
  const path = [...parents, command.name()]
  let help = ''
  command
    .configureOutput({
      writeOut: (/** @type {string} */ text) => (help += text),
      getOutHelpWidth: () => 80,
      getOutHasColors: () => false,
    })
    .outputHelp()
  return [
    `${'#'.repeat(path.length)} ${path.join(' ')}\n\n\`\`\`text\n${help.trim()}\n\`\`\`\n`,
    ...command.commands.flatMap((subcommand) => sections(subcommand, path)),
  ]
}

/**
 * A Markdown table, aligned as the formatter aligns it.
 * @param {string[]} header
 * @param {string[][]} rows
 */
function table(header, rows) {
  const widths = header.map((title, column) =>
    Math.max(title.length, ...rows.map((row) => row[column]?.length ?? 0)),
  )
  return [header, widths.map((width) => '-'.repeat(width)), ...rows]
    .map((row) => `| ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`)
    .join('\n')
}

/** @param {string} text of the help */
function prose(text) {
  return text.replaceAll(/--[a-z-]+|\S*ws:\/\/\S+/g, '`$&`').replace(/\.$/, '')
}

/** @param {Setting} setting */
function settingRow({ name, byDefault, choices, option, description }) {
  return [
    `\`${name}\``,
    byDefault === undefined ? '' : `\`${JSON.stringify(byDefault).replaceAll('"', '')}\``,
    choices?.map((choice) => `\`${choice}\``).join(', ') ??
      /[<[](\w+)/.exec(option.flags)?.[1] ??
      'boolean',
    prose(description),
  ]
}

/**
 * The heading of each group of metrics, with their name prefix. The longest prefix wins.
 * @type {[string, string][]}
 */
const METRIC_GROUPS = [
  ['Store', 'kv_'],
  ['Custom stores', 'quorate_store_'],
  ['Host', ''],
  ['Storage', 'quorate_storage_'],
  ['Transport', 'quorate_transport_'],
  ['Blobs', 'quorate_blobs_'],
]

/** @param {Definitions['metrics']} metrics */
function metricTables(metrics) {
  const prefixes = METRIC_GROUPS.map(([, prefix]) => prefix).toSorted((a, b) => b.length - a.length)
  return METRIC_GROUPS.map(([heading, prefix]) => {
    const rows = metrics
      .filter(({ name }) => prefixes.find((each) => name.startsWith(each)) === prefix)
      .map(({ name, type, help }) => [
        `\`${name}\``,
        type,
        prose(help).replace(/^./, (letter) => letter.toUpperCase()),
      ])
    return `## ${heading}\n\n${table(['metric', 'type', 'meaning'], rows)}`
  }).join('\n\n')
}

/**
 * The new text of each page whose generated part differs from the definitions, by path.
 * @param {Definitions} definitions
 */
export function outdatedPages({ program, settings, exitCodes, metrics }) {
  const commands = program.commands.map((each) => [`\`${each.name()}\``, prose(each.description())])
  const codes = Object.values(exitCodes).map(([code, meaning]) => [String(code), meaning])
  const parts = {
    cli: `${table(['command', 'purpose'], commands)}\n\n## Exit codes\n\n${table(['code', 'meaning'], codes)}`,
    configuration: table(['name', 'default', 'value', 'meaning'], settings.map(settingRow)),
    metrics: metricTables(metrics),
  }
  const region = /(?<=<!-- generated: npm run reference -->\n).*(?=<!-- end -->)/s
  /** @type {Map<string, string>} */
  const outdated = new Map()
  for (const [name, part] of Object.entries(parts)) {
    const path = `docs/reference/${name}.md`
    const before = readFileSync(join(root, path), 'utf8')
    if (!region.test(before)) throw new Error(`${path} has no markers for its generated part`)
    const after = before.replace(region, () => `\n${part}\n\n`)
    if (after !== before) outdated.set(path, after)
  }
  return outdated
}

async function generate() {
  const definitions = await loadDefinitions()
  for (const [path, text] of outdatedPages(definitions)) writeFileSync(join(root, path), text)
  const { program } = definitions
  const all = program.commands.flatMap((command) => sections(command, [program.name()]))
  const file = join(root, 'docs', '.vitepress', 'cache', 'commands.md')
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, all.join('\n'))
  console.log(`documented ${all.length} commands`)
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main(generate)
