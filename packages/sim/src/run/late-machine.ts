// A state machine in memory whose results come late, as those of one with a database do.
import type { StateMachine } from '@quorate/core'
import type { MachineFiles } from './machine-files.ts'

/** Wraps a state machine: each `apply` and `restore` first waits as long as a sync of the disk. */
export function lateMachine(inner: StateMachine, { pace }: MachineFiles): StateMachine {
  return {
    async apply(commands) {
      await pace('sync')
      return inner.apply(commands)
    },
    query: (query) => inner.query(query),
    snapshot: () => inner.snapshot(),
    async restore(chunks) {
      await pace('sync')
      await inner.restore(chunks)
    },
  }
}
