// config: checks a configuration file before a host depends on it, and prints the schema for editors.
import { Command } from 'commander'
import { wildcardWarning } from '@quorate/core/internal'
import { problemText, readConfigFile } from '../../config/config-file.ts'
import { effectiveSettings } from '../../config/effective.ts'
import type { NodeOptions } from '../../config/host-options.ts'
import { applySettings } from '../../config/resolve.ts'
import { configSchema } from '../../config/schema.ts'
import { settingsOf } from '../../config/settings.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { OutputOptions } from '../../output/report.ts'
import {
  counted,
  jsonLine,
  printLines,
  printNote,
  printResult,
  table,
} from '../../output/report.ts'
import { refuseUnknown, withOutput } from '../options/options.ts'
import { checkName, servedHost, withServe } from './serve.ts'

export function addConfig(program: Command): void {
  const config = program
    .command('config')
    .description('check a configuration file of "quorate serve"')
    .allowExcessArguments()
    .action((_options: unknown, command: Command) => {
      refuseUnknown(command)
      command.help({ error: true })
    })
  withOutput(
    config
      .command('check')
      .description('print the effective settings, or all errors with exit code 8'),
  )
    .argument('<file>', 'YAML or JSON')
    .action(check)
  withOutput(
    config.command('schema').description('print the JSON schema of such files, for editors'),
  ).action(() => {
    const schema = configSchema(settingsOf(withServe(new Command('serve'))))
    printLines(JSON.stringify(schema, null, 2).split('\n'))
  })
}

async function check(path: string, options: OutputOptions): Promise<void> {
  const serve = withServe(new Command('serve'))
  const { values, problems } = await readConfigFile(path, settingsOf(serve), checkName)
  const result = { file: path, settings: values.size, problems }
  if (problems.length > 0) {
    printResult(options, result, () => problems.map((problem) => problemText(path, problem)))
    throw new CommandEnd('config')
  }
  applySettings(serve, values, process.env)
  const effective = effectiveSettings(serve)
  // Throws for the combinations that `serve` refuses.
  const { advertise, id, peers = {} } = servedHost(serve.opts<NodeOptions>())
  const others = Object.entries(peers).filter(([peer]) => peer !== id)
  const warnings = [
    wildcardWarning('advertise', advertise),
    ...others.map(([peer, address]) => wildcardWarning(`the address of ${peer}`, address)),
  ].filter((warning) => warning !== undefined)
  const rows = effective.map(({ name, source, value }) => [name, source, jsonLine(value)])
  printResult(options, { ...result, effective, ...(warnings.length > 0 && { warnings }) }, () => [
    `${path} is valid: ${counted(values.size, 'setting')}`,
    '',
    table([['setting', 'source', 'value'], ...rows]),
  ])
  if (options.json !== true) printNote(warnings.map((warning) => `warning: ${warning}`))
}
