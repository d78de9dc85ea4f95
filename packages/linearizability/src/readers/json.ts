// JSON with all of its digits. A double rounds integers beyond 2^53, and two ids that were rounded
// to one are then the same id, so such numbers are read as text.

/** The size of a decimal number: its digits, without zeros at either end, times a power of ten. */
export interface Decimal {
  /** Whether it is below zero. */
  readonly negative: boolean
  /** The digits; none for zero. */
  readonly digits: string
  /** The power of ten of the last digit. */
  readonly exponent: number
}

const quote = 34
const minus = 45
const backslash = 92
const zero = '0'

/**
 * Parses JSON, returning numbers that a double cannot represent as strings.
 *
 * @param inexact Converts the source text of such a number. By default, the text is unchanged.
 * @throws `SyntaxError` if the text is not JSON.
 * @example
 * ```ts
 * import { parseJson } from '@quorate/linearizability/internal'
 *
 * parseJson('[1, 653247040368672701]') // [1, '653247040368672701']
 * ```
 */
export function parseJson(
  text: string,
  inexact: (number: string) => string = (number) => number,
): unknown {
  return parseJsonNumbers(text, (number) => (isExact(number) ? undefined : inexact(number)))
}

/**
 * Parses JSON, converting selected numbers to strings.
 *
 * @param textOf Receives a number's source text. Returns a string, or `undefined` to keep the
 *   number.
 * @throws `SyntaxError` if the text is not JSON.
 * @example
 * ```ts
 * import { parseJsonNumbers } from '@quorate/linearizability/internal'
 *
 * parseJsonNumbers('{"price":1.50}', (text) => text) // { price: '1.50' }
 * ```
 */
export function parseJsonNumbers(
  text: string,
  textOf: (number: string) => string | undefined,
): unknown {
  // The text itself has to be JSON, not what it becomes below.
  const value: unknown = JSON.parse(text)
  let exact = ''
  let copied = 0
  for (let at = 0; at < text.length;) {
    const code = text.charCodeAt(at)
    if (code === quote) {
      at = endOfString(text, at)
    } else if (code === minus || isDigit(code)) {
      const end = endOfNumber(text, at)
      const given = textOf(text.slice(at, end))
      if (given !== undefined) {
        exact += text.slice(copied, at) + JSON.stringify(given)
        copied = end
      }
      at = end
    } else {
      at++
    }
  }
  return copied === 0 ? value : (JSON.parse(exact + text.slice(copied)) as unknown)
}

/** A number as it is written in JSON or EDN; `undefined` for anything else. */
export function decimalOf(text: string): Decimal | undefined {
  const match = /^([-+]?)(\d+)(?:\.(\d*))?(?:[eE]([-+]?\d+))?$/.exec(text)
  if (match === null) return undefined
  const [, sign, whole = '', fraction = '', power = '0'] = match
  const all = whole + fraction
  let from = 0
  let to = all.length
  while (from < to && all[from] === zero) from++
  while (to > from && all[to - 1] === zero) to--
  const exponent = from === to ? 0 : Number(power) - fraction.length + all.length - to
  return { negative: sign === '-' && from < to, digits: all.slice(from, to), exponent }
}

/** One text for each decimal number, however it was written. */
function decimalText({ negative, digits, exponent }: Decimal): string {
  const sign = negative ? '-' : ''
  if (digits === '') return zero
  if (exponent >= 0 && exponent <= 64) return sign + digits + zero.repeat(exponent)
  return `${sign}${digits}e${exponent}`
}

/**
 * A number as histories hold it: a number where a double holds it exactly, otherwise the text that
 * all ways to write it share.
 */
export function exactNumber(text: string): number | string {
  const value = Number(text)
  const decimal = decimalOf(text)
  if (decimal === undefined || holds(value, decimal)) return value
  return decimalText(decimal)
}

/** Whether the shortest text of a double stands for the same number. */
function holds(value: number, { digits, exponent }: Decimal): boolean {
  const held = decimalOf(String(value))
  return held !== undefined && held.digits === digits && held.exponent === exponent
}

function isExact(number: string): boolean {
  // Fifteen digits always fit; most numbers are shorter, and need no closer look.
  if (number.length <= 15 && !/[eE]/.test(number)) return true
  const decimal = decimalOf(number)
  return decimal === undefined || holds(Number(number), decimal)
}

/** The position after a string that begins at `at`. */
function endOfString(text: string, at: number): number {
  for (let end = text.indexOf('"', at + 1); end !== -1; end = text.indexOf('"', end + 1)) {
    let escapes = 0
    while (text.charCodeAt(end - 1 - escapes) === backslash) escapes++
    if (escapes % 2 === 0) return end + 1
  }
  return text.length
}

/** The position after a number that begins at `at`. */
function endOfNumber(text: string, at: number): number {
  let end = at + 1
  while (end < text.length && /[-+.eE\d]/.test(text[end] as string)) end++
  return end
}

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57
}
