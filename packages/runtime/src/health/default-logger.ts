// The logger of a host that was given none: a failure in the background must not go unnoticed.
import { silentLogger } from '@quorate/core'
import type { Clock, LogFields, Logger, NodeId } from '@quorate/core'
import { isoTime } from '@quorate/core/internal'

declare const console: { error(format: string, ...values: readonly unknown[]): void }

/** One disk failure stops every replica, and a faulty listener throws at every event. */
const REPEATS = { max: 5, windowMs: 10_000 }
/** Ends circular values, and long chains of causes. */
const DEPTH_MAX = 6
/** Characters that could forge a line, move the cursor or change the direction of text. */
const CONTROLS = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu

/** Prints errors, and the lines with the field `alarm` or `alarmEnded`, to standard error. An entry is one line, with its fields as JSON. */
export function defaultLogger(host: NodeId, clock: Pick<Clock, 'now' | 'wallNow'>): Logger {
  const counts = new Map<string, number>()
  let windowEndsMs = -Infinity
  let suppressed = 0
  const print: Logger['error'] = (fields, message) => {
    if (clock.now() >= windowEndsMs) {
      windowEndsMs = clock.now() + REPEATS.windowMs
      counts.clear()
    }
    const count = counts.get(message) ?? 0
    if (count === REPEATS.max) return void suppressed++
    counts.set(message, count + 1)
    const shown = Object.entries(fields).map(([name, value]) => [name, shownField(value)])
    if (suppressed > 0) shown.push(['suppressed', suppressed])
    suppressed = 0
    // An alarm is compared with those of other hosts.
    if (isAlarm(fields)) shown.push(['time', isoTime(clock.wallNow())])
    // Unlike a write to the stream, the console survives a closed pipe.
    const json = JSON.stringify(Object.fromEntries(shown))
    console.error('quorate: host %s: %s %s', host, escaped(message), escaped(json))
  }
  const printAlarm: Logger['warn'] = (fields, message) => {
    if (isAlarm(fields)) print(fields, message)
  }
  return { ...silentLogger, info: printAlarm, warn: printAlarm, error: print }
}

function isAlarm(fields: LogFields): boolean {
  return 'alarm' in fields || 'alarmEnded' in fields
}

/** Replaces control characters with escape sequences. */
export function escaped(text: string): string {
  return text.replace(CONTROLS, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Turns a field into a value that JSON can show. An error keeps its stack, code and causes. */
function shownField(value: unknown, depth: number = DEPTH_MAX): unknown {
  if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value)))
    return String(value)
  if (typeof value !== 'object' || value === null) return value
  if (Object.prototype.toString.call(value) === '[object Date]') return value
  if (depth === 0) return '…'
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`
  if (Symbol.iterator in value)
    return Array.from(value as Iterable<unknown>, (one) => shownField(one, depth - 1))
  const entries = Object.entries(isError(value) ? fieldsOf(value) : value)
  return Object.fromEntries(entries.map(([name, one]) => [name, shownField(one, depth - 1)]))
}

/** Also recognizes an error of another realm. */
function isError(value: object): value is Error {
  return Object.prototype.toString.call(value) === '[object Error]'
}

function fieldsOf(error: Error): object {
  const { name, message, stack = '', cause } = error
  const { code, details, errors } = error as Partial<Record<'code' | 'details' | 'errors', unknown>>
  const frames = (message === '' ? stack : stack.split(message).at(-1))
    ?.trim()
    .replace(/\n\s*/g, ' ')
  return { name, code, message, details, stack: frames, cause, errors }
}
