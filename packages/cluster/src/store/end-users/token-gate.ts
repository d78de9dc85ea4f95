// Authenticates each connection to an end-user port, where the users of an application sign in with
// tokens. The gate passes a connection to the store server only after it has accepted the client's
// token, and closes the connection when the token expires. An unauthenticated client therefore
// never reaches the code of the store protocol.
import { QuorateError } from '@quorate/core'
import type { Clock, Connection, ConnectionHandlers, Timer } from '@quorate/core'
import { errorReply } from '../../protocol/reply.ts'
import { FrameBuilder, WELCOME_RECORD } from '../../rpc/frames.ts'
import { isTokenFrame, readToken, tokenRequest } from '../remote/token-frames.ts'
import type { Accounts } from './accounts.ts'
import type { Authenticator, SignIn } from './authenticator.ts'

const SIGN_IN_TIMEOUT_MS = 5_000
const HELLO_BYTES_MAX = 256
/**
 * How long before a token expires the host first asks for a fresh token. If the token is valid for
 * less than twice this time, the host asks halfway through the token's lifetime instead. Until the
 * host has accepted a fresh token, it asks again each time half of the remaining time has passed.
 */
const RENEW_BEFORE_MS = 60_000
const RENEW_PAUSE_MIN_MS = 100

interface GateContext {
  readonly clock: Clock
  readonly authenticator: Authenticator
  readonly accounts: Accounts
  /** Passes an authenticated connection to the store server. */
  accept(connection: Connection): ConnectionHandlers
}

/** Handles the sign-in and token renewals of one connection to an end-user port. */
export class TokenGate implements ConnectionHandlers {
  readonly #context: GateContext
  readonly #connection: Connection
  /** The client's first frame, which is held until the sign-in succeeds. */
  #hello: Uint8Array | undefined
  #user: string | undefined
  #server: ConnectionHandlers | undefined
  #expiry: Timer
  #renewal: Timer | undefined
  /**
   * Whether the host has asked for a token and has not received it yet. The host checks only one
   * token each time it asks, so a client cannot trigger extra calls of the application's
   * `authenticate` function.
   */
  #wantsToken = false
  #isClosed = false

  constructor(context: GateContext, connection: Connection) {
    this.#context = context
    this.#connection = connection
    this.#expiry = context.clock.setTimer(SIGN_IN_TIMEOUT_MS, () => this.#end('no sign-in in time'))
  }

  onFrame(frame: Uint8Array): void {
    if (this.#isClosed) return
    if (isTokenFrame(frame) && this.#wantsToken) {
      this.#wantsToken = false
      this.#signIn(readToken(frame)).catch((error: unknown) => this.#refuse(error))
    } else if (this.#server !== undefined) {
      // Forward the frame, unless it is a token that the host is not waiting for. Such a token can
      // arrive if the host has asked twice, and a slow client responds both times.
      if (!isTokenFrame(frame)) this.#server.onFrame(frame)
    } else if (this.#hello === undefined && frame.length <= HELLO_BYTES_MAX) {
      // Copy the frame. It may be a view of a larger message, and holding the view would keep the
      // whole message in memory.
      this.#hello = new Uint8Array(frame)
      this.#askForToken()
    } else this.#end('a request before the sign-in')
  }

  onPartialFrame(): void {
    this.#server?.onPartialFrame?.()
  }

  onClose(reason: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#expiry.cancel()
    this.#renewal?.cancel()
    this.#server?.onClose(reason)
    if (this.#user !== undefined) this.#context.accounts.disconnect(this.#user)
  }

  async #signIn(token: string | undefined): Promise<void> {
    const { authenticator } = this.#context
    if (this.#user === undefined && authenticator.isBusy)
      throw new QuorateError('UNAVAILABLE', 'too many users are signing in')
    const signIn = token === undefined ? undefined : await authenticator.check(token)
    if (this.#isClosed) return
    if (this.#user === undefined) this.#admit(signIn)
    else if (signIn?.user === this.#user) this.#extend(signIn)
    else this.#end('the new token is invalid, or belongs to another user')
  }

  #admit(signIn: SignIn | undefined): void {
    if (signIn === undefined)
      throw new QuorateError('UNAUTHORIZED', 'the token is invalid or has expired')
    const connection = this.#connection
    this.#context.accounts.connect(signIn.user)
    this.#user = signIn.user
    this.#extend(signIn)
    this.#server = this.#context.accept({
      identity: signIn.user,
      send: (frame) => connection.send(frame),
      mustWait: (bytes, onRoom) => connection.mustWait?.(bytes, onRoom) === true,
      close: (reason = '') => this.#end(reason),
    })
    this.#server.onFrame(this.#hello as Uint8Array)
  }

  #extend({ validMs }: SignIn): void {
    this.#expiry.cancel()
    this.#expiry = this.#context.clock.setTimer(validMs, () => this.#end('the token has expired'))
    this.#scheduleRenewal(validMs)
  }

  #scheduleRenewal(leftMs: number): void {
    const delayMs = Math.max(leftMs - RENEW_BEFORE_MS, leftMs / 2, RENEW_PAUSE_MIN_MS)
    this.#renewal?.cancel()
    this.#renewal = this.#context.clock.setTimer(delayMs, () => {
      this.#scheduleRenewal(leftMs - delayMs)
      this.#askForToken()
    })
  }

  #askForToken(): void {
    this.#wantsToken = true
    this.#connection.send(tokenRequest())
  }

  /**
   * Sends the error of a failed first sign-in to the client, and closes the connection. If the user
   * has already signed in, the error comes from checking a fresh token. This method then does
   * nothing, and the user stays connected until the current token expires.
   */
  #refuse(error: unknown): void {
    if (this.#isClosed || this.#server !== undefined) return
    const frames = new FrameBuilder()
    frames.reply(WELCOME_RECORD, errorReply(0, error))
    this.#connection.send(frames.take())
    this.#end('not signed in')
  }

  #end(reason: string): void {
    this.onClose(reason)
    this.#connection.close(reason)
  }
}
