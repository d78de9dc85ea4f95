// Runs a command of the CLI in this process, which is much cheaper than starting a process for it.
import { Command } from 'commander'
import { vi } from 'vitest'
import { commandGroups, hasCommand } from '../../src/cli/command-groups.ts'

/** The output, notes and error of a command. */
export async function runInProcess(words: readonly string[], address: string): Promise<string> {
  const program = new Command().exitOverride().enablePositionalOptions()
  const add = await commandGroups.find((group) => hasCommand(group, words[0]))!.load()
  add(program)
  let text = ''
  const spies = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, 'write').mockImplementation((chunk: string | Uint8Array, done?: unknown) => {
      text += Buffer.from(chunk).toString()
      if (typeof done === 'function') done()
      return true
    }),
  )
  await program
    .parseAsync([...words, '--connect', address], { from: 'user' })
    .catch((error: Error) => (text += error.message))
  for (const spy of spies) spy.mockRestore()
  return text.trimEnd()
}
