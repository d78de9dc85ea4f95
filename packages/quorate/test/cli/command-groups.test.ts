// The table of commands agrees with their definitions, which `quorate --help` does not load.
import { Command } from 'commander'
import { expect, it } from 'vitest'
import { commandGroups, listCommands } from '../../src/cli/command-groups.ts'

it('each group lists the names, arguments and summaries that its module defines', async () => {
  for (const group of commandGroups) {
    const [listed, loaded] = [new Command(), new Command()]
    listCommands(group, listed)
    const add = await group.load()
    add(loaded)
    expect.soft(listed.helpInformation()).toBe(loaded.helpInformation())
  }
})
