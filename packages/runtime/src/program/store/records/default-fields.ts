// The option `perKey` of a store gives the default fields of each record. A new release of the
// application can add fields to `perKey`. This file finds the fields that an existing record lacks
// and must be given.
//
// A record can lack a field for two reasons: the record is older than the field, or a command or
// migration has removed the field on purpose. A removed field must not be added again, so the
// record keeps the paths of its removed fields in the list `removed`.
//
// Each release of the application tracks the removal of only the fields in its own `perKey`. During
// a rolling deployment, the old release may drop a new field by replacing the object that holds the
// field. The old release does not list that field in `removed`, so the new release restores the
// field's default.
import { newFields, valueAt } from '../../../json/new-fields.ts'
import type { Field } from '../../../json/new-fields.ts'
import { isContainer } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import type { Program } from '../../program.ts'
import { needsMigration } from './record.ts'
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

/** Whether a record has the program's version, but must be given some of its default fields. */
export function lacksFields(record: StoredRecord | undefined, program: Program): boolean {
  if (record?.state === undefined || record.version !== program.version) return false
  return fieldsToAdd(record, program.initial).length > 0
}

/** Whether a record needs a migration to the shard's `version`, or default fields. */
export function isOutdated(
  record: StoredRecord | undefined,
  version: number,
  program: Program,
): boolean {
  return needsMigration(record, version) || lacksFields(record, program)
}

/**
 * Computes a record's `removed` list after a command or migration has run. The default fields must
 * have been added to the record before that run, so that any missing field is known to have been
 * removed. Returns the existing array if the list is unchanged.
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
 * Whether `value` has every field of `defaults`. This fast check lets callers skip `newFields`. It
 * runs twice for every command, so it avoids allocations.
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
