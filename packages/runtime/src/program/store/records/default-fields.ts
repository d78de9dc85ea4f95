// Gives existing records the fields that a release has added to `perKey`.
//
// A record can lack a field because it is older than the field, or because a function has removed it. Only the first kind
// may be added, so a record lists the paths of the second kind in `removed`. A release lists only the fields that it knows.
// If old code replaces an object during a rolling deployment, the new release therefore adds its fields again.
import { newFields, valueAt } from '../../../json/new-fields.ts'
import type { Field } from '../../../json/new-fields.ts'
import { isContainer } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import type { StoredRecord } from './record.ts'

const NONE: readonly Field[] = []

/** The fields of `defaults` that a record has yet to get. */
export function fieldsToAdd(
  { state, removed }: StoredRecord,
  defaults: Container,
): readonly Field[] {
  if (hasAll(state, defaults)) return NONE
  return newFields(state, defaults).filter((field) => removed?.includes(pathText(field)) !== true)
}

/** The value of `removed` after a function has run on a complete record. It is the same array if nothing has changed. */
export function removedFields(
  { state, removed }: StoredRecord,
  defaults: Container,
): StoredRecord['removed'] {
  if (removed === undefined && hasAll(state, defaults)) return undefined
  const stillAbsent = (removed ?? []).filter(
    (path) => valueAt(state as Container, JSON.parse(path) as string[]) === undefined,
  )
  const paths = [...new Set([...stillAbsent, ...newFields(state, defaults).map(pathText)])]
  if (paths.length === 0) return undefined
  return paths.join() === removed?.join() ? removed : paths
}

/** Whether `newFields` would find nothing. This runs twice for every command, so it avoids allocations. */
function hasAll(value: unknown, defaults: unknown): boolean {
  if (!isContainer(defaults) || Array.isArray(defaults) || !isContainer(value)) return true
  for (const key in defaults)
    if (value[key] === undefined || !hasAll(value[key], defaults[key])) return false
  return true
}

function pathText([path, key]: Field): string {
  return JSON.stringify([...path, key])
}
