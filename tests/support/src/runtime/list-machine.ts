// The simplest state machine that shows what was applied: a list of strings.
import type { StateMachine } from '../../../../packages/core/src/index.ts'
import { decodeUtf8, encodeUtf8 } from '../../../../packages/core/src/index.ts'

/** A list of the commands applied; a result is the command and its position. */
export interface ListMachine extends StateMachine {
  /** The commands. */
  readonly list: string[]
  /** Whether results come later. */
  later: boolean
}

export function listMachine(): ListMachine {
  const machine: ListMachine = {
    list: [],
    later: false,
    apply(commands) {
      const results = commands.map(({ payload }) => {
        const command = decodeUtf8(payload)
        if (command === 'throw') throw new Error('the state machine was told to throw')
        machine.list.push(command)
        return encodeUtf8(`${command}@${machine.list.length}`)
      })
      return machine.later ? Promise.resolve().then(() => results) : results
    },
    query: () => encodeUtf8(machine.list.join(',')),
    snapshot: () => [encodeUtf8(machine.list.join('\n'))],
    async restore(chunks) {
      const parts: Uint8Array[] = []
      for await (const chunk of chunks) parts.push(chunk)
      machine.list.splice(
        0,
        Infinity,
        ...decodeUtf8(Buffer.concat(parts))
          .split('\n')
          .filter((line) => line !== ''),
      )
    },
  }
  return machine
}
