// config: checks a configuration file before a host depends on it, and prints the schema for editors.
import { Command } from 'commander'
import type { NodeOptions } from '../cluster/host-options.ts'
import { problemText, readConfigFile } from '../config/config-file.ts'
import type { ConfigProblem } from '../config/config-file.ts'
import { configSchema } from '../config/schema.ts'
import { settingsOf } from '../config/settings.ts'
import { CommandEnd } from '../output/exit-codes.ts'
import type { OutputOptions } from '../output/report.ts'
import { counted, printable, printResult } from '../output/report.ts'
import { refuseUnknown, withOutput } from './options.ts'
import { servedHost, withServe } from './serve.ts'

/** Adds the commands. */
export function addConfig(program: Command): void {
  const config = program
    .command('config')
    .description('check a configuration file of "quorate serve"')
    .allowExcessArguments()
    .action((_options: unknown, command: Command) => {
      refuseUnknown(command)
      command.help({ error: true })
    })
  withOutput(config.command('check').description('print all errors; exit code 8 if there are any'))
    .argument('<file>', 'YAML or JSON')
    .action(check)
  withOutput(
    config.command('schema').description('print the JSON schema of such files, for editors'),
  ).action(() => {
    const schema = configSchema(settingsOf(withServe(new Command('serve'))))
    process.stdout.write(`${JSON.stringify(schema, null, 2)}\n`)
  })
}

async function check(path: string, options: OutputOptions): Promise<void> {
  const command = withServe(new Command('serve'))
  const { values, problems } = await readConfigFile(path, settingsOf(command))
  const found = problems.length > 0 ? problems : contradictions(command, values)
  printResult(options, { file: path, settings: values.size, problems: found }, () =>
    found.length === 0
      ? `${printable(path)} is valid: ${counted(values.size, 'setting')}`
      : found.map((problem) => printable(problemText(path, problem))).join('\n'),
  )
  if (found.length > 0) throw new CommandEnd('config')
}

/** What only the settings together show. */
function contradictions(
  command: Command,
  values: ReadonlyMap<string, unknown>,
): readonly ConfigProblem[] {
  for (const [key, value] of values) command.setOptionValueWithSource(key, value, 'config')
  try {
    servedHost(command.opts<NodeOptions>())
    return []
  } catch (error) {
    return [{ message: (error as Error).message }]
  }
}
