// The error with which a command or query sends data to its caller. The caller receives `details`
// only from errors of this class. The errors of many libraries also have a property `details`, and
// those may hold data that the caller must not see.
import { copyOf } from '../../json/values.ts'

/** The maximum length of an error's `code`, and of its `details`, in characters of JSON. */
const ERROR_DATA_LENGTH_MAX = 4_096
const BRAND = Symbol.for('@quorate/application-error')

/** Options of {@link ApplicationError}. Each value can have up to 4,096 characters of JSON. */
export interface ApplicationErrorOptions {
  /** Any JSON value that identifies the error, such as `'TAKEN'` or `409`. */
  readonly code?: unknown
  /**
   * JSON data for the caller. The error keeps a copy.
   *
   * @defaultValue `{}`
   */
  readonly details?: object | undefined
}

/**
 * An error that a command or query can throw to send `details` to its caller, even to a remote
 * caller.
 *
 * From any other error, the caller receives only the `name`, `message` and `code`.
 *
 * @example
 * ```ts
 * import { ApplicationError } from '@quorate/runtime'
 *
 * function hold(state: { free: string[] }, seat: string) {
 *   if (!state.free.includes(seat))
 *     throw new ApplicationError('seat taken', { code: 409, details: { free: state.free } })
 * }
 * ```
 */
export class ApplicationError extends Error {
  /** `ApplicationError`, unless a subclass sets another name. */
  override name: string = 'ApplicationError'
  /** A machine-readable identifier of the error. */
  readonly code: unknown
  /** The data for the caller. */
  readonly details: Readonly<Record<string, unknown>>

  /**
   * Creates an error with copies of `code` and `details`.
   *
   * @throws `TypeError` if `code` or `details` is not JSON.
   * @throws `RangeError` if `code` or `details` is too large.
   */
  constructor(message: string, options: ApplicationErrorOptions = {}) {
    super(message)
    this.code = errorData(options.code, 'code')
    this.details = errorData(options.details ?? {}, 'details') as Record<string, unknown>
    Object.defineProperty(this, BRAND, { value: true })
  }

  static {
    // Set the class name explicitly, because bundlers rename classes, and Node prints an error with
    // the name of its class.
    Object.defineProperty(this, 'name', { value: 'ApplicationError' })
    // Make `instanceof` test for `BRAND` instead of the prototype, because the module that defines
    // a store and the host that runs it may import different copies of this package.
    Object.defineProperty(this, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        return this === ApplicationError
          ? BRAND in Object(value)
          : Function.prototype[Symbol.hasInstance].call(this, value)
      },
    })
  }
}

/**
 * Returns a copy of an error's `code` or `details`. Throws if the value is not JSON or is longer
 * than `ERROR_DATA_LENGTH_MAX`.
 */
export function errorData(value: unknown, name: string): unknown {
  if (value === undefined) return undefined
  const json = JSON.stringify(copyOf(value, name))
  if (json.length <= ERROR_DATA_LENGTH_MAX) return JSON.parse(json)
  throw new RangeError(
    `the ${name} of an error must have at most ${ERROR_DATA_LENGTH_MAX} characters of JSON, got ${json.length}; return large data from a query`,
  )
}
