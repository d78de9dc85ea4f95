// A new version of a store can add fields to the initial state, and a stored state then gets these
// fields with their default values. This file decides which new fields get their defaults before
// the migrations run. All other new fields get their defaults after the migrations (ADR 106).
import type { Field } from '../../../json/new-fields.ts'
import { migrationsAfter } from '../../program.ts'
import type { Program } from '../../program.ts'

/**
 * Returns the fields that get their defaults before the migrations run. Nested fields are never
 * included, because a migration may still have to convert the object that contains them.
 */
export function earlyDefaults(program: Program, fields: readonly Field[]): readonly Field[] {
  return program.migrationDefaults === 'after' ? [] : fields.filter(([path]) => path.length === 0)
}

/**
 * Finds a likely mistake: a migration tests whether a new field is absent, but the field gets its
 * default before the migration runs. Returns the names of such fields.
 *
 * This function searches the source text of the migrations, and cannot see into the helper
 * functions that they call. Use the result only for a warning.
 */
export function doubtfulDefaults(
  program: Program,
  from: number,
  fields: readonly Field[],
): readonly string[] {
  if (program.migrationDefaults !== undefined) return []
  const source = migrationsAfter(program, from).map(String).join('\n')
  return earlyDefaults(program, fields)
    .map(([, key]) => key)
    .filter((key) => /^\w+$/.test(key) && absenceTest(key).test(source))
}

function absenceTest(key: string): RegExp {
  return new RegExp(
    String.raw`\b${key}\s*(\?\?|\|\||[!=]==?\s*['"]?(undefined|null|void))|!\w+\.${key}\b|\b${key}['"]\s*(in\b|\))`,
  )
}
