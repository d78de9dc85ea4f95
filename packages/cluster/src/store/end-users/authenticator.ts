// Calls the application's `authenticate` function, which may throw, hang or return an invalid
// result. After such a failure, a new user is not admitted, but a user who is already signed in
// stays signed in. A token counts as invalid only if `authenticate` refuses it or reports that it
// has expired.
import { QuorateError } from '@quorate/core'
import type { Clock, Logger, Timer } from '@quorate/core'
import type { AuthenticateEndUser, EndUser } from './options.ts'

/**
 * The time limit of `authenticate`. It is shorter than the client's handshake timeout, so that the
 * client receives the host's error instead of timing out.
 */
const TIMEOUT_MS = 4_000
const SIGN_IN_MAX_MS = 3_600_000
const CONCURRENT_MAX = 1_024
const USER_LENGTH_MAX = 256
const LOG_EVERY_MS = 10_000
/**
 * The lowest plausible `expiresAt`, a date in 1973. A lower value was probably given in seconds
 * instead of milliseconds, like the `exp` claim of a JWT.
 */
const SECONDS_BELOW = 1e11

/** The result of accepting a token: its user, and how long the sign-in remains valid. */
export interface SignIn {
  readonly user: string
  readonly validMs: number
}

export class Authenticator {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #authenticate: AuthenticateEndUser
  /** One timer for each running call of `authenticate`. */
  readonly #timeouts = new Set<Timer>()
  #logAfterMs = -Infinity

  constructor(clock: Clock, logger: Logger, authenticate: AuthenticateEndUser) {
    this.#clock = clock
    this.#logger = logger
    this.#authenticate = (token) => authenticate(token)
  }

  /**
   * Whether so many calls of `authenticate` are running that new connections must be refused. A
   * signed-in user can still renew a token, so a flood of unauthenticated clients cannot disconnect
   * that user.
   */
  get isBusy(): boolean {
    return this.#timeouts.size >= CONCURRENT_MAX
  }

  /**
   * Resolves with `undefined` for a refused or expired token. Rejects with `UNAVAILABLE` if the
   * token could not be checked.
   */
  async check(token: string): Promise<SignIn | undefined> {
    try {
      const result = await this.#call(token)
      return result ? this.#signInOf(result) : undefined
    } catch (error) {
      if (this.#clock.now() >= this.#logAfterMs) {
        this.#logAfterMs = this.#clock.now() + LOG_EVERY_MS
        this.#logger.error(
          { error },
          'authenticate has failed; to refuse a token, return undefined',
        )
      }
      // Hide the application's error from the client, because it may reveal details of the
      // application's database.
      throw new QuorateError('UNAVAILABLE', "the token could not be checked; see the host's log")
    }
  }

  close(): void {
    for (const timer of this.#timeouts) timer.cancel()
  }

  async #call(token: string): Promise<EndUser | null | undefined> {
    let expire = (): void => {}
    const timer = this.#clock.setTimer(TIMEOUT_MS, () => expire())
    this.#timeouts.add(timer)
    try {
      return await new Promise((resolve, reject) => {
        expire = () => reject(new QuorateError('TIMEOUT', `no result within ${TIMEOUT_MS} ms`))
        Promise.resolve(this.#authenticate(token)).then(resolve, reject)
      })
    } finally {
      timer.cancel()
      this.#timeouts.delete(timer)
    }
  }

  #signInOf({ user, expiresAt = Infinity }: EndUser): SignIn | undefined {
    // An empty user name is invalid too. Calls made by a host have no user, so the store's commands
    // and queries could mistake a user with an empty name for a host.
    if (typeof user !== 'string' || user === '' || user.length > USER_LENGTH_MAX)
      throw new TypeError(`it must return { user }, with 1 to ${USER_LENGTH_MAX} characters`)
    const atMs = Number(expiresAt)
    const validMs = Math.min(atMs - this.#clock.wallNow(), SIGN_IN_MAX_MS)
    if (validMs > 0) return { user, validMs }
    if (atMs >= SECONDS_BELOW || atMs === 0) return undefined
    throw new TypeError(`expiresAt must be a Date or milliseconds since 1970, got ${atMs}`)
  }
}
