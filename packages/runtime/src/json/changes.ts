// The changes to a JSON tree, as they are stored in the log. A path leads from the root to a container.

export type Path = readonly string[]

/** Array elements that change their position. */
export type Move = [to: number, from: number, count: number]

/** `arrange` moves elements of an array simultaneously, and truncates it. The changes that follow fill its gaps. */
export type Change =
  | readonly [type: 'set', path: Path, key: string | number, value: unknown]
  | readonly [type: 'delete', path: Path, key: string]
  | readonly [type: 'arrange', path: Path, length: number, moves: readonly Move[]]

/** The JSON of a `set`, from the JSON of its path and value. */
export function setText(path: string, key: string | number, value: string): string {
  return `["set",${path},${JSON.stringify(key)},${value}]`
}

/** The JSON of a `delete`, from the JSON of its path. */
export function deleteText(path: string, key: string): string {
  return `["delete",${path},${JSON.stringify(key)}]`
}

/** The JSON of an `arrange`, from the JSON of its path. */
export function arrangeText(path: string, length: number, moves: readonly Move[] = []): string {
  return `["arrange",${path},${length},${JSON.stringify(moves)}]`
}
