// Selects the new fields that a state gets before its migrations run. It gets all others afterwards (ADR 106).
import type { Field } from '../../../json/new-fields.ts'
import { isContainer } from '../../../json/values.ts'
import { migrationsAfter } from '../../program.ts'
import type { Program } from '../../program.ts'

/** How the source text of a migration uses a field: only in `state.field ??=`, in another test for absence, or otherwise. */
type Use = 'none' | 'fills' | 'tests' | 'other'

const uses = new WeakMap<object, Map<string, Use>>()

/**
 * Nested fields always wait, since their parent may still have its old meaning.
 *
 * Without `migrationDefaults`, a migration may rely on the default of a top-level field, as in release 0.4.0. The exception is
 * a field that is mentioned only in `state.field ??=`, where the default would do nothing but disable the assignment.
 */
export function earlyDefaults(
  program: Program,
  from: number,
  fields: readonly Field[],
): readonly Field[] {
  const outermost = fields.filter(([path]) => path.length === 0)
  if (program.migrationDefaults !== undefined)
    return program.migrationDefaults === 'before' ? outermost : []
  return outermost.filter(([, key, value]) => {
    // `(state.field ??= {}).list.push(item)` relies on the contents of the default.
    if (isContainer(value) && Object.keys(value).length > 0) return true
    const found = usesOf(program, from, key)
    return found.length === 0 || found.some((use) => use !== 'fills')
  })
}

/** The fields that get their default first, although a migration seems to test whether they are absent. */
export function doubtfulDefaults(
  program: Program,
  from: number,
  fields: readonly Field[],
): readonly string[] {
  if (program.migrationDefaults !== undefined) return []
  return earlyDefaults(program, from, fields)
    .map(([, key]) => key)
    .filter((key) => usesOf(program, from, key).some((use) => use !== 'other'))
}

function usesOf(program: Program, from: number, key: string): readonly Use[] {
  return migrationsAfter(program, from).flatMap((migration) => {
    const known = uses.get(migration) ?? new Map<string, Use>()
    const use = known.get(key) ?? useIn(String(migration), key)
    uses.set(migration, known.set(key, use))
    return use === 'none' ? [] : use
  })
}

function useIn(source: string, key: string): Use {
  if (!/^\w+$/.test(key)) return 'other'
  const code = source.replaceAll(/(?:^|\s)\/\/ .*/g, '')
  const count = (pattern: string): number => code.match(new RegExp(pattern, 'g'))?.length ?? 0
  const state = /(?:^|\()\s*(\w+)\s*(?:[,)]|=>)/.exec(code)?.[1]
  const mentions = count(String.raw`\b${key}\b`)
  if (mentions === 0) return 'none'
  if (mentions === count(String.raw`(?<![\w$.])${state}\.${key}\s*\?\?=`)) return 'fills'
  const test = String.raw`\b${key}\s*(\?\?|\|\||[!=]==?\s*['"]?(undefined|null|void))|!\w+\.${key}\b|\b${key}['"]\s*(in\b|\))`
  return count(test) > 0 ? 'tests' : 'other'
}
