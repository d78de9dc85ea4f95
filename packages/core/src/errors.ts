// One error class with stable codes: programs use the code, which never changes; the message is for
// readers and may change in any release.

/**
 * Stable code of a {@link QuorateError}.
 *
 * A proposal that fails with `NOT_LEADER`, `PROPOSAL_DROPPED`, `LIMIT_EXCEEDED`, `NO_SPACE` or
 * `INVALID_ARGUMENT` was not applied. After `OUTCOME_UNKNOWN`, the proposal may have been applied
 * or may be applied later.
 */
export type ErrorCode =
  | 'ABORTED'
  | 'CLOSED'
  | 'CLUSTER_MISMATCH'
  | 'COMPACTED'
  | 'CONFLICT'
  | 'CROSS_SHARD'
  | 'EPOCH_MISMATCH'
  | 'INVALID_ARGUMENT'
  | 'INVALID_MEMBERSHIP'
  | 'INVALID_OPTIONS'
  | 'LIMIT_EXCEEDED'
  | 'MALFORMED'
  | 'NO_QUORUM'
  | 'NO_SPACE'
  | 'NOT_LEADER'
  | 'NOT_SUPPORTED'
  | 'OUTCOME_UNKNOWN'
  | 'PORT_IN_USE'
  | 'PROPOSAL_DROPPED'
  | 'SESSION_EXPIRED'
  | 'SNAPSHOT_UNAVAILABLE'
  | 'STATE_MACHINE_FAILED'
  | 'STORAGE_ALGORITHM_MISMATCH'
  | 'STORAGE_CORRUPT'
  | 'STORAGE_FAILED'
  | 'STORAGE_LOCKED'
  | 'STORAGE_VERSION_MISMATCH'
  | 'TIMEOUT'
  | 'UNAUTHORIZED'
  | 'UNAVAILABLE'
  | 'WIRE_VERSION_MISMATCH'

/** Options of the {@link QuorateError} constructor. */
export interface QuorateErrorOptions {
  /** Underlying error. */
  readonly cause?: unknown
  /**
   * Whether retrying the same call can succeed.
   *
   * @defaultValue `true` for `EPOCH_MISMATCH`, `NO_QUORUM`, `NOT_LEADER`, `PROPOSAL_DROPPED`,
   *   `SNAPSHOT_UNAVAILABLE` and `UNAVAILABLE`; otherwise `false`.
   */
  readonly retryable?: boolean | undefined
  /** Machine-readable context, such as a limit and the actual size. */
  readonly details?: Readonly<Record<string, unknown>> | undefined
}

const RETRYABLE: ReadonlySet<ErrorCode> = new Set([
  'EPOCH_MISMATCH',
  'NO_QUORUM',
  'NOT_LEADER',
  'PROPOSAL_DROPPED',
  'SNAPSHOT_UNAVAILABLE',
  'UNAVAILABLE',
])

const BRAND: unique symbol = Symbol.for('@quorate/error') as never

/**
 * An operational error with a stable `code`.
 *
 * Programming mistakes, such as a wrong type or a missing argument, throw a `TypeError` without a
 * code instead.
 *
 * @example
 * ```ts
 * import { QuorateError } from '@quorate/core'
 *
 * throw new QuorateError('STORAGE_LOCKED', './data is in use', {
 *   details: { directory: './data' },
 * })
 * ```
 */
export class QuorateError extends Error {
  /** Always `'QuorateError'`. */
  override readonly name = 'QuorateError'
  /** Error code, stable across releases. */
  readonly code: ErrorCode
  /**
   * Whether retrying the same call can succeed.
   *
   * `OUTCOME_UNKNOWN` is not retryable by default, because the retry is safe only within a session.
   */
  readonly retryable: boolean
  /** Machine-readable context; may be empty. */
  readonly details: Readonly<Record<string, unknown>>

  /** Creates an error; `message` should state the problem and the remedy. */
  constructor(code: ErrorCode, message: string, options: QuorateErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.retryable = options.retryable ?? RETRYABLE.has(code)
    this.details = options.details ?? {}
    Object.defineProperty(this, BRAND, { value: true })
  }

  static {
    // Bundlers rename the class, and Node prints an error with the name of its class.
    Object.defineProperty(this, 'name', { value: 'QuorateError' })
    // `instanceof` also accepts the errors of other copies of this package. Subclasses keep the default.
    Object.defineProperty(this, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        return this === QuorateError
          ? isQuorateError(value)
          : Function.prototype[Symbol.hasInstance].call(this, value)
      },
    })
  }
}

/**
 * Returns whether a value is a {@link QuorateError}, optionally with a given code.
 *
 * Errors from other installed copies of this package also match.
 *
 * @example
 * ```ts
 * import { isQuorateError, type Replica } from '@quorate/core'
 *
 * declare const replica: Replica, command: Uint8Array
 * try {
 *   await replica.propose(command)
 * } catch (error) {
 *   if (!isQuorateError(error, 'OUTCOME_UNKNOWN')) throw error
 *   console.warn('the command may have been applied')
 * }
 * ```
 */
export function isQuorateError(value: unknown, code?: ErrorCode): value is QuorateError {
  if (typeof value !== 'object' || value === null || !(BRAND in value)) return false
  return code === undefined || (value as unknown as QuorateError).code === code
}

/**
 * Creates an `ABORTED` error whose cause is the signal's reason.
 *
 * Use `OUTCOME_UNKNOWN` instead if the operation may have taken effect.
 *
 * @param what Name of the operation, for the message.
 */
export function abortError(signal: AbortSignal, what: string): QuorateError {
  return new QuorateError('ABORTED', `${what} was aborted`, { cause: signal.reason })
}
