// Reads traces in the Informal Trace Format (ITF), which Quint writes, as plain values.

/** A value of a sum type, given the value of each tag. */
export type Variant<T> = { [K in keyof T]: { readonly tag: K; readonly value: T[K] } }[keyof T]

/** An event of a trace, and the state of its replica after it. */
export interface Step<E, R> {
  readonly event: E
  readonly replica: R
}

/** One behaviour of a specification. Its first step holds the initial state of a founder. */
export interface Trace<E, R> {
  readonly name: string
  readonly steps: readonly Step<E, R>[]
}

interface State {
  readonly latest: unknown
  readonly replicas: { readonly '#map': readonly (readonly [unknown, unknown])[] }
}

/** The steps in the text of an ITF file. */
export function readSteps<E, R>(text: string): readonly Step<E, R>[] {
  const { states } = JSON.parse(text) as { states: readonly State[] }
  return states.map(({ latest, replicas }) => {
    const { id, event } = plain(latest) as { id: number; event: E }
    return { event, replica: plain(replicas['#map'].find(([key]) => plain(key) === id)?.[1]) as R }
  })
}

/** Integers become numbers, sets and tuples arrays, and maps arrays of pairs. */
function plain(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(plain)
  const fields = value as Readonly<Record<string, unknown>>
  if ('#bigint' in fields) return Number(fields['#bigint'])
  const items = fields['#set'] ?? fields['#tup'] ?? fields['#map']
  if (items !== undefined) return plain(items)
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, plain(field)]))
}
