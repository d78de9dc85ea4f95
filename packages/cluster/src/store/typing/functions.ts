// Compile-time rules for the commands, queries and schemas of a store with `perKey`.
import type { AsJson, Mistake, QueryResult, Unchecked } from './values.ts'

/**
 * Functions of which only the names are known.
 *
 * @internal
 */
export type UncheckedFunctions<Names extends PropertyKey = string> = Record<
  Names,
  (...args: Unchecked[]) => Unchecked
>

/**
 * The inferred functions, or else their names.
 *
 * The compiler infers no functions from a definition with an error. Without this fallback, one
 * mistake would also be reported at every call of the store.
 *
 * @internal
 */
export type Inferred<Functions, Names extends PropertyKey> = string extends keyof Functions
  ? UncheckedFunctions<Names>
  : Functions

/**
 * The parameters of a command or query after the state.
 *
 * @internal
 */
export type ArgumentsOf<Fn> = Fn extends (state: never, ...args: infer Args) => unknown
  ? Args
  : never

type Member<Of, Name> = Name extends keyof Of ? Of[Name] : undefined

type SchemaType<Schema, Side extends 'input' | 'output'> = Schema extends {
  readonly '~standard': { readonly types?: infer Types }
}
  ? NonNullable<Types> extends Record<Side, infer Type>
    ? Type
    : Unchecked
  : Unchecked

/** A caller passes the input of a schema, which differs from the parameter if the schema converts it. */
type CallerArgument<Parameter, Input> = unknown extends Input
  ? [Parameter] extends [AsJson<Parameter>]
    ? Parameter
    : unknown
  : [Input] extends [Parameter]
    ? Parameter
    : Input

type CallerArguments<Args extends unknown[], Schemas> = Schemas extends readonly unknown[]
  ? { [At in keyof Args]: CallerArgument<Args[At], SchemaType<Member<Schemas, At>, 'input'>> }
  : Args

/** The functions of a definition, with the arguments and results that callers see. */
export type Signatures<Functions, Schemas, State, AreQueries = false> = {
  [Name in keyof Functions]: Functions[Name] extends (
    state: never,
    ...args: infer Args
  ) => infer Result
    ? (
        state: State,
        ...args: CallerArguments<Args, Member<Schemas, Name>>
      ) => AreQueries extends true ? QueryResult<Result> : Result
    : never
} & {}

type SignatureRule<Args, Result> = [Args] extends [AsJson<Args>]
  ? [Result] extends [AsJson<Result>]
    ? unknown
    : [Extract<Result, PromiseLike<unknown>>] extends [never]
      ? Mistake<'the result must be JSON, without Date, Map, Set, bigint or methods'>
      : Mistake<'commands and queries must be synchronous: start asynchronous work with this.task'>
  : Mistake<'the arguments must be JSON, without Date, Map, Set, bigint or methods'>

/**
 * A {@link Mistake} for each function that is asynchronous, or takes or returns other values than JSON.
 *
 * @internal
 */
export type FunctionRules<Functions, Schemas> = {
  [Name in keyof Functions]: Functions[Name] extends (
    state: never,
    ...args: infer Args
  ) => infer Result
    ? SignatureRule<CallerArguments<Args, Member<Schemas, Name>>, Result>
    : unknown
}

type Outputs<List extends readonly unknown[]> = {
  -readonly [At in keyof List]: SchemaType<List[At], 'output'>
}

/** A schema list of unknown length cannot be checked at compile time, and is left to the host. */
type SchemaRule<Fn, List> = List extends readonly unknown[]
  ? number extends List['length']
    ? unknown
    : Fn extends (state: never, ...args: Outputs<List>) => unknown
      ? unknown
      : Mistake<['each parameter must have a schema of its type:', ArgumentsOf<Fn>]>
  : unknown

/**
 * A {@link Mistake} for each list of schemas that does not fit its function.
 *
 * @internal
 */
export type SchemaRules<Functions, Schemas> = string extends keyof Schemas
  ? unknown
  : {
      [Name in keyof Schemas]: Name extends keyof Functions
        ? SchemaRule<Functions[Name], Schemas[Name]>
        : Mistake<'no command or query has this name'>
    }

/**
 * The declared tasks, or any task if the definition declares none.
 *
 * @internal
 */
export type Declared<Tasks> = unknown extends Tasks ? UncheckedFunctions : Tasks

/**
 * The parameters of a declared task.
 *
 * @internal
 */
export type TaskArguments<Task> = Task extends (...args: infer Args) => unknown ? Args : never

/**
 * What the `done` command of a declared task receives.
 *
 * @internal
 */
export type TaskResult<Task> = Task extends (...args: never) => infer Result
  ? Awaited<Result>
  : never

/**
 * A {@link Mistake} if a task takes or returns other values than JSON.
 *
 * @internal
 */
export type TaskRules<Tasks> = {
  [Name in keyof Tasks]: (
    rule: SignatureRule<TaskArguments<Tasks[Name]>, TaskResult<Tasks[Name]>>,
  ) => void
}[keyof Tasks] extends (rule: infer Rule) => void
  ? Rule
  : unknown

/**
 * `Name`, if that command can be called with `Args`.
 *
 * @internal
 */
export type Accepting<
  Commands,
  Name extends keyof Commands,
  Args extends unknown[],
> = Name extends unknown
  ? Commands[Name] extends (state: never, ...args: Args) => unknown
    ? Name
    : Mistake<['after the state, this command must accept', Args]>
  : never
