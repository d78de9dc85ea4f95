// The types of secondary indexes say which fields a definition may name, and which conditions fit them.
import type { CallOptions, KeyPart } from '@quorate/core'

/** A value by which an index can select records. A missing value counts as `null`. */
export type IndexValue = string | number | boolean | null

/**
 * The fields of a record that an index can have: `'status'`, a nested `'author.id'`, or `'tags[]'`
 * for the elements of an array. A path has at most four names.
 *
 * @typeParam State - the type of `perKey`
 * @typeParam Depth - has one element for each name that precedes these fields
 */
export type IndexField<State, Depth extends unknown[] = []> = unknown extends State
  ? string
  : Depth['length'] extends 4
    ? never
    : State extends readonly unknown[] | IndexValue | undefined
      ? never
      : {
          [Name in keyof State & string]: unknown extends State[Name]
            ? Name | `${Name}[]` | `${Name}.${string}`
            : [State[Name]] extends [IndexValue | undefined]
              ? Name
              : NonNullable<State[Name]> extends readonly (IndexValue | undefined)[]
                ? `${Name}[]`
                : `${Name}.${IndexField<State[Name], [...Depth, 0]> & string}`
        }[keyof State & string]

/**
 * The values that a field of an index can have.
 *
 * @internal
 */
export type FieldValue<State, Field> = unknown extends State
  ? IndexValue
  : State extends IndexValue | undefined
    ? null
    : Field extends `${infer Name}.${infer Rest}`
      ? FieldValue<Name extends keyof State ? State[Name] : null, Rest>
      : Field extends `${infer Name}[]`
        ? Name extends keyof State
          ? ElementValue<State[Name]>
          : never
        : Field extends keyof State
          ? Indexed<State[Field]>
          : null

/**
 * A value as an index holds it.
 *
 * @internal
 */
export type Indexed<Value> = unknown extends Value
  ? IndexValue
  : Value extends IndexValue
    ? Value
    : null

/**
 * The elements of an array as an index holds them.
 *
 * @internal
 */
export type ElementValue<List> = unknown extends List
  ? IndexValue
  : List extends readonly (infer Item)[]
    ? Indexed<Item>
    : never

/**
 * Bounds for a number or a string: `gt`, `gte`, `lt` and `lte`, and for a string also `prefix`.
 *
 * Bounds select only values of their own type, so `{ lt: 5 }` does not select `null`. A bound that is
 * `undefined` is left out. A string must have at most 256 characters.
 *
 * @typeParam Value - the type of the field
 */
export type IndexBounds<Value> = Value extends string
  ? { readonly [Name in 'gt' | 'gte' | 'lt' | 'lte' | 'prefix']?: string | undefined }
  : Value extends number
    ? { readonly [Name in 'gt' | 'gte' | 'lt' | 'lte']?: number | undefined }
    : never

/**
 * The options `where` and `range` of one index. `where` has values for the first fields, and `range`
 * has {@link IndexBounds} for the next field.
 *
 * `where` must reach the index's array field, if there is one. Otherwise it may be omitted, to read
 * the whole index. Neither `where` nor its values may be `undefined`.
 *
 * @typeParam State - the type of `perKey`
 * @typeParam Fields - the fields of the index
 * @typeParam Fixed - the values of the fields that precede `Fields`
 */
export type IndexSelection<State, Fields, Fixed = {}> = Fields extends readonly [
  infer Next extends string,
  ...infer Rest extends readonly string[],
]
  ? | IndexSelection<State, Rest, Fixed & Record<Next, FieldValue<State, Next>>>
    | ([Extract<Fields[number], `${string}[]`>] extends [never]
        ? ([keyof Fixed] extends [never]
            ? { readonly where?: Partial<Record<Fields[number] & string, never>> }
            : { readonly where: Fixed & Partial<Record<Fields[number] & string, never>> }) & {
            readonly range?: Record<Next, IndexBounds<FieldValue<State, Next>>> | undefined
          }
        : never)
  : { readonly where: Fixed; readonly range?: undefined }

/**
 * The {@link IndexSelection} of each index of a definition, or `unknown` if there is no index.
 *
 * @internal
 */
export type IndexSelections<State, Indexes> = [keyof Indexes] extends [never]
  ? unknown
  : { [Name in keyof Indexes]: IndexSelection<State, Indexes[Name]> }

/**
 * The options of `each` that every index takes. `timeoutMs` applies to each page separately, and
 * `signal` aborts the whole iteration.
 *
 * @typeParam Name - the name of the index
 */
export interface IndexReadOptions<Name = string> extends CallOptions {
  /** The name of the index. */
  readonly index: Name
  /**
   * Leaves out the keys that do not begin with this string, or with these parts of a tuple. If it has
   * a hash tag, such as `{acme}`, only one shard is read.
   *
   * The entries of other keys are still read and skipped, so let `where` select the same records.
   */
  readonly prefix?: string | readonly KeyPart[] | undefined
  /**
   * Reads in descending order.
   *
   * @defaultValue `false`
   */
  readonly reverse?: boolean | undefined
  /**
   * Ends the loop after this many results.
   *
   * @defaultValue No limit.
   */
  readonly limit?: number | undefined
  /** Continues after this `cursor` of an earlier loop over the same index, in either direction. */
  readonly after?: string | undefined
}

/**
 * Options of `each` for a range of an index: {@link IndexReadOptions} with an {@link IndexSelection}.
 *
 * @typeParam Indexes - the types of `where` and `range`, by the name of the index
 */
export type IndexOptions<Indexes> = {
  [Name in keyof Indexes]: IndexReadOptions<Name> & Indexes[Name]
}[keyof Indexes]
