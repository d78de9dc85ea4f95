// Finds the changes that turn one tree into another, in steps of bounded size.
import { exactJson } from '@quorate/core/internal'
import { arrangeText, deleteText, setText } from './changes.ts'
import type { Path } from './changes.ts'
import type { Capture } from './capture.ts'
import { isInteger } from './key-index.ts'
import { LINE_SIZE } from './snapshot.ts'
import { STATE_DEPTH_MAX, TOO_DEEP, emptyLike, isContainer } from './values.ts'
import type { Container } from './values.ts'

/** What comparing one member counts towards a step. */
const MEMBER_COST = 16

/**
 * Yields the JSON of the changes from `before` to `after`; a step may have none. Neither tree may change meanwhile.
 *
 * @throws TypeError if `after` is not JSON, or is too deep
 */
export function* diff(
  capture: Capture,
  path: Path,
  before: Container,
  after: Container,
): Generator<readonly string[]> {
  const differ = new Differ(capture)
  yield* differ.compare(path, before, after)
  yield differ.take()
}

class Differ {
  readonly #capture: Capture
  /** The containers of `after` that are being compared. */
  readonly #ancestors = new Set<Container>()
  #changes: string[] = []
  #cost = 0

  constructor(capture: Capture) {
    this.#capture = capture
  }

  take(): readonly string[] {
    this.#cost = 0
    return this.#changes.splice(0)
  }

  *compare(path: Path, before: Container, after: Container): Generator<readonly string[]> {
    if (path.length > STATE_DEPTH_MAX) throw new TypeError(TOO_DEEP)
    if (this.#ancestors.has(after))
      throw new TypeError('the state is circular; link its objects by id')
    this.#ancestors.add(after)
    const at = JSON.stringify(path)
    const isArray = Array.isArray(after)
    if (isArray && after.length < (before['length'] as number))
      this.#add(arrangeText(at, after.length))
    const kept = isArray ? [] : yield* this.#deleteMissing(at, before, after)
    let inOrder = 0
    for (const key of isArray ? after.keys() : Object.keys(after)) {
      const value = after[key]
      if (value === undefined && !isArray) continue
      let old = before[key]
      // A key can only be added last, so all keys after the first that is new or out of order are added again.
      if (kept[inOrder] === key) inOrder++
      else if (typeof key === 'string' && !isInteger(key)) {
        inOrder = kept.length
        if (old !== undefined) this.#add(deleteText(at, key))
        old = undefined
      }
      const base = this.#replace(at, key, old, value, STATE_DEPTH_MAX - path.length)
      if (base !== undefined) yield* this.compare([...path, `${key}`], base, value as Container)
      if (this.#isStepOver()) yield this.take()
    }
    this.#ancestors.delete(after)
  }

  /** Returns the keys that both objects have, in their previous order, without integers. */
  *#deleteMissing(
    at: string,
    before: Container,
    after: Container,
  ): Generator<readonly string[], string[]> {
    const kept: string[] = []
    for (const key of this.#capture.keysOf(before)) {
      if (!Object.hasOwn(after, key) || after[key] === undefined)
        this.#add(deleteText(at, `${key}`))
      else if (!isInteger(`${key}`)) kept.push(`${key}`)
      if (this.#isStepOver()) yield this.take()
    }
    return kept
  }

  /** Sets a value whole, or returns the container that its members must be compared with. */
  #replace(
    at: string,
    key: string | number,
    old: unknown,
    value: unknown,
    levels: number,
  ): Container | undefined {
    if (value === old && value !== undefined) return undefined
    if (isPlain(value) && isContainer(old) && Array.isArray(old) === Array.isArray(value))
      return old
    // A value of more than `levels` levels counts as large, so that `compare` descends into it and refuses it.
    const isLarge =
      isPlain(value) && this.#capture.sizeOf(value, LINE_SIZE / 8, levels) > LINE_SIZE / 8
    const empty = isLarge ? emptyLike(value) : undefined
    this.#add(setText(at, key, exactJson(empty ?? value, `the state's ${key}`)))
    return empty
  }

  #add(change: string): void {
    this.#changes.push(change)
    this.#cost += change.length
  }

  #isStepOver(): boolean {
    return (this.#cost += MEMBER_COST) > LINE_SIZE
  }
}

function isPlain(value: unknown): value is Container {
  if (!isContainer(value)) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null
}
