// Compile-time rules for the values of a store: they must be JSON, and queries must not change them.

/**
 * No value has this type, so the compiler reports a mismatch and prints `Message`.
 *
 * @internal
 */
export interface Mistake<Message> {
  /** What is wrong, and the remedy. */
  readonly mistake: Message
}

/**
 * A value that the compiler does not check.
 *
 * @internal
 */
// oxlint-disable-next-line typescript/no-explicit-any -- it must fit both parameters and results
export type Unchecked = any

type Primitive = string | number | boolean | null | undefined | void

/**
 * `Value`, with a {@link Mistake} in place of each part that JSON cannot restore.
 *
 * A fixed `Json` union would refuse interfaces, which have no index signature. Arrays have their own
 * case here and below: the compiler maps them eagerly, which never ends for a recursive type.
 *
 * @internal
 */
export type AsJson<Value> = unknown extends Value
  ? unknown
  : Value extends Primitive
    ? Value
    : Value extends Date
      ? Mistake<'a Date is not JSON: use a number or a string'>
      : Value extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
        ? Mistake<'a Map or Set is not JSON: use an object or an array'>
        : Value extends bigint | symbol | ArrayBufferView | ((...args: never) => unknown)
          ? Mistake<'functions, bytes, bigints and symbols are not JSON'>
          : Value extends readonly (infer Item)[]
            ? readonly AsJson<Item>[]
            : { [Field in keyof Value]: AsJson<Value[Field]> }

type Mutation = Mistake<'a query must not change the state: copy the array first, as in [...array]'>

/**
 * An array of the state in a query.
 *
 * Unlike `readonly Item[]`, it can be passed to a function that is declared with `Item[]`.
 *
 * @internal
 */
export interface QueryArray<Item> extends Array<Item> {
  readonly [index: number]: Item
  readonly length: number
  copyWithin(this: Mutation, ...args: unknown[]): this
  fill(this: Mutation, ...args: unknown[]): this
  pop(this: Mutation): Item | undefined
  push(this: Mutation, ...items: Item[]): number
  reverse(this: Mutation): Item[]
  shift(this: Mutation): Item | undefined
  sort(this: Mutation, compare?: (a: Item, b: Item) => number): this
  splice(this: Mutation, ...args: unknown[]): Item[]
  unshift(this: Mutation, ...items: Item[]): number
}

/**
 * The state as a query sees it: read-only at every level, except for tuples.
 *
 * @internal
 */
export type QueryState<Value> = unknown extends Value
  ? Value
  : Value extends Primitive
    ? Value
    : Value extends readonly (infer Item)[]
      ? Item[] extends Value
        ? QueryArray<QueryState<Item>>
        : Value
      : { readonly [Field in keyof Value]: QueryState<Value[Field]> }

/**
 * Undoes {@link QueryState} in a result, which is the caller's own copy. It stops at a tuple in a tuple, which may be recursive.
 *
 * @internal
 */
export type QueryResult<Value, IsInTuple = false> = unknown extends Value
  ? Value
  : Value extends Primitive
    ? Value
    : Value extends readonly (infer Item)[]
      ? Item[] extends Value
        ? QueryResult<Item>[]
        : IsInTuple extends true
          ? Value
          : { [At in keyof Value]: QueryResult<Value[At], true> }
      : { -readonly [Field in keyof Value]: QueryResult<Value[Field]> }
