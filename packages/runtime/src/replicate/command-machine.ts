// A state machine made of an initial value and named functions, with sessions, rollback and snapshots built in.
import type { StateMachine } from '@quorate/core'
import { ProgramMachine } from '../program/state/machine.ts'
import { programOf } from '../program/program.ts'
import { ON_OPEN } from '../replica/companion.ts'
import type { OpenHook } from '../replica/companion.ts'
import { serveProgram } from './serve-program.ts'

/** Synchronous functions of a state, by name. Their arguments and results are JSON values or `undefined`. */
export type StateFunctions<State> = Readonly<
  Record<string, (state: State, ...args: never[]) => unknown>
>

/** The initial state, commands and queries of a replicated JSON state. */
export interface StateDefinition<
  State,
  Commands = StateFunctions<State>,
  Queries = StateFunctions<State>,
> {
  /**
   * The state before the first command: a JSON object or array that fits into one log entry.
   *
   * Fields that a later release adds are added to the state.
   */
  readonly initial: State
  /**
   * Functions that change the state in place.
   *
   * One host runs a command, possibly more than once, and the changes of one run are replicated. If
   * a command throws, its changes are undone, and the caller gets an error with the same `name`,
   * `message` and `code`.
   */
  readonly commands: Commands
  /** Functions that read the state, for clients without a replica. */
  readonly queries?: Queries | undefined
}

/** The state machine of a {@link StateDefinition}. Call it through a {@link CommandClient}. */
export interface CommandMachine<State> extends StateMachine {
  /** A copy of what `select` returns for the local state, which is read-only. */
  read<T>(select: (state: State) => T): T
}

/**
 * Makes the state machine for one replica. Every replica runs every command, also after a restart.
 *
 * In a group that it shares with {@link replicate}, one replica runs each command instead.
 *
 * @throws TypeError unless `initial` is a JSON object or array, and all commands are functions
 * @deprecated Its commands must be deterministic, and must never change. Use {@link replicate} or `defineStore`.
 */
export function commandMachine<State>(definition: StateDefinition<State>): CommandMachine<State> {
  const machine = new ProgramMachine(programOf(definition), {
    defer: (next) => queueMicrotask(next),
  })
  machine.appliesAtOnce = true
  const onOpen: OpenHook = (host, replica) =>
    void serveProgram(host, machine, replica, { keepsReplaying: true })
  return {
    [ON_OPEN]: onOpen,
    restoresAtomically: true,
    apply: (entries) => machine.apply(entries),
    query: (query) => machine.query(query),
    read: (select) => machine.read(select),
    snapshot: () => machine.snapshot(),
    restore: (chunks) => machine.restore(chunks),
  }
}
