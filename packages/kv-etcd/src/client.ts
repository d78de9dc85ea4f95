// Calls to a cluster: to whichever member answers, within the caller's time, and a write only again where it
// certainly was not done.
import type { ConnectionOptions } from 'node:tls'
import { QuorateError } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import type { EngineCall } from '@quorate/kv/engine'
import { CallTime, unlessStopped } from './call-time.ts'
import { CallFailure, Channel } from './channel.ts'
import { judge, refusedToken } from './failures.ts'
import { Gate } from './gate.ts'
import { authRequest, authResponse } from './messages.ts'
import type { Method } from './methods.ts'

const CONNECT_MS = 2_000
const PAUSE_MIN_MS = 10
const PAUSE_MAX_MS = 500
/** Most calls that members work on at a time; others wait, and are not sent yet. */
const SENT_MAX = 512
const SIGN_INS_MAX = 3

/** How a cluster is reached. */
export interface ClientOptions {
  readonly addresses: readonly string[]
  readonly tls: ConnectionOptions
  readonly user?: string | undefined
  readonly password?: string | undefined
}

/** How a request is sent. */
export interface CallKind {
  /** Whether it may change something, so that an unknown outcome must be reported. */
  readonly write?: boolean | undefined
  /** Whether a member without a leader may answer. */
  readonly local?: boolean | undefined
  /** The only member to ask. Default: any. */
  readonly address?: string | undefined
}

const AUTHENTICATE = 'etcdserverpb.Auth/Authenticate'

/** A client of a cluster. */
export class Client {
  readonly #options: ClientOptions
  readonly #channels = new Set<Channel>()
  readonly #connecting = new Map<string, Promise<void>>()
  readonly #gate = new Gate(SENT_MAX)
  readonly #closed = new AbortController()
  /** The member that is asked next, by its place among the addresses. */
  #turn = 0
  #token: Promise<string> | undefined

  constructor(options: ClientOptions) {
    this.#options = options
  }

  /** Does some work within the time of a call. */
  async within<T>(call: EngineCall, work: (time: CallTime) => Promise<T>): Promise<T> {
    const time = new CallTime(call, this.#closed.signal)
    try {
      return await work(time)
    } catch (error) {
      // Whatever was not sent until the end of the time.
      throw error instanceof CallFailure ? time.ended(error) : error
    } finally {
      time.end()
    }
  }

  /** Sends a request; repeats it elsewhere where that is safe. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Partial<Request>,
    time: CallTime,
    kind: CallKind = {},
  ): Promise<Response> {
    const bytes = method.request.encode(request)
    const { signal } = time
    let signIns = 0
    for (let retries = 0; ; retries++) {
      let address: string | undefined
      try {
        const response = await this.#gate.run(signal, async () => {
          address = kind.address ?? this.current
          const channel = await this.#channel(address, signal)
          const headers = await this.#headers(kind.local === true, signal)
          return channel.ask({ method: method.name, request: bytes, headers, signal })
        })
        return method.response.decode(response)
      } catch (failure) {
        // An answer that cannot be read is one to a request that was done.
        if (!(failure instanceof CallFailure)) {
          throw kind.write === true ? time.unknown(failure) : failure
        }
        const verdict = judge(failure, time.what, kind.write)
        if (verdict instanceof QuorateError) throw verdict
        // Also if this call ends here, or the next call would wait for the same member.
        if (verdict === 'sign-in') this.forgetToken()
        else if (!signal.aborted || time.ended().code !== 'ABORTED') this.avoid(address)
        if (verdict === 'lost' && kind.write === true) throw time.unknown(failure)
        if (time.signal.aborted) throw time.ended()
        time.last = failure
        if (verdict === 'sign-in' && ++signIns > SIGN_INS_MAX)
          throw refusedToken(failure, time.what)
      }
      await time.pause(backoffMs(retries, PAUSE_MIN_MS, PAUSE_MAX_MS))
      if (time.signal.aborted) throw time.ended()
    }
  }

  /** Begins a call with many answers; it is not repeated. */
  async *stream<Request, Response>(
    method: Method<Request, Response>,
    request: Partial<Request>,
    signal: AbortSignal,
  ): AsyncGenerator<Response> {
    const channel = await this.#channel(this.current, signal)
    const call = { method: method.name, request: method.request.encode(request), signal }
    const headers = await this.#headers(false, signal)
    for await (const answer of channel.messages({ ...call, headers, isBidirectional: true })) {
      yield method.response.decode(answer)
    }
  }

  /** The address of the member that gets the next call. */
  get current(): string {
    const { addresses } = this.#options
    return addresses[this.#turn % addresses.length] as string
  }

  /** Moves on from a member that has failed. Calls that fail together move only once, or they could return to it. */
  avoid(address: string | undefined): void {
    if (address === this.current) this.#turn++
  }

  /** Makes the next call sign in again. */
  forgetToken(): void {
    this.#token = undefined
  }

  /** Where members are. */
  get addresses(): readonly string[] {
    return this.#options.addresses
  }

  /** Aborted once the client is closed. */
  get closed(): AbortSignal {
    return this.#closed.signal
  }

  /** Ends all calls and connections. */
  async close(): Promise<void> {
    this.#closed.abort(new QuorateError('CLOSED', 'the store was closed'))
    // A connection may just have been made.
    await Promise.allSettled(this.#connecting.values())
    for (const channel of this.#channels) channel.close()
  }

  async #headers(local: boolean, signal: AbortSignal): Promise<Readonly<Record<string, string>>> {
    // A member that has lost the others refuses then, instead of letting the call wait.
    const headers = local ? {} : { hasleader: 'true' }
    const { user, password = '' } = this.#options
    if (user === undefined) return headers
    this.#token ??= this.#signIn(user, password)
    const token = await unlessStopped(this.#token, signal)
    return token === '' ? headers : { ...headers, token }
  }

  async #signIn(name: string, password: string): Promise<string> {
    const request = authRequest.encode({ name, password })
    const signal = this.#closed.signal
    try {
      const channel = await this.#channel(this.current, signal)
      const answer = await channel.ask({ method: AUTHENTICATE, request, headers: {}, signal })
      return authResponse.decode(answer).token
    } catch (error) {
      if (!(error instanceof CallFailure)) throw error
      if (error.message.includes('authentication is not enabled')) return ''
      this.#token = undefined
      // The call that needs the token has not been sent.
      throw new CallFailure(error.status, error.message, false, error)
    }
  }

  /** A connection with room for a call. */
  async #channel(address: string, signal: AbortSignal): Promise<Channel> {
    for (;;) {
      for (const channel of this.#channels) {
        if (channel.address === address && channel.hasRoom) return channel
      }
      let connecting = this.#connecting.get(address)
      if (connecting === undefined) {
        connecting = this.#connect(address)
        this.#connecting.set(address, connecting)
      }
      // Others may wait for it too, and fill it.
      await unlessStopped(connecting, signal)
    }
  }

  async #connect(address: string): Promise<void> {
    const signal = AbortSignal.any([AbortSignal.timeout(CONNECT_MS), this.#closed.signal])
    try {
      const channel = await Channel.open(address, this.#options.tls, signal)
      channel.onClose(() => this.#channels.delete(channel))
      this.#channels.add(channel)
    } finally {
      this.#connecting.delete(address)
    }
  }
}
