// Selects the new fields that a state gets before its migrations run. It gets all others afterwards (ADR 106).
import type { Field } from '../../../json/new-fields.ts'
import { migrationsAfter } from '../../program.ts'
import type { Program } from '../../program.ts'

/**
 * The fields that get their default before the migrations. Nested fields never do, since their parent may still have its old
 * meaning.
 */
export function earlyDefaults(program: Program, fields: readonly Field[]): readonly Field[] {
  return program.migrationDefaults === 'after' ? [] : fields.filter(([path]) => path.length === 0)
}

/**
 * The fields that get their default first, although a migration seems to test whether they are absent. Source text does not
 * show what helper functions do, so the result is good only for a warning.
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
