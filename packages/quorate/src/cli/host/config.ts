// config: checks a configuration file before a host depends on it, and prints the schema for editors.
import { Command } from 'commander'
import { problemText, readConfigFile } from '../../config/config-file.ts'
import { configSchema } from '../../config/schema.ts'
import { settingsOf } from '../../config/settings.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { OutputOptions } from '../../output/report.ts'
import { counted, printable, printResult } from '../../output/report.ts'
import { refuseUnknown, withOutput } from '../options/options.ts'
import { checkName, withServe } from './serve.ts'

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
  const settings = settingsOf(withServe(new Command('serve')))
  const { values, problems: found } = await readConfigFile(path, settings, checkName)
  printResult(options, { file: path, settings: values.size, problems: found }, () =>
    found.length === 0
      ? `${printable(path)} is valid: ${counted(values.size, 'setting')}`
      : found.map((problem) => printable(problemText(path, problem))).join('\n'),
  )
  if (found.length > 0) throw new CommandEnd('config')
}
