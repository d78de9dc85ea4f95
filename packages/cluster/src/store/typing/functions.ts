// Compile-time rules for the commands, queries and schemas of a store with `perKey`. A rule
// resolves to `unknown` if it is met. Otherwise it resolves to a `Mistake`, a type that makes the
// compiler report a readable error.
import type { AsJson, Mistake, QueryResult, Unchecked } from './values.ts'

/**
 * An object of functions whose names are known, but whose parameters and results are not checked.
 *
 * @internal
 */
export type UncheckedFunctions<Names extends PropertyKey = string> = Record<
  Names,
  (...args: Unchecked[]) => Unchecked
>

/**
 * The type that the compiler has inferred for a definition's commands or queries. If inference has
 * failed, this type falls back to unchecked functions with the given names.
 *
 * Inference fails if a definition has a type error. Without this fallback, a single error in the
 * definition would also be reported at every call of the store.
 *
 * @internal
 */
export type Inferred<Functions, Names extends PropertyKey> = string extends keyof Functions
  ? UncheckedFunctions<Names>
  : Functions

/**
 * The parameters of a command or query, without the first parameter, which is the state.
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

/**
 * The type that a caller passes for one parameter. `Parameter` is the type that the function
 * declares, and `Input` is the input type of the parameter's schema. If the schema converts its
 * input, for example from a string to a `Date`, the caller passes `Input` instead of `Parameter`.
 */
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

/**
 * The result of `this.call`: the given {@link Signatures} without their state parameter.
 *
 * @internal
 */
export type Callee<Functions> = {
  readonly [Name in keyof Functions]: Functions[Name] extends (
    state: never,
    ...args: infer Args
  ) => infer Result
    ? (...args: Args) => Result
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
 * Maps each function to a {@link Mistake} if it is asynchronous, or if its arguments or result are
 * not JSON.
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

/**
 * Checks that the outputs of a list of schemas fit the parameters of a function. A list of unknown
 * length cannot be checked at compile time, so it is accepted.
 */
type SchemaRule<Fn, List> = List extends readonly unknown[]
  ? number extends List['length']
    ? unknown
    : Fn extends (state: never, ...args: Outputs<List>) => unknown
      ? unknown
      : Mistake<['each parameter must have a schema of its type:', ArgumentsOf<Fn>]>
  : unknown

/**
 * Maps each list of schemas to a {@link Mistake} if the list does not fit its function.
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
 * The tasks that the definition declares. If it declares none, any task name and arguments are
 * accepted.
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
 * The result of a declared task, which its `done` command receives.
 *
 * @internal
 */
export type TaskResult<Task> = Task extends (...args: never) => infer Result
  ? Awaited<Result>
  : never

/**
 * Resolves to a {@link Mistake} if the arguments or result of any task are not JSON.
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
 * Resolves to `Name` if the command of that name can be called with `Args`, and otherwise to a
 * {@link Mistake}.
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
