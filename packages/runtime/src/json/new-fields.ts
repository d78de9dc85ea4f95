// Finds the fields that a release has added to `initial`. Comparing with the state alone would bring back the fields that
// commands have deleted, so a group records the initial states that it has seen.
import type { Path } from './changes.ts'
import { copyOf, isContainer } from './values.ts'
import type { Container } from './values.ts'

/** A field of `initial`. */
export type Field = readonly [path: Path, key: string, value: unknown]

/** The outermost fields of `initial` that `known` lacks. Array elements are not fields. */
export function newFields(known: unknown, initial: unknown, path: Path = []): Field[] {
  if (!isObject(known) || !isObject(initial)) return []
  return Object.entries(initial).flatMap(([key, value]) =>
    Object.hasOwn(known, key) && known[key] !== undefined
      ? newFields(known[key], value, [...path, key])
      : [[path, key, value] as const],
  )
}

/** The fields that `state` lacks, although it has the object that they belong to. */
export function missingFields(state: Container, fields: readonly Field[]): Field[] {
  return fields.filter(([path, key]) => newFields(valueAt(state, path), { [key]: null }).length > 0)
}

export function addFields(state: Container, fields: readonly Field[]): void {
  for (const [path, key, value] of fields)
    (valueAt(state, path) as Container)[key] = copyOf(value, key)
}

/**
 * Returns a function that tells which of `fields` have since been lost because the object that held them was replaced. A
 * field that was deleted by name is not among them.
 */
export function watchErasure(state: Container, fields: readonly Field[]): () => Field[] {
  const missing = new Set(missingFields(state, fields))
  const parents = new Map(fields.map((field) => [field, valueAt(state, field[0])]))
  return () =>
    missingFields(state, fields).filter(
      (field) => !missing.has(field) && parents.get(field) !== valueAt(state, field[0]),
    )
}

/** The value at a path, if there is one. */
export function valueAt(root: Container, path: Path): unknown {
  return path.reduce<unknown>((value, key) => (isContainer(value) ? value[key] : undefined), root)
}

function isObject(value: unknown): value is Container {
  return isContainer(value) && !Array.isArray(value)
}
