// What a loop over an index may return. The model keeps each state that a record may have had, and when.
import { assert } from 'vitest'
import { INDEXES, rankOf } from './item-store.ts'
import type { IndexId, Item, Value } from './item-store.ts'

export type Bounds = Partial<Record<'gt' | 'gte' | 'lt' | 'lte' | 'prefix', string | number>>

export interface Selection {
  readonly index: IndexId
  readonly where: Readonly<Record<string, Value>>
  readonly range?: Readonly<Record<string, Bounds>>
  readonly prefix?: string
  readonly reverse?: boolean
}

export type Query = 'get' | 'ifDone'
export type Entry = readonly [key: string, item: Item]

/** `undefined` stands for an absent record. */
type State = Item | undefined

/** The states that each key may have had during some time. */
export type Possible = ReadonlyMap<string, readonly State[]>

/** A state is possible from the start of its write until the next write has been acknowledged. */
interface Version {
  readonly state: State
  until: number
}

export class ItemModel {
  readonly #versions = new Map<string, Version[]>()
  #moment = 0

  constructor(keys: readonly string[]) {
    this.restore(new Map(keys.map((key) => [key, [undefined]])))
  }

  /** A logical time, which orders the starts and ends of calls. */
  now(): number {
    return ++this.#moment
  }

  /** Returns the function to call once the write has been acknowledged. A key takes one write at a time. */
  beginWrite(key: string, change: (state: State) => State): () => void {
    const versions = this.#versions.get(key)!
    const current = versions.filter(({ until }) => until === Infinity)
    for (const { state } of current)
      versions.push({ state: change(structuredClone(state)), until: Infinity })
    return () => {
      for (const version of current) version.until = this.now()
    }
  }

  possibleSince(moment: number): Possible {
    const statesOf = (versions: readonly Version[]): State[] =>
      versions.filter(({ until }) => until > moment).map(({ state }) => state)
    return new Map([...this.#versions].map(([key, versions]) => [key, statesOf(versions)]))
  }

  restore(possible: Possible): void {
    for (const [key, states] of possible)
      this.#versions.set(
        key,
        states.map((state) => ({ state, until: Infinity })),
      )
  }
}

/**
 * Checks a loop that has read its whole range. Each result is a state that the record had during the loop, and is in the range.
 * The records whose indexed fields have not changed appear once each, in order.
 */
export function checkLoop(
  possible: Possible,
  selection: Selection,
  query: Query,
  found: readonly Entry[],
): void {
  const what = `${query} of ${JSON.stringify(selection)}`
  for (const [key, item] of found) {
    const states = (possible.get(key) ?? []).map((state) => state && modelled(state))
    assert.deepInclude(states, modelled(item), `the state of ${key} in ${what}`)
    assert.isTrue(matches(selection, key, item), `${key} is outside the range in ${what}`)
  }
  const fields: readonly string[] = INDEXES[selection.index]
  const isReturned = (item: Item): boolean => query === 'get' || item.isDone
  const placeOf = (key: string, state: State): string | undefined =>
    state && isReturned(state) && matches(selection, key, withComputed(state))
      ? JSON.stringify(fields.map((field) => valueOf(withComputed(state), field)))
      : undefined
  const steady = new Map<string, State>()
  for (const [key, states] of possible) {
    const places = new Set(states.map((state) => placeOf(key, state)))
    if (places.size === 1) steady.set(key, places.has(undefined) ? undefined : states[0])
  }
  const expected = [...steady].flatMap(([key, item]): Entry[] =>
    item ? [[key, withComputed(item)]] : [],
  )
  assert.deepEqual(
    found.map(([key]) => key).filter((key) => steady.has(key)),
    sortedKeys(selection, expected),
    `the unchanged records in ${what}`,
  )
}

export function sortedKeys(
  { index, where, reverse }: Selection,
  entries: readonly Entry[],
): string[] {
  const open = INDEXES[index].filter((field) => !(field in where))
  const order = ([key, item]: Entry, [otherKey, other]: Entry): number =>
    open.map((field) => compare(valueOf(item, field), valueOf(other, field))).find(Boolean) ??
    compare(key, otherKey)
  const keys = entries.toSorted(order).map(([key]) => key)
  return reverse === true ? keys.toReversed() : keys
}

/** Leaves out the fields that depend on the release of the responding host. */
function modelled({ tier: _tier, rank: _rank, stamp: _stamp, ...item }: Item): Item {
  return item
}

function withComputed(item: Item): Item {
  return { ...item, tier: 'free', rank: rankOf(item) }
}

function valueOf(item: Item, field: string): Value {
  if (field === 'owner.name') return item.owner?.name ?? null
  return (item[field.replace('[]', '') as keyof Item] ?? null) as Value
}

function matches({ where, range = {}, prefix = '' }: Selection, key: string, item: Item): boolean {
  const isEqual = ([field, value]: [string, Value]): boolean =>
    field === 'tags[]' ? item.tags.includes(value) : valueOf(item, field) === value
  const isWithin = ([field, bounds]: [string, Bounds]): boolean =>
    Object.entries(bounds).every(([name, bound]) => meets(valueOf(item, field), name, bound))
  return (
    key.startsWith(prefix) &&
    Object.entries(where).every(isEqual) &&
    Object.entries(range).every(isWithin)
  )
}

function meets(value: Value, name: string, bound: string | number): boolean {
  if (typeof value !== typeof bound) return false
  if (name === 'prefix') return `${value}`.startsWith(`${bound}`)
  const sign = compare(value, bound)
  return sign === 0 ? name.endsWith('e') : sign > 0 === name.startsWith('g')
}

/** `null`, `false`, `true`, numbers, strings. */
function compare(one: Value, other: Value): number {
  const typeOf = (value: Value): number =>
    ['object', 'boolean', 'number', 'string'].indexOf(typeof value)
  return typeOf(one) - typeOf(other) || (one === other ? 0 : one! < other! ? -1 : 1)
}
