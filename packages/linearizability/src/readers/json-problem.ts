// Why a text is not JSON, in one line and with its place: the messages of engines quote parts of the
// text, line ends included, and name neither a line nor what is usually wrong.

/** Description of a JSON syntax error. */
export interface JsonProblem {
  /** Error message, with a remedy if one is known. */
  readonly why: string
  /** Line of the error, counted from 0. */
  readonly linesBelow: number
}

/** Mistakes of people and programs, outside of strings. */
const USUAL: readonly (readonly [pattern: RegExp, why: (found: string) => string])[] = [
  [/-?\b(?:NaN|Infinity)\b/, (found) => `${found} is no number of JSON; write null or a text`],
  [/\bundefined\b|\bNone\b/, (found) => `${found} is no value of JSON; write null`],
  [/\b(?:True|False)\b/, (found) => `${found} is written ${found.toLowerCase()}`],
  [/,(?=\s*[}\]])/, () => 'a comma stands before the closing bracket; remove it'],
  [/['\u2018-\u201f]/, (found) => `${found} is no quote of JSON; use "`],
]

/**
 * Explains why `JSON.parse` rejected a string.
 *
 * @param error The error that `JSON.parse` threw.
 * @example
 * ```ts
 * import { jsonProblem } from '@quorate/linearizability/internal'
 *
 * const text = '{"a": 1,}'
 * try {
 *   JSON.parse(text)
 * } catch (error) {
 *   console.log(jsonProblem(text, error).why)
 * }
 * ```
 */
export function jsonProblem(text: string, error: unknown): JsonProblem {
  // Strings become blanks, so that nothing in them is taken for a mistake, and all places stay.
  const bare = text.replace(/"(?:[^"\\\r\n]|\\.)*"/g, (string) => ' '.repeat(string.length))
  for (const [pattern, why] of USUAL) {
    const match = pattern.exec(bare)
    if (match !== null) {
      return { why: why(match[0]), linesBelow: lineEnds(text.slice(0, match.index)) }
    }
  }
  const message = (error as Error).message
  const at = Number(/ at position (\d+)/.exec(message)?.[1] ?? 0)
  const why = message.replace(/ \(line \d+ column \d+\)$/, '').replace(/\s+/g, ' ')
  return { why, linesBelow: lineEnds(text.slice(0, at)) }
}

function lineEnds(text: string): number {
  return text.match(/\r\n|\n|\r/g)?.length ?? 0
}
