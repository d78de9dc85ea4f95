// Validates the arguments of commands and queries by Standard Schemas, on the host that runs the function.
import { QuorateError } from '@quorate/core'
import type { Functions } from '@quorate/runtime/internal'
import type { ArgumentSchema } from './definition.ts'

type Schemas = Readonly<Record<string, readonly ArgumentSchema[]>>

interface Validation {
  readonly value?: unknown
  readonly issues?: readonly {
    readonly message: string
    readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[]
  }[]
}

/** A misspelt name would leave its function unchecked. */
export function checkSchemas(schemas: Schemas, functions: Functions): void {
  const isSchema = (one: Partial<ArgumentSchema> | undefined): boolean =>
    typeof one?.['~standard']?.validate === 'function'
  for (const [name, list] of Object.entries(schemas)) {
    if (Object.hasOwn(functions, name) && Array.isArray(list) && list.every(isSchema)) continue
    const message = `defineStore: schemas.${name} must belong to a command or query, and list a Standard Schema for each argument, such as [z.string()]`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
}

/** The outputs of a function's schemas, or its arguments if it has none. */
export function validated(all: Schemas, name: string, args: unknown[]): unknown[] {
  const schemas = Object.hasOwn(all, name) ? all[name] : undefined
  if (schemas === undefined) return args
  if (args.length > schemas.length) {
    const message = `${name} takes at most ${schemas.length} arguments, got ${args.length}`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  return schemas.map((schema, at) => {
    const result = schema['~standard'].validate(args[at]) as Validation | Promise<unknown>
    if ('then' in result) {
      result.catch(() => {})
      throw new TypeError(`the schemas of ${name} must be synchronous`)
    }
    if (result.issues === undefined) return result.value
    const { message = '', path = [] } = result.issues[0] ?? {}
    const keys = Array.from(path, (part) => String(typeof part === 'object' ? part.key : part))
    const where = keys.length > 0 ? ` at ${keys.join('.')}` : ''
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `argument ${at + 1} of ${name} is invalid${where}: ${message}`,
    )
  })
}
