// The option checks of all packages. A misspelt option is never ignored: it is refused, with a suggestion.
import { QuorateError } from './errors.ts'
import { rejectRetiredValue } from './retired-options.ts'

/** Names longer than this are not compared with others. */
const NAME_LENGTH_MAX = 64

/**
 * Refuses unknown options, and the unsafe values of retired options.
 *
 * @param known - every option that there is
 * @param of - the name of the call for the error's message, such as `createHost`
 * @throws QuorateError `INVALID_OPTIONS`, with the unknown name and the nearest known one, which is
 * also `details.nearest`; TypeError where the options are no object
 */
export function rejectUnknownOptions(options: object, known: readonly string[], of: string): void {
  for (const name of namesOf(options, of)) {
    rejectRetiredValue(options, name, of)
    if (!known.includes(name)) throw unknownOption(name, nearestName(name, known), known, of)
  }
}

/** What {@link rejectMisspeltOptions} cannot tell from the spelling of a name. */
export interface SpellingHints {
  /** Other names that users give an option, such as `{ remove: ['delete'] }`. */
  readonly synonyms?: Readonly<Record<string, readonly string[]>> | undefined
  /** Names that resemble an option, but usually mean something else. */
  readonly unrelated?: readonly string[] | undefined
  /** A sentence that follows the suggestion. */
  readonly advice?: string | undefined
}

/**
 * Refuses a name that resembles an absent option, and ignores other unknown names.
 *
 * It serves calls to which programs pass objects with further properties. New calls use
 * {@link rejectUnknownOptions}.
 *
 * @throws QuorateError `INVALID_OPTIONS`, with the intended name as `details.nearest`; TypeError if
 * the options are not an object
 */
export function rejectMisspeltOptions(
  options: object,
  known: readonly string[],
  of: string,
  { synonyms = {}, unrelated = [], advice }: SpellingHints = {},
): void {
  for (const name of namesOf(options, of)) {
    if (known.includes(name) || unrelated.includes(name)) continue
    const meant = known.find(
      (option) =>
        !(option in options) &&
        (isTypo(name, option) || synonyms[option]?.map(lettersOf).includes(lettersOf(name))),
    )
    if (meant !== undefined) throw unknownOption(name, meant, known, of, advice)
  }
}

/**
 * Refuses a string where a list belongs, which would otherwise be read as a list of characters.
 *
 * @throws QuorateError with `code`
 */
export function rejectStringForList(
  name: string,
  list: unknown,
  code: 'INVALID_OPTIONS' | 'INVALID_ARGUMENT' | 'INVALID_MEMBERSHIP' = 'INVALID_OPTIONS',
): void {
  if (typeof list !== 'string' || list === '') return
  throw new QuorateError(code, `${name} must be an array, got a string; write [${shownPart(list)}]`)
}

function namesOf(options: object, of: string): string[] {
  if (typeof options === 'object' && options !== null) return Object.keys(options)
  throw new TypeError(`the options of ${of} are an object, got ${shownPart(options)}`)
}

function unknownOption(
  name: string,
  nearest: string | undefined,
  known: readonly string[],
  of: string,
  advice?: string,
): QuorateError {
  const hint = nearest === undefined ? `known are ${known.join(', ')}` : `is "${nearest}" meant?`
  const shown = name.slice(0, NAME_LENGTH_MAX)
  const message = `unknown option "${shown}" of ${of}; ${hint}${advice ? ` ${advice}` : ''}`
  return new QuorateError('INVALID_OPTIONS', message, { details: { option: shown, nearest } })
}

/** Whether two names differ only in case, in separators, and in one letter or the order of two. */
function isTypo(name: string, option: string): boolean {
  const [given, wanted] = [lettersOf(name), lettersOf(option)]
  const distance = editDistance(given, wanted)
  return distance <= 1 || (distance === 2 && sortedLetters(given) === sortedLetters(wanted))
}

function lettersOf(name: string): string {
  return name.toLowerCase().replace(/[-_ ]/g, '')
}

function sortedLetters(name: string): string {
  return name.split('').sort().join('')
}

/** The names of an options type, as a table that does not compile if a name is missing. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>

/**
 * Refuses unknown options, and `NaN`, which would disable a limit.
 *
 * @param of - the name of the call, as in a program
 * @throws QuorateError `INVALID_OPTIONS`, which names the option
 */
export function checkOptionNames<Options extends object>(
  of: string,
  given: Options,
  known: OptionNames<Options>,
): void {
  rejectUnknownOptions(given, Object.keys(known), of)
  for (const [name, value] of Object.entries(given)) {
    if (!Number.isNaN(value)) continue
    const message = `the option "${name}" of ${of} must be a number, not NaN`
    throw new QuorateError('INVALID_OPTIONS', message)
  }
}

/**
 * Refuses a timeout that is not a number of milliseconds. `Infinity` means no limit.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkTimeout(timeoutMs: number | undefined): void {
  if (timeoutMs === undefined || (typeof timeoutMs === 'number' && timeoutMs >= 0)) return
  const message = `timeoutMs must be a number of milliseconds, got ${String(timeoutMs)}`
  throw new QuorateError('INVALID_OPTIONS', message)
}

/** Throws a TypeError for an invalid signal. Call it before acquiring resources. */
export function checkSignal(signal: AbortSignal | null | undefined): void {
  if (signal === undefined || typeof signal?.addEventListener === 'function') return
  throw new TypeError('signal must be an AbortSignal or undefined')
}

/** Whether a value is an integer within bounds. */
export function isInteger(
  value: unknown,
  min = 0,
  max: number = Number.MAX_SAFE_INTEGER,
): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= min && value <= max
}

/** Returns `value` if it is an integer within bounds, and throws an error with `code` otherwise. */
export function checkInteger(
  name: string,
  value: unknown,
  min: number,
  max?: number,
  code: 'INVALID_OPTIONS' | 'INVALID_ARGUMENT' = 'INVALID_OPTIONS',
): number {
  if (isInteger(value, min, max)) return value
  const range = max === undefined ? `of at least ${min}` : `from ${min} to ${max}`
  const got = typeof value === 'number' ? value : typeof value
  throw new QuorateError(code, `${name} must be an integer ${range}, got ${got}`)
}

/**
 * Refuses a value that is not the expected part, such as a directory's name, `undefined`, or a
 * factory that was not called.
 *
 * @param what - the part, as the caller knows it: `the storage of createHost`
 * @param methods - what such a part has
 * @param such - how one is made: `fsStorage('./data')`
 * @throws TypeError
 */
export function requirePart(
  what: string,
  part: unknown,
  methods: readonly string[],
  such: string,
): void {
  const has = (method: string): boolean =>
    typeof (part as Readonly<Record<string, unknown>>)[method] === 'function'
  if (typeof part === 'object' && part !== null && methods.every(has)) return
  throw new TypeError(`${what} must be an object such as ${such}, got ${shownPart(part)}`)
}

function shownPart(part: unknown): string {
  if (typeof part === 'function') return `the function ${part.name}, which has to be called`
  if (typeof part === 'object' && part !== null) return 'another object'
  return typeof part === 'string' ? JSON.stringify(part.slice(0, NAME_LENGTH_MAX)) : String(part)
}

/** The known name with the fewest changes of letters from `name`; `undefined` if none is near. */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  let best: string | undefined
  let least = Math.max(2, Math.floor(name.length / 3)) + 1
  for (const candidate of known) {
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase())
    if (distance < least) [best, least] = [candidate, distance]
  }
  return best
}

/** Insertions, removals and replacements of letters that make one word of the other (Levenshtein 1966). */
function editDistance(from: string, to: string): number {
  if (Math.max(from.length, to.length) > NAME_LENGTH_MAX) return Number.POSITIVE_INFINITY
  let above = Array.from({ length: to.length + 1 }, (_, column) => column)
  for (let row = 1; row <= from.length; row++) {
    const here = [row]
    for (let column = 1; column <= to.length; column++) {
      const replaced = (above[column - 1] as number) + (from[row - 1] === to[column - 1] ? 0 : 1)
      const removed = (above[column] as number) + 1
      const inserted = (here[column - 1] as number) + 1
      here.push(Math.min(replaced, removed, inserted))
    }
    above = here
  }
  return above[to.length] as number
}
