// Finds the keys of calls without parsing their arguments, so that their records can be loaded in
// advance. A key that is missed or mistaken costs only time.

/** Clients and gateways write `key` before `args`, and after only strings, numbers and lists of numbers. */
const KEY =
  /^\{(?:"\w+":(?:"[^"\\]*(?:\\.[^"\\]*)*"|\w+|\[[\d,]*\]),)*?"key":("[^"\\]*(?:\\.[^"\\]*)*")/

/** Returns the key of each request or query that has one. */
export function callKeysOf(calls: readonly string[]): string[] {
  const keys: string[] = []
  for (const call of calls) {
    const json = KEY.exec(call)?.[1]
    if (json === undefined) continue
    try {
      keys.push(json.includes('\\') ? (JSON.parse(json) as string) : json.slice(1, -1))
    } catch {
      // The call is refused when it runs.
    }
  }
  return keys
}
