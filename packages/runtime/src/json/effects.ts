// Turns the writes of a draft into changes for the log.
import { exactJson } from '@quorate/core/internal'
import { arrangeText, deleteText, setText } from './changes.ts'
import type { Move } from './changes.ts'
import { STATE_DEPTH_MAX, TOO_DEEP, checkDense, footprint, withoutPrototypes } from './values.ts'
import type { Container } from './values.ts'

const NO_KEYS: ReadonlySet<string> = new Set()

/** The place of a container in its tree. */
export interface Position {
  readonly parent: Position | undefined
  readonly key: string
  readonly depth: number
}

/** The position of a tree's root. */
export const ROOT: Position = { parent: undefined, key: '', depth: 0 }

/** A container that a function has reached, and its position before the function ran. */
export interface Visited extends Position {
  readonly target: Container
  readonly proxy: Container
}

/** The writes to one container. */
export interface Written {
  readonly visited: Visited
  /** The previous values of the written properties; `undefined`: absent. */
  readonly previous: Map<string, unknown>
  /** The keys that were added to an object; by this draft from the index `addedBefore`. */
  readonly added: string[]
  readonly addedBefore: number
}

/** What a command has done to the state. */
export interface Effects {
  /** The JSON of each change. */
  readonly changes: readonly string[]
  /** The change of the state's footprint, in bytes. */
  readonly growth: number
}

/** Returns the container behind a proxy, and any other value unchanged. */
type Unwrap = (value: unknown) => unknown

/** Describes the writes, and leaves the containers as they will be on every replica. */
export function effectsOf(written: Written[], unwrap: Unwrap): Effects {
  const effects = new EffectList(unwrap)
  // Paths are those before the command. They stay valid if the deepest container is changed first.
  if (written.length > 1) written.sort((a, b) => b.visited.depth - a.visited.depth)
  for (const one of written) {
    const path = JSON.stringify(pathOf(one.visited))
    if (Array.isArray(one.visited.target)) effects.addArray(one, path)
    else effects.addObject(one, path)
  }
  for (const [target, key, value] of effects.finalValues) target[key] = value
  // Only now are the removed values free of proxies and of the function's own objects.
  for (const [target, key, value] of effects.removed)
    effects.growth -= footprint(target, key, value)
  return effects
}

function pathOf(position: Position): string[] {
  const path: string[] = []
  for (let at = position; at.parent !== undefined; at = at.parent) path.push(at.key)
  return path.reverse()
}

/** The added keys that are still present, in the order of their last addition. */
function appendedKeys(target: Container, added: readonly string[]): ReadonlySet<string> {
  const appended = new Set<string>()
  for (const key of added) {
    appended.delete(key)
    if (target[key] !== undefined) appended.add(key)
  }
  return appended
}

class EffectList implements Effects {
  readonly changes: string[] = []
  growth = 0
  /** What replaces the assigned values, once all of them have been read through their proxies. */
  readonly finalValues: [Container, string | number, unknown][] = []
  readonly removed: [Container, string | number, unknown][] = []
  readonly #unwrap: Unwrap

  constructor(unwrap: Unwrap) {
    this.#unwrap = unwrap
  }

  addObject({ visited, previous, added, addedBefore }: Written, path: string): void {
    const { target } = visited
    const appended =
      added.length > addedBefore ? appendedKeys(target, added.slice(addedBefore)) : NO_KEYS
    for (const [key, before] of previous) {
      if (before === undefined) continue
      const isDeleted = target[key] === undefined || appended.has(key)
      if (!isDeleted && this.#unwrap(target[key]) === before) {
        this.finalValues.push([target, key, before])
        continue
      }
      this.removed.push([target, key, before])
      if (isDeleted) this.changes.push(deleteText(path, key))
      else this.#set(visited, path, key)
    }
    for (const key of appended) this.#set(visited, path, key)
  }

  /** `shift`, `splice` and `sort` assign every element. Elements that only move are logged by their positions. */
  addArray({ visited, previous }: Written, path: string): void {
    const { target } = visited
    const array = target as unknown as unknown[]
    checkDense(array, previous)
    const indexes = [...previous.keys()].slice(1).map(Number)
    indexes.sort((a, b) => a - b)
    const unplaced = new Map(indexes.map((at) => [at, previous.get(`${at}`)]))
    const firstIndexOf = new Map(indexes.map((at) => [unplaced.get(at), at] as const).reverse())
    const moves: Move[] = []
    const assigned: number[] = []
    for (const at of indexes.filter((index) => index < array.length)) {
      const value = this.#unwrap(array[at])
      const last = moves.at(-1)
      const next = last !== undefined && last[0] + last[2] === at ? last[1] + last[2] : -1
      const from = unplaced.get(next) === value ? next : (firstIndexOf.get(value) ?? -1)
      const before = unplaced.get(from)
      if (!unplaced.delete(from)) {
        assigned.push(at)
        continue
      }
      this.finalValues.push([target, at, before])
      if (last !== undefined && from === next) last[2]++
      else moves.push([at, from, 1])
    }
    if (moves.length > 0 || array.length < (previous.get('length') as number))
      this.changes.push(arrangeText(path, array.length, moves))
    for (const [at, before] of unplaced) this.removed.push([target, at, before])
    for (const at of assigned) this.#set(visited, path, at)
  }

  #set({ target, depth }: Visited, path: string, key: string | number): void {
    const text = exactJson(target[key], `the state's ${key}`)
    const copy: unknown = withoutPrototypes(JSON.parse(text), STATE_DEPTH_MAX - depth, TOO_DEEP)
    this.changes.push(setText(path, key, text))
    this.finalValues.push([target, key, copy])
    this.growth += footprint(target, key, copy)
  }
}
