// Generates the help of every command from its definition, for inclusion in docs/reference/cli.md.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { findParts } from './declarations.mjs'
import { main, root } from './setup.mjs'

/**
 * The part of a Commander command that is read here.
 * @typedef {object} Command
 * @property {() => string} name
 * @property {readonly Command[]} commands
 * @property {(settings: object) => Command} configureOutput
 * @property {() => void} outputHelp
 */

const PROGRAM = `
import { Command } from 'commander'
import { commandGroups } from './src/cli/command-groups.ts'
export const program = new Command('quorate')
for (const group of commandGroups) (await group.load())(program)
`

/** @returns {Promise<Command>} */
async function loadProgram() {
  const home = join(root, 'packages', 'quorate')
  // Inside the package, so that its dependencies resolve.
  const outfile = join(home, 'node_modules', '.cache', 'cli-reference.mjs')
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
  const { program } = await import(pathToFileURL(outfile).href)
  return program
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

await main(async () => {
  const program = await loadProgram()
  const all = program.commands.flatMap((command) => sections(command, [program.name()]))
  const file = join(root, 'docs', '.vitepress', 'cache', 'commands.md')
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, all.join('\n'))
  console.log(`documented ${all.length} commands`)
})
