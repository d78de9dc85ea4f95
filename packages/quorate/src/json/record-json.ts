// Parses the JSON of a record that a person or another program has written, and finds the numbers that parsing rounds.
// The CLI, the HTTP API and the console share it.
import { QuorateError } from '@quorate/core'

const NUMBER = /-?\d[\d.eE+-]*/g
/** A number keeps 15 digits. Digits that follow no delimiter are part of a string. */
const MAY_BE_ROUNDED = /(?:^|[:,[])\s*-?(?:[\d.]{16}|[\d.]{1,15}[eE]\+?\d{3})/

/** Like `JSON.parse`, but throws instead of rounding a long ID, or storing a huge number as `null`. */
export function parseRecordJson(text: string): unknown {
  const value: unknown = JSON.parse(text)
  checkNumbers(text, refuse)
  return value
}

/**
 * The checks of {@link parseRecordJson}, for valid JSON.
 *
 * @param onRounded - gets a rounded number with a fraction or exponent, which may be a measurement and not an ID
 */
export function checkNumbers(json: string, onRounded: (number: string) => void): void {
  for (const number of roundedNumbers(json))
    if (/^-?\d+$/.test(number) || !Number.isFinite(Number(number))) refuse(number)
    else onRounded(number)
}

/**
 * Refuses valid JSON with an integer that parsing would round, so that two IDs never become one.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function rejectRoundedIds(json: string): void {
  const id = roundedNumbers(json).find((number) => /^-?\d+$/.test(number))
  if (id !== undefined) throw new QuorateError('INVALID_ARGUMENT', inexact(id))
}

/** The numbers in valid JSON that are beyond the safe integers, and would be printed with other digits. */
export function roundedNumbers(json: string): string[] {
  if (!MAY_BE_ROUNDED.test(json)) return []
  const withoutStrings = json.replaceAll(/\\./g, '').replaceAll(/"[^"]*"/g, '')
  return (withoutStrings.match(NUMBER) ?? []).filter((number) => {
    const stored = Number(number)
    if (Math.abs(stored) <= Number.MAX_SAFE_INTEGER) return false
    if (/^-?\d+$/.test(number)) return String(stored) !== number
    return digitsOf(number) !== digitsOf(String(stored))
  })
}

/** The warning for one of {@link roundedNumbers}. */
export function roundingWarning(number: string): string {
  return `the number ${number.slice(0, 40)} is rounded to ${Number(number)}; write it as a string to keep its digits`
}

/** The significant digits. */
function digitsOf(number: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(number.replace(/e.*/i, '').replace('.', ''))?.[0] ?? ''
}

function refuse(number: string): never {
  throw new RangeError(inexact(number))
}

function inexact(number: string): string {
  return `the number ${number.slice(0, 40)} cannot be stored exactly; write it as a string`
}
