// Counts what a restore would discard, and keeps the first few names as examples.
import type { Discarded } from './api.ts'

const EXAMPLES_MAX = 5

/** The discarded items of one section, by kind. */
export class Discards<Kind extends string> {
  readonly #section: string
  readonly #descriptions: Readonly<Record<Kind, string>>
  readonly #found = new Map<Kind, { count: number; readonly examples: Set<string> }>()

  constructor(section: string, descriptions: Readonly<Record<Kind, string>>) {
    this.#section = section
    this.#descriptions = descriptions
  }

  add(kind: Kind, count: number, ...names: readonly string[]): void {
    if (count <= 0) return
    const found = this.#found.get(kind) ?? { count: 0, examples: new Set() }
    this.#found.set(kind, found)
    found.count += count
    for (const name of names) if (found.examples.size < EXAMPLES_MAX) found.examples.add(name)
  }

  list(): readonly Discarded[] {
    return [...this.#found].map(([kind, { count, examples }]) => ({
      section: this.#section,
      kind,
      description: this.#descriptions[kind],
      count,
      examples: [...examples],
    }))
  }
}

/** The entry for a section whose existing data could not be compared with the backup. */
export function unknownDiscards(section: string): Discarded {
  const description = 'any changes since the backup; the existing data could not be compared'
  return { section, kind: 'unknown', description, examples: [] }
}
