// The table that says which module has which commands is right: a command that it lacks would be
// found by the help alone.
import { Command } from 'commander'
import { expect, it } from 'vitest'
import { commandGroups } from '../../src/cli/command-groups.ts'

it.each(commandGroups)('$names', async ({ names, load }) => {
  const program = new Command()
  const add = await load()
  add(program)
  expect(program.commands.map((command) => command.name())).toEqual(names)
})
