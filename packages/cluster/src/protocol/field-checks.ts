// Validates decoded requests against a table that has a check for each field of each operation.

/** Whether the value of a field is valid. */
export type FieldCheck = (value: unknown) => boolean

/** The member of a union of requests that has the operation `Op`. */
type RequestOf<Request, Op> = Request extends { readonly op: infer Ops }
  ? Op extends Ops
    ? Request
    : never
  : never

/** The table for a union of requests. It does not compile if it lacks an operation or a field. */
export type RequestChecks<Request extends { readonly op: string }> = {
  readonly [Op in Request['op']]: Readonly<
    Record<Exclude<keyof RequestOf<Request, Op>, 'op'>, FieldCheck>
  >
}

/** Whether `value` is a valid request of the table. Unknown fields are ignored, so that later releases can add some. */
export function passesChecks(
  table: Readonly<Record<string, Readonly<Record<string, FieldCheck>>>>,
  value: object,
): boolean {
  const fields = value as Partial<Record<string, unknown>>
  const { op } = fields
  if (typeof op !== 'string' || !Object.hasOwn(table, op)) return false
  return Object.entries(table[op]!).every(([name, check]) => check(fields[name]))
}

/** Checks of single fields. */
export const field = {
  /** For a field whose handler tolerates any value, such as a flag that it compares with `true`. */
  any: (): boolean => true,
  boolean: (value: unknown): boolean => typeof value === 'boolean',
  string: (value: unknown): boolean => typeof value === 'string',
  object: (value: unknown): boolean => typeof value === 'object' && value !== null,
  bytes: (value: unknown): boolean => value instanceof Uint8Array,
  integer: (value: unknown): boolean => Number.isSafeInteger(value),
  /** An integer from 0. */
  whole: (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0,
  /** An integer from 1. */
  positive: (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) > 0,
  /** Also accepts a missing field. */
  optional(check: FieldCheck): FieldCheck {
    return (value) => value === undefined || check(value)
  },
  /** Also accepts a missing field and `null`. */
  nullable(check: FieldCheck): FieldCheck {
    return (value) => value === undefined || value === null || check(value)
  },
}
