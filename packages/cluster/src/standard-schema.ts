// Runs a Standard Schema synchronously, for the arguments of custom stores and the values of views.
//
// When a check throws, Zod's `~standard.validate` discards the error and validates again asynchronously. Zod 3 then leaves
// every rejection but the first unhandled, which ends the process, so it must be called through `safeParse`. Zod 4 needs
// `safeParse` only to recover the error.

interface Issue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** The output of a schema, or its issues. `cause` is what a check has thrown. */
export type Validation<Out = unknown> =
  | { readonly value: Out; readonly issues?: undefined }
  | { readonly issues: readonly Issue[]; readonly cause?: unknown }

interface Schema {
  readonly '~standard': { readonly vendor?: string; readonly validate: (value: unknown) => unknown }
}

interface ZodSchema extends Schema {
  safeParse(value: unknown): { data?: unknown; error?: { issues: readonly Issue[] } }
}

/** Validates a value. Returns `undefined` if the schema is asynchronous. */
export function validateSync(schema: Schema, value: unknown): Validation | undefined {
  if (isZod(schema) && !('_zod' in schema)) return parseWithZod(schema, value)
  const result = schema['~standard'].validate(value) as Validation | Promise<unknown>
  if (!('then' in result)) return result
  result.catch(() => {})
  return isZod(schema) ? parseWithZod(schema, value) : undefined
}

/** The path of an issue, such as `tags.0`; empty for the value itself. */
export function issuePath({ path = [] }: Issue): string {
  // Not `map`, which would construct ArkType's subclasses of Array.
  return Array.from(path, (part) => String(typeof part === 'object' ? part.key : part)).join('.')
}

function isZod(schema: Schema): schema is ZodSchema {
  return schema['~standard'].vendor === 'zod' && 'safeParse' in schema
}

function parseWithZod(schema: ZodSchema, value: unknown): Validation | undefined {
  try {
    const { data, error } = schema.safeParse(value)
    return error === undefined ? { value: data } : { issues: error.issues }
  } catch (cause) {
    const message = `a check threw ${String(cause)}`
    // Zod 3 has no error class for an asynchronous check.
    return /synchronous parse/i.test(message) ? undefined : { issues: [{ message }], cause }
  }
}
