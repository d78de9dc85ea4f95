// Validates the arguments of commands and queries with Standard Schemas (such as those of Zod).
// Validation happens on the host that runs the function.
import { QuorateError } from '@quorate/core'
import type { Functions } from '@quorate/runtime/internal'
import { issuePath, validateSync } from '../standard-schema.ts'
import type { ArgumentSchema } from './definition.ts'

type Schemas = Readonly<Record<string, readonly ArgumentSchema[]>>

/**
 * Validates the `schemas` option. Unknown function names are rejected, because a misspelt name
 * would leave the arguments of the intended function unchecked.
 */
export function checkSchemas(schemas: Schemas, functions: Functions): void {
  const isSchema = (one: Partial<ArgumentSchema> | undefined): boolean =>
    typeof one?.['~standard']?.validate === 'function'
  for (const [name, list] of Object.entries(schemas)) {
    if (Object.hasOwn(functions, name) && Array.isArray(list) && list.every(isSchema)) continue
    const message = `defineStore: schemas.${name} must belong to a command or query, and list a Standard Schema for each argument, such as [z.string()]`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
}

/**
 * Validates the arguments of the function `name`, and returns the outputs of its schemas. If the
 * function has no schemas, returns the arguments unchanged.
 */
export function validated(all: Schemas, name: string, args: unknown[]): unknown[] {
  const schemas = Object.hasOwn(all, name) ? all[name] : undefined
  if (schemas === undefined) return args
  if (args.length > schemas.length) {
    const message = `${name} takes at most ${schemas.length} arguments, got ${args.length}`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  return schemas.map((schema, at) => {
    const result = validateSync(schema, args[at])
    if (result === undefined) throw new TypeError(`the schemas of ${name} must be synchronous`)
    if (result.issues === undefined) return result.value
    const issue = result.issues[0] ?? { message: '' }
    const path = issuePath(issue)
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `argument ${at + 1} of ${name} is invalid${path && ` at ${path}`}: ${issue.message}`,
    )
  })
}
