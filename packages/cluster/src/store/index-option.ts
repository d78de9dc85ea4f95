// Validates the option `indexes` of `defineStore`, which names the fields of each secondary index.
import { QuorateError } from '@quorate/core'
import { isFieldList } from '@quorate/runtime/internal'
import type { Program } from '@quorate/runtime/internal'

/** Each index slows the commands that change its fields, and is described to every client. */
const INDEXES_MAX = 32
const NAME_LENGTH_MAX = 64

/**
 * Returns a copy of the option. A field need not be in `perKey`, because it may be optional.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkedIndexes(indexes: unknown, perKey: unknown): Program['indexes'] {
  if (indexes === undefined) return undefined
  if (!isObject(perKey)) throw invalid('indexes needs perKey with an object')
  if (!isObject(indexes))
    throw invalid("indexes must be an object, such as { byStatus: ['status', 'createdAt'] }")
  const all = Object.entries(indexes)
  if (all.length > INDEXES_MAX)
    throw invalid(`a store must have at most ${INDEXES_MAX} indexes, got ${all.length}`)
  return Object.fromEntries(
    all.map(([name, fields]) => [name, checkedFields(name, fields, perKey)]),
  )
}

function checkedFields(name: string, fields: unknown, perKey: object): readonly string[] {
  if (name === '' || name.length > NAME_LENGTH_MAX)
    throw invalid(
      `the name of an index must have 1 to ${NAME_LENGTH_MAX} characters, got "${name}"`,
    )
  if (!isFieldList(fields))
    throw invalid(
      `index "${name}" must list 1 to 8 distinct fields such as 'author.id', of which one may be an array such as 'tags[]'`,
    )
  for (const field of fields) {
    const problem = problemOf(field, perKey)
    if (problem !== undefined) throw invalid(`the field '${field}' of index "${name}" ${problem}`)
  }
  return [...fields]
}

/** Detects a field whose default has another shape. No `where` would find such a value. */
function problemOf(field: string, perKey: object): string | undefined {
  const path = field.replace(/\[\]$/, '')
  let value: unknown = perKey
  for (const name of path.split('.')) {
    if (Array.isArray(value)) return 'is inside an array; let a command copy its values to a field'
    value = isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined
  }
  if (isObject(value)) return 'is an object; name one of its fields'
  if (path === field) return Array.isArray(value) ? `is an array; write '${path}[]'` : undefined
  return Array.isArray(value ?? []) ? undefined : `is not an array; write '${path}'`
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function invalid(rule: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `defineStore: ${rule}`)
}
