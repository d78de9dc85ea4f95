// Finds the fields that a new release of the application has added to `perKey`, and that an
// existing record must still get with their default values.
//
// A record can lack a field for two reasons: the record is older than the field, or a command or
// migration has removed the field on purpose. A removed field must not be added again, so the
// record lists its path in `removed`.
//
// A release can list only the fields of its own `perKey`. If old code drops a new field during a
// rolling deployment, by replacing the object that holds it, the field is therefore not listed, and
// the new release adds it again.
import { newFields, valueAt } from '../../../json/new-fields.ts'
import type { Field } from '../../../json/new-fields.ts'
import { isContainer } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import type { StoredRecord } from './record.ts'

const NONE: readonly Field[] = []

/** Returns the fields of `defaults` that the record lacks, except those listed in `removed`. */
export function fieldsToAdd(
  { state, removed }: StoredRecord,
  defaults: Container,
): readonly Field[] {
  if (hasAll(state, defaults)) return NONE
  return newFields(state, defaults).filter((field) => removed?.includes(pathText(field)) !== true)
}

/**
 * Computes a record's `removed` list after a command or migration has run. The record must have got
 * its default fields beforehand, so that any missing field is known to have been removed. Returns
 * the existing array if the list is unchanged.
 */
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

/**
 * Whether `value` has every field of `defaults`. This is a fast check before `newFields`. It avoids
 * allocations, because it runs twice for every command.
 */
function hasAll(value: unknown, defaults: unknown): boolean {
  if (!isContainer(defaults) || Array.isArray(defaults) || !isContainer(value)) return true
  for (const key in defaults)
    if (value[key] === undefined || !hasAll(value[key], defaults[key])) return false
  return true
}

function pathText([path, key]: Field): string {
  return JSON.stringify([...path, key])
}
