// The types of the definition that `replicate` takes: an initial value and named functions.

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
