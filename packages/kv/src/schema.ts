// JSON values that a Standard Schema validates (ADR 90). A write stores the schema's output, and a read validates it again.
import { issuePath, validateSync } from '@quorate/cluster/internal'
import type { Validation } from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import { isRestored, jsonOf } from './round-trip.ts'

/** A validation error of a {@link KvSchema}. */
export interface KvSchemaIssue {
  /** Description of the error. */
  readonly message: string
  /** Path of the invalid property within the value. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/**
 * A synchronous [Standard Schema](https://standardschema.dev), such as one of Zod, Valibot or ArkType.
 *
 * Yup's schemas are always asynchronous, and do not work.
 */
export interface KvSchema<In = unknown, Out = In> {
  /** The members of the standard that a store uses. */
  readonly '~standard': {
    readonly validate: (value: unknown) => unknown
    readonly types?: { readonly input: In; readonly output: Out } | undefined
  }
}

/** Options of a view with a {@link KvSchema}. */
export interface KvSchemaOptions {
  /**
   * Whether a write accepts an object whose `toJSON` omits fields, such as a cache.
   *
   * The omitted fields are not stored. The schema must still accept the JSON, and restore an object
   * of the same class with the same JSON.
   *
   * @defaultValue `false`
   */
  readonly trustToJSON?: boolean | undefined
}

const SHOWN_ISSUES_MAX = 3
const ISSUE_LENGTH_MAX = 200

/** ArkType's schemas are functions. */
export function isSchema(given: unknown): given is KvSchema {
  return typeof (given as Partial<KvSchema> | null)?.['~standard']?.validate === 'function'
}

/** Validates a value and encodes the output. It refuses an output that a read would reject or change. */
export function encodeChecked(schema: KvSchema, value: unknown, trustToJSON: boolean): Uint8Array {
  const output = valid(schema, value, 'INVALID_ARGUMENT')
  const text = jsonOf(output)
  const read = (json: string): Validation => validate(schema, JSON.parse(json))
  const reread = text === undefined ? undefined : read(text)
  if (text !== undefined && reread && !reread.issues) {
    if (isRestored({ input: value, output, text, read }, reread.value, trustToJSON))
      return encodeUtf8(text)
  }
  const { issues } = reread ?? {}
  const message = `the value would not be read back unchanged${issues ? ` (${shown(issues)})` : ''}; the schema must accept the JSON of its own output, so coerce dates from strings, transform values before the write, and use no toJSON that omits or hides data; if a toJSON omits only what need not be stored, such as a cache, use at(prefix, schema, { trustToJSON: true })`
  throw new QuorateError('INVALID_ARGUMENT', message, { details: { issues } })
}

/** Decodes and validates a stored value. */
export function decodeChecked<Out>(schema: KvSchema<unknown, Out>, bytes: Uint8Array): Out {
  let value: unknown
  try {
    value = JSON.parse(decodeUtf8(bytes))
  } catch (cause) {
    throw new QuorateError('MALFORMED', 'the value is not JSON', { cause })
  }
  return valid(schema, value, 'MALFORMED')
}

/** A host adds without the schema, so the schema must have no bound in the direction of `by`. */
export function checkIncrement(schema: KvSchema, by: number): void {
  const accepts = (sum: number): boolean => {
    const result = validate(schema, sum)
    return !result.issues && result.value === sum
  }
  if (accepts(by) && accepts(Math.sign(by) * Number.MAX_SAFE_INTEGER)) return
  const message = `an increment by ${by} could break the view's schema, which hosts cannot check; get and put the value in atomically`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

function valid<Out>(
  schema: KvSchema<unknown, Out>,
  value: unknown,
  code: 'INVALID_ARGUMENT' | 'MALFORMED',
): Out {
  const result = validate(schema, value)
  if (!result.issues) return result.value
  const { issues, cause } = result
  const message = `the value does not match the schema: ${shown(issues)}`
  throw new QuorateError(code, message, { cause, details: { issues } })
}

function validate<Out>(schema: KvSchema<unknown, Out>, value: unknown): Validation<Out> {
  const result = validateSync(schema, value)
  if (result !== undefined) return result as Validation<Out>
  const message =
    'the schema of a view must be synchronous; run asynchronous checks, and schemas of Yup, before the write'
  throw new QuorateError('INVALID_ARGUMENT', message)
}

function shown(issues: readonly KvSchemaIssue[]): string {
  // Not `map`, which would construct ArkType's subclasses of Array.
  const texts = Array.from(issues, (issue) => {
    const path = issuePath(issue)
    return printable(path === '' ? issue.message : `${path}: ${issue.message}`)
  })
  const more = texts.length - SHOWN_ISSUES_MAX
  return texts.slice(0, SHOWN_ISSUES_MAX).join('; ') + (more > 0 ? `; and ${more} more` : '')
}

/** Issues quote user input, which may be long or contain terminal escapes. */
function printable(text: string): string {
  const short = text.length > ISSUE_LENGTH_MAX ? `${text.slice(0, ISSUE_LENGTH_MAX)}…` : text
  return short
    .toWellFormed()
    .replace(/\p{Cc}/gu, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
