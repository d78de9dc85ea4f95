// The logger of a host that was given none: a failure in the background must not go unnoticed.
import { silentLogger } from '@quorate/core'
import type { Clock, LogFields, Logger, NodeId } from '@quorate/core'
import { isoTime } from '@quorate/core/internal'

declare const console: { error(format: string, ...values: readonly unknown[]): void }

/** One disk failure stops every replica, and a faulty listener throws at every event. */
const REPEATS = { max: 5, windowMs: 10_000 }
const CAUSES_MAX = 5
/** Characters that could forge a line, move the cursor or change the direction of text. */
const CONTROLS = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu
/** Those of them that the console does not escape in a string. */
const LEFT_BY_CONSOLE = /[\p{Bidi_Control}\u2028\u2029]/gu

/** Prints errors, and the lines with the field `alarm` or `alarmEnded`, to standard error. */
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
    console.error('quorate: host %s: %s %O', host, escaped(message), Object.fromEntries(shown))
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

/** Escapes the strings and errors in a field, to the depth that the console prints. */
function shownField(value: unknown, depth = 2): unknown {
  if (typeof value === 'string') return value.replace(LEFT_BY_CONSOLE, escaped)
  if (value instanceof Error) return harmless(value)
  if (depth === 0 || typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((one) => shownField(one, depth - 1))
  if (Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => [name, shownField(one, depth - 1)]),
  )
}

/** The console does not escape the message of an error, which may quote a user's data. */
function harmless(value: unknown, causesLeft: number = CAUSES_MAX): unknown {
  if (!(value instanceof Error)) return value
  const cause = causesLeft > 0 ? harmless(value.cause, causesLeft - 1) : undefined
  const message = escaped(value.message)
  if (message === value.message && cause === value.cause) return value
  const frames = value.stack?.split(value.message).at(-1) ?? ''
  const stack = `${value.name}: ${message}${frames.split('\n').map(escaped).join('\n')}`
  return Object.assign(new Error(message, cause === undefined ? {} : { cause }), {
    stack,
    code: (value as { readonly code?: unknown }).code,
  })
}
