// The option --tuple. It is explicit, because a string key may look like a JSON array.
import type { Command } from 'commander'
import { flatKey, flatPrefix } from '@quorate/core'
import type { KeyPart } from '@quorate/core'
import { parseTuple, tupleIn } from '../../json/tuple-json.ts'
import { printNote } from '../../output/report.ts'

/**
 * Adds --tuple to a command. With it, the action gets the stored text of each tuple.
 *
 * @param names - the arguments, and options such as `--after`, that are keys; those named `prefix` are prefixes
 */
export function withTuples(command: Command, ...names: readonly string[]): Command {
  const listed = names.map((name) => (name.startsWith('--') ? name : `the ${name}`)).join(' and ')
  return command
    .option('--tuple', `read ${listed} as a tuple in JSON, such as '["users",42]'`)
    .hook('preAction', () => {
      for (const name of names) {
        const at = command.registeredArguments.findIndex((argument) => argument.name() === name)
        const given = (
          at < 0 ? command.getOptionValue(name.slice(2)) : command.processedArgs[at]
        ) as string | undefined
        if (given === undefined || given === '') continue
        // With an index, --after is a cursor.
        if (name === '--after' && command.getOptionValue('index') !== undefined) continue
        const key = keyOf(given, command)
        const stored = name.endsWith('prefix') ? flatPrefix(key) : flatKey(key)
        if (at < 0) command.setOptionValue(name.slice(2), stored)
        else command.processedArgs[at] = stored
      }
    })
}

function keyOf(text: string, command: Command): string | KeyPart[] {
  if (command.getOptionValue('tuple') === true) return parseTuple(text)
  if (process.stderr.isTTY && tupleIn(text) !== undefined)
    printNote(`${text} is read as a string; add --tuple to read it as a tuple`)
  return text
}
