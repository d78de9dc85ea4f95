// The objects of a JSON text, one by one as the text comes, so that a large array is never held whole.
// It may be one array or several, or objects one after the other, each on a line of its own or on several.

/** One value in a stream of JSON values. */
export interface JsonItem {
  /** The line on which it begins, counted from 1. */
  readonly line: number
  /** The text, not parsed. */
  readonly text: string
  /** Error message if the value cannot be read, in which case `text` is empty. */
  readonly problem?: string | undefined
  /** Whether reading stops after this item. */
  readonly isLast?: true | undefined
}

const lineFeed = 0x0a
const quote = 0x22
const comma = 0x2c
const openBracket = 0x5b
const backslash = 0x5c
const closeBracket = 0x5d
const openBrace = 0x7b
const closeBrace = 0x7d

/**
 * Splits a stream of text into unparsed JSON values.
 *
 * @example
 * ```ts
 * import { JsonItems } from '@quorate/linearizability/internal'
 *
 * const items = new JsonItems()
 * for (const chunk of ['{"a":', '1}\n{"b":2}\n']) {
 *   for (const { line, text } of items.add(chunk)) console.log(line, text)
 * }
 * for (const { problem } of items.end()) console.error(problem)
 * ```
 */
export class JsonItems {
  readonly #charactersMax: number
  /** What has come and is not yet part of an item that was given out. */
  #text = ''
  /** How far it has been looked at. */
  #at = 0
  /** The start of the current item; -1: none has begun. */
  #start = -1
  #startLine = 1
  #line = 1
  #depth = 0
  #isInString = false
  /** Whether the items are those of an array; `undefined` until that is known. */
  #isArray: boolean | undefined
  /** Whether the array has ended; `'told'`: text after its end was reported. */
  #end: boolean | 'told' = false
  /** Whether the current item was too long, so that its rest is skipped. */
  #isTooLong = false

  /**
   * Creates a splitter.
   *
   * @param charactersMax Maximum item length. A longer item is reported with a `problem` as soon as
   *   it exceeds the limit.
   */
  constructor(charactersMax: number = Number.POSITIVE_INFINITY) {
    this.#charactersMax = charactersMax
  }

  /** Adds a chunk, and yields the items that it completes. */
  *add(piece: string): Generator<JsonItem> {
    this.#text += piece
    while (this.#at < this.#text.length) {
      if (this.#isInString) {
        if (!this.#skipString()) break
        continue
      }
      const code = this.#text.charCodeAt(this.#at)
      const item = this.#step(code)
      this.#at++
      if (code === lineFeed) this.#line++
      if (item !== undefined) yield item
    }
    yield* this.#forget()
  }

  /** At the end of the text, reports an unfinished item or array. */
  *end(): Generator<JsonItem> {
    const isCut = this.#isInString || this.#depth > 0 || this.#isArray === false
    if (this.#start !== -1 && !this.#isTooLong && isCut) {
      yield problem(this.#startLine, 'it begins here and has no end')
    } else if (this.#isArray === true && this.#end === false) {
      const last = this.#start === -1 ? undefined : this.#take(this.#text.length)
      if (last !== undefined) yield last
      yield problem(this.#line, 'the array has no end: the file seems to be cut')
    }
  }

  #step(code: number): JsonItem | undefined {
    if (isSpace(code)) return undefined
    if (this.#isArray === undefined) {
      this.#isArray = code === openBracket
      if (this.#isArray) return undefined
    }
    if (this.#end !== false) return this.#after(code)
    if (this.#start === -1) {
      if (code === comma) return undefined
      if (this.#isArray && code === closeBracket) {
        this.#end = true
        return undefined
      }
      this.#start = this.#at
      this.#startLine = this.#line
    }
    switch (code) {
      case quote:
        this.#isInString = true
        return undefined
      case openBracket:
      case openBrace:
        this.#depth++
        return undefined
      case closeBracket:
      case closeBrace:
        return this.#closed()
      case comma:
        return this.#depth === 0 ? this.#take(this.#at) : undefined
      default:
        return undefined
    }
  }

  #closed(): JsonItem | undefined {
    if (this.#depth > 0) {
      this.#depth--
      // Outside an array nothing but its end parts an object from the next.
      return this.#depth === 0 && this.#isArray === false ? this.#take(this.#at + 1) : undefined
    }
    this.#end = true
    return this.#take(this.#at)
  }

  /** Ends the current item; `undefined` where it was reported already. */
  #take(end: number): JsonItem | undefined {
    const start = this.#start
    const wasReported = this.#isTooLong
    this.#start = -1
    this.#isTooLong = false
    if (wasReported) return undefined
    if (end - start > this.#charactersMax) return this.#tooLong()
    return { line: this.#startLine, text: this.#text.slice(start, end) }
  }

  #tooLong(): JsonItem {
    return problem(this.#startLine, `it is longer than ${this.#charactersMax} characters`)
  }

  /** Begins another array after the end of one; reports other text there once, and skips the rest. */
  #after(code: number): JsonItem | undefined {
    if (this.#end === 'told') return undefined
    const isArray = code === openBracket
    this.#end = isArray ? false : 'told'
    if (isArray) return undefined
    return { ...problem(this.#line, 'something follows the end of the array'), isLast: true }
  }

  /** Moves past the end of the current string; `false` if it has not arrived. */
  #skipString(): boolean {
    const text = this.#text
    for (let at = this.#at; at < text.length; at++) {
      const code = text.charCodeAt(at)
      if (code === backslash) {
        if (at + 1 === text.length) {
          this.#at = at
          return false
        }
        at++
      } else if (code === quote) {
        this.#isInString = false
        this.#at = at + 1
        return true
      } else if (code === lineFeed) {
        this.#line++
      }
    }
    this.#at = text.length
    return false
  }

  /** Frees text that is no longer needed, and an item that is too long, which is reported. */
  *#forget(): Generator<JsonItem> {
    const isLong = this.#start !== -1 && this.#at - this.#start > this.#charactersMax
    if (isLong && !this.#isTooLong) {
      this.#isTooLong = true
      yield this.#tooLong()
    }
    const from = this.#start === -1 || this.#isTooLong ? this.#at : this.#start
    this.#text = this.#text.slice(from)
    this.#at -= from
    if (this.#start !== -1) this.#start = 0
  }
}

function isSpace(code: number): boolean {
  return code === 0x20 || code === lineFeed || code === 0x0d || code === 0x09 || code === 0xfeff
}

function problem(line: number, why: string): JsonItem {
  return { line, text: '', problem: why }
}
