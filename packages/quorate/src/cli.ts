// The `quorate` command: parses, runs one command, and ends with the exit code of what happened.
import { Command, CommanderError, Help } from 'commander'
import manifest from '../package.json' with { type: 'json' }
import { commandGroups, hasCommand, listCommands } from './cli/command-groups.ts'
import { withoutSecrets } from './net/address.ts'
import { CommandEnd, exitCodes, exitOf } from './process/exit-codes.ts'
import { unwritable } from './output/output-error.ts'
import { printable, printError } from './output/report.ts'

/** An error in the arguments, for a program that reads standard error. */
function errorAsJson(text: string): void {
  const message = plainly(text)
    .trim()
    .replace(/^error: /, '')
  printError({ json: true }, new CommandEnd('usage', message))
}

/** The parser quotes arguments as they are. Only its suggestion may begin a new line. */
function argumentError(text: string): string {
  return plainly(text)
    .trimEnd()
    .split(/\n(?=\(Did you mean [\w ,-]+\?\)$)/)
    .map(printable)
    .join('\n')
}

/** The parser's words for a bad argument are about itself. */
function plainly(text: string): string {
  return withoutSecrets(text).replace(
    /^error: command-argument value '(.*)' is invalid for argument '(.*?)'\./s,
    "error: argument '$2' cannot be '$1'.",
  )
}

/** `user --connect ADDRESS list` must not list the users of the cluster in ./data. Later options override these. */
function passOptionsOn(group: Command, subcommand: Command): void {
  for (const [key, value] of Object.entries(group.opts())) {
    if (group.getOptionValueSource(key) !== 'cli') continue
    subcommand.setOptionValueWithSource(key, value, 'cli')
  }
}

/** Sorts the help. The parser's own option compares by locale, whose tables take a fifth of the time of `--help` to load. */
function visibleCommands(command: Command): Command[] {
  return new Help().visibleCommands(command).toSorted((a, b) => (a.name() < b.name() ? -1 : 1))
}

/** Loads the commands that `args` can mean. The name need not come first, as in `quorate help get`. */
async function addCommands(program: Command, args: readonly string[]): Promise<void> {
  const first = commandGroups.find((group) => hasCommand(group, args[0]))
  for (const group of first === undefined ? commandGroups : [first]) {
    program.commandsGroup(group.heading)
    if (args.some((word) => hasCommand(group, word))) (await group.load())(program)
    else listCommands(group, program)
  }
}

async function createProgram(args: readonly string[], json: boolean): Promise<Command> {
  const program = new Command('quorate')
    .description('A sharded, replicated key-value store: run a cluster, use it, manage it.')
    .version(manifest.version)
    .showSuggestionAfterError()
    .enablePositionalOptions()
    .configureHelp({ visibleCommands })
    .addHelpText(
      'after',
      `
Exit codes:
${Object.values(exitCodes)
  .map(([code, meaning]) => `  ${String(code).padEnd(4)} ${meaning}`)
  .join('\n')}

A cluster is found by its file in the data directory (./data), or with --connect.
For a store of createCluster, connect to the listener of serveStores, which needs allowCluster.`,
    )
  await addCommands(program, args)
  for (const command of [program, ...program.commands.flatMap((one) => [one, ...one.commands])]) {
    command.exitOverride()
    if (command !== program) command.hook('preSubcommand', passOptionsOn)
    if (json) command.showHelpAfterError(false).configureOutput({ outputError: errorAsJson })
    else
      command.showHelpAfterError('(--help lists commands and options)').configureOutput({
        outputError: (text, write) => write(`${argumentError(text)}\n`),
      })
  }
  return program
}

/** Ends the process where its output goes nowhere. */
function endWithoutOutput(error: NodeJS.ErrnoException, json: boolean): void {
  // The reader has seen enough, as `head` has: no failure, and nothing left to do.
  if (error.code === 'EPIPE') process.exit(0)
  const end = unwritable('the output', error)
  printError({ json }, end)
  process.exit(exitCodes[exitOf(end)][0])
}

async function main(): Promise<void> {
  const json = process.argv.includes('--json')
  const program = await createProgram(process.argv.slice(2), json)
  process.stdout.on('error', (error) => endWithoutOutput(error, json))
  // The error cannot be reported anywhere.
  process.stderr.on('error', () => {})
  try {
    await program.parseAsync()
  } catch (error) {
    if (error instanceof CommanderError) {
      // Help and version end a command too, without an error.
      process.exitCode = error.exitCode === 0 ? 0 : exitCodes.usage[0]
      return
    }
    printError({ json, debug: process.argv.includes('--debug') }, error)
    process.exitCode = exitCodes[exitOf(error)][0]
  } finally {
    // The parent's channel would keep the process running.
    if (process.connected) process.disconnect()
  }
}

// What arrives here is a bug: it ends the process with its stack.
main().catch((error: unknown) => {
  setImmediate(() => {
    throw error
  })
})
