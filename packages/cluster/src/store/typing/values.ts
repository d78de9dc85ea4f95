// Compile-time rules for the values of a store: they must be JSON, and queries must not change
// them.

/**
 * Produces a readable compile error. Types such as `AsJson` use `Mistake` as the expected type of
 * an invalid value in a store's definition. The value does not match `Mistake`, so the compiler
 * reports an error that includes `Message`.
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
 * `Value`, with a {@link Mistake} in place of each part that does not survive a JSON round trip.
 *
 * A plain recursive `Json` union cannot replace this type. Such a union rejects values whose type
 * is an interface, because an interface has no implicit index signature.
 *
 * Arrays are handled separately from objects, here and in `QueryState` and `QueryResult`. The
 * compiler evaluates a mapped type over an array eagerly, and for a recursive type that evaluation
 * would never end.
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
 * An array in the state, as a query sees it. Calling a mutating method is a compile error.
 *
 * Unlike `readonly Item[]`, this type can be passed to a function whose parameter is `Item[]`.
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
 * Removes the read-only restrictions of {@link QueryState} from a query's result, because the
 * caller gets its own copy. A tuple inside another tuple is left unchanged, because the compiler
 * would never finish converting a recursive tuple type.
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
