// One client: its commands in, its replies out in the same order, and no more of either in memory than
// the limits allow. A client that does not read its replies is not read from.
import type { Socket } from 'node:net'
import type { KvCaller, KvStore } from '@quorate/kv'
import { redisSlot } from '@quorate/ring'
import { shownText, wrongCount } from './commands/arguments.ts'
import { keysOf } from './commands/command.ts'
import type { DataCommand } from './commands/command.ts'
import { credentialsIn, isOpenToAll } from './commands/connection.ts'
import type { Command, Queued, ServerState, Session, SessionCommand } from './commands/session.ts'
import { enqueue } from './commands/transactions.ts'
import { Failure, ReplyBuffer, noList } from './protocol/replies.ts'
import type { Reply, Version } from './protocol/replies.ts'
import { ProtocolError, RequestParser } from './protocol/requests.ts'
import type { Arguments, Request, RequestLimits } from './protocol/requests.ts'
import { SignInTimer } from './sign-in-timer.ts'
import { crossSlot, failureOf, replyOf } from './store/failures.ts'
import type { Endpoint } from './store/hosts.ts'
import type { Watched } from './store/lanes.ts'
import { commonSlot } from './store/slot.ts'

/** Most commands of one connection that are under way. */
const IN_FLIGHT_MAX = 256
/** Most bytes of their arguments, the last one excepted. */
const IN_FLIGHT_BYTES_MAX = 4_194_304
/** Most bytes of replies that wait for the client to read them, before no more commands are begun. */
const UNREAD_BYTES_MAX = 1_048_576
/** What a client may send before it has given the password: enough for `HELLO` with all its options. */
const STRANGER: RequestLimits = {
  argumentBytesMax: 16_384,
  argumentsMax: 10,
  commandBytesMax: 32_768,
}
/** Commands that are not kept for `EXEC`. */
const AT_ONCE: ReadonlySet<string> = new Set(['exec', 'discard', 'multi', 'watch', 'quit', 'reset'])
/** Most keys of a command over several slots that are worked on at a time, and most bytes of its reply. */
const KEYS_AT_A_TIME = 256
const JOINED_BYTES_MAX = 67_108_864
/** Most replies that are due, those of commands that are answered at once among them. */
const DUE_MAX = 1_024
/** How long a client whose sign-in has ended may take to read its last replies. */
const LINGER_MS = 5_000

interface Due {
  /** `undefined` until it is there. */
  reply: Reply | undefined
  readonly version: Version
}

/** One connection of a client. */
export class Client implements Session {
  readonly server: ServerState
  readonly id: number
  readonly local: Endpoint
  readonly remote: Endpoint
  readonly connectedMs: number
  version: Version = 2
  name = ''
  isTrusted: boolean
  caller: KvCaller | undefined
  named: KvCaller | undefined
  queued: Queued | undefined
  watched: Watched | undefined
  readonly #socket: Socket
  readonly #limits: RequestLimits
  readonly #parser: RequestParser
  readonly #replies = new ReplyBuffer()
  /** Replies that are due, in order. */
  readonly #due: Due[] = []
  #inFlight = 0
  #inFlightBytes = 0
  /** A command that waits until it is alone. */
  #held: Request | undefined
  #isAlone = false
  #isFlushing = false
  #isEnding = false
  readonly #signInTimer: SignInTimer
  /** How far the end of its sign-in has come, in this order; without a transaction, two steps are left out. */
  #expiry: 'due' | 'transaction' | 'refused' | 'closing' | undefined

  constructor(server: ServerState, socket: Socket, id: number, limits: RequestLimits) {
    this.server = server
    this.id = id
    this.#socket = socket
    this.#limits = limits
    this.local = { host: socket.localAddress ?? '', port: socket.localPort ?? 0 }
    this.remote = { host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 }
    this.connectedMs = server.clock.now()
    this.isTrusted = !server.isLocked
    this.#parser = new RequestParser(this.#isKnown ? limits : STRANGER)
    this.#signInTimer = new SignInTimer(server.clock, server.signInTtlMs, {
      isIdle: () => this.#due.length === 0 && !this.#isInTransaction,
      expire: () => this.#expire(),
    })
    socket.on('close', () => this.#signInTimer.stop())
    socket.on('data', (chunk: Buffer) => {
      if (this.#expiry === 'closing') return
      this.#signInTimer.touch()
      this.#parser.push(chunk)
      this.#pump()
    })
    socket.on('drain', () => this.#pump())
    // What follows is the end of the connection, which the server hears of.
    socket.on('error', () => {})
    // A client may close its side once it has sent everything, and still read the replies.
    socket.on('end', () => this.#pump())
  }

  get kv(): KvStore {
    return this.server.users.storeOf(this.caller)
  }

  /** Whether it may send more than what signs it in. */
  get #isKnown(): boolean {
    const { users } = this.server
    return users.areNeeded ? users.isThere(this.caller) : this.isTrusted
  }

  end(): void {
    this.#isEnding = true
    this.#settle()
  }

  get #isInTransaction(): boolean {
    return this.queued !== undefined || this.watched !== undefined
  }

  /** Clients sign in again after a closed connection, but not after an error. */
  #expire(): void {
    if (this.caller === undefined || !this.server.users.areNeeded) return
    this.#expiry = 'due'
    this.#pump()
  }

  /**
   * Ends a sign-in whose time is over, once no command is in flight. A client that connects again in a transaction would
   * continue it without its watched keys: its next commands are refused first.
   */
  #endSignIn(): void {
    this.caller = undefined
    this.#expiry = this.#isInTransaction ? 'transaction' : 'closing'
    if (this.#expiry === 'closing') this.end()
  }

  /** Begins what has arrived, as far as the limits allow. */
  #pump(): void {
    if (this.#expiry === 'due' && this.#inFlight === 0) this.#endSignIn()
    while (!this.#isEnding && this.#hasRoom()) {
      let request: Request | undefined
      try {
        request = this.#held ?? this.#parser.next()
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error
        this.#answer(new Failure(`ERR Protocol error: ${error.message}`))
        this.end()
        break
      }
      if (request === undefined) {
        if (this.#expiry === 'refused') this.#expiry = 'closing'
        if (this.#socket.readableEnded || this.#expiry === 'closing') this.end()
        else this.#socket.resume()
        return
      }
      this.#held = undefined
      if (!this.#begin(request)) {
        this.#held = request
        break
      }
    }
    if (this.#isEnding) this.#socket.resume()
    else this.#socket.pause()
  }

  #hasRoom(): boolean {
    return (
      !this.#isAlone &&
      this.#expiry !== 'due' &&
      this.#due.length < DUE_MAX &&
      this.#inFlight < IN_FLIGHT_MAX &&
      this.#inFlightBytes < IN_FLIGHT_BYTES_MAX &&
      this.#socket.writableLength + this.#replies.length < UNREAD_BYTES_MAX
    )
  }

  /** Begins a command; returns `false` where it has to wait for earlier ones. */
  #begin(request: Request): boolean {
    if ('refused' in request) {
      this.#spoil(new Failure(`ERR ${request.refused}`))
      return true
    }
    const { args, bytes } = request
    const name = args[0].toString('latin1', 0, 64).toLowerCase()
    if (name === 'post' || name === 'host:') {
      // A page in a browser can send such lines to this port, with commands behind them.
      this.#isEnding = true
      this.#socket.destroy()
      return true
    }
    const command = this.server.commands.get(name)
    if (this.#expiry === 'transaction') this.#expiry = 'refused'
    this.server.totals.commands++
    const refusal = this.#refusal(command, args)
    if (refusal !== undefined || command === undefined) {
      this.#spoil(refusal as Failure, name)
      return true
    }
    if (this.queued !== undefined && !AT_ONCE.has(name)) {
      this.#answer(enqueue(this, command, args, bytes))
      return true
    }
    if (command.kind === 'session') {
      const given = this.server.users.areNeeded ? credentialsIn(name, args) : undefined
      if (given === undefined) {
        this.#answer(this.#runAtOnce(command, args))
        return true
      }
      // A password takes a moment, and what follows is for the user that it is of.
      if (this.#inFlight > 0) return false
      this.#isAlone = true
      this.#wait(bytes, this.#signIn(command, args, given))
      return true
    }
    const slot = command.kind === 'data' ? commonSlot(keysOf(command, args)) : undefined
    const isLone = command.kind === 'task' ? command.isLone : slot === undefined
    if (isLone && this.#inFlight > 0) return false
    this.#isAlone = isLone
    this.#wait(bytes, this.#run(command, args, slot))
    return true
  }

  #runAtOnce(command: SessionCommand, args: Arguments): Reply {
    const reply = replyOf(() => command.run(this, args), this.server.lanes.context.logger)
    const isKnown = this.#isKnown
    if (isKnown !== (this.#parser.limits === this.#limits)) {
      this.#parser.limits = isKnown ? this.#limits : STRANGER
    }
    return reply
  }

  async #signIn(
    command: SessionCommand,
    args: Arguments,
    [user, password]: readonly [string, Buffer],
  ): Promise<Reply> {
    try {
      this.named = await this.server.users.signIn(user, password, this.remote.host)
      const reply = this.#runAtOnce(command, args)
      if (this.named !== undefined && this.caller === this.named && !this.#socket.destroyed) {
        this.#expiry = undefined
        this.#signInTimer.start()
      }
      return reply
    } catch (error) {
      return failureOf(error, this.server.lanes.context.logger)
    } finally {
      this.named = undefined
    }
  }

  /** Why a command is not begun at all. */
  #refusal(command: Command | undefined, args: Arguments): Failure | undefined {
    if (command === undefined) return unknownCommand(args)
    const { name, arity } = command
    if (arity > 0 ? args.length !== arity : args.length < -arity) {
      return wrongCount(name)
    }
    if (isOpenToAll(name)) return undefined
    if (!this.#isKnown) return new Failure('NOAUTH Authentication required.')
    if (command.kind !== 'data') return undefined
    try {
      this.server.users.check(this.caller, command, args)
      return undefined
    } catch (error) {
      return failureOf(error, this.server.lanes.context.logger)
    }
  }

  /** Refuses a command, and with it the transaction that it belongs to. */
  #spoil(failure: Failure, name = ''): void {
    if (this.queued !== undefined) this.queued.isBroken = true
    if (name !== 'exec') return this.#answer(failure)
    this.queued = undefined
    this.watched = undefined
    const why = failure.text.replace(/^ERR /, '')
    this.#answer(new Failure(`EXECABORT Transaction discarded because of: ${why}`))
  }

  async #run(
    command: Exclude<Command, { readonly kind: 'session' }>,
    args: Arguments,
    slot: number | undefined,
  ): Promise<Reply> {
    try {
      if (command.kind === 'task') return await command.run(this, args)
      if (slot === undefined) return await this.#joined(command, args)
      const outcome = await this.server.lanes.run(slot, { calls: [{ command, args }] })
      return outcome === noList || outcome instanceof Failure ? outcome : (outcome[0] as Reply)
    } catch (error) {
      return failureOf(error, this.server.lanes.context.logger)
    }
  }

  /** Does a command over several slots key by key, and makes one reply of theirs. */
  async #joined(command: DataCommand, args: Arguments): Promise<Reply> {
    if (command.joined === undefined) return crossSlot
    const replies: Reply[] = []
    let bytes = 0
    for (let at = 1; at < args.length; at += KEYS_AT_A_TIME) {
      const keys = args.slice(at, at + KEYS_AT_A_TIME)
      const outcomes = await Promise.all(
        keys.map((key) =>
          this.server.lanes.run(redisSlot(key), { calls: [{ command, args: [args[0], key] }] }),
        ),
      )
      for (const outcome of outcomes) {
        if (outcome === noList || outcome instanceof Failure) return outcome
        const reply = command.joined === 'list' ? (outcome[0] as readonly Reply[])[0] : outcome[0]
        replies.push(reply as Reply)
        if (reply instanceof Uint8Array) bytes += reply.length
      }
      if (bytes > JOINED_BYTES_MAX) return new Failure('ERR the reply would be too long')
    }
    if (command.joined === 'list') return replies
    return replies.reduce<number>((sum, reply) => sum + (reply as number), 0)
  }

  #answer(reply: Reply): void {
    this.#due.push({ reply, version: this.version })
    this.#settle()
  }

  #wait(bytes: number, work: Promise<Reply>): void {
    const due: Due = { reply: undefined, version: this.version }
    this.#due.push(due)
    this.#inFlight++
    this.#inFlightBytes += bytes
    const arrived = (reply: Reply): void => {
      due.reply = reply
      this.#inFlight--
      this.#inFlightBytes -= bytes
      if (this.#inFlight === 0) this.#isAlone = false
      this.#settle()
      this.#pump()
    }
    // A fault ends this connection, and no other.
    work.then(arrived).catch((error: Error) => this.#socket.destroy(error))
  }

  /** Takes the replies that are there, up to the first that is not, and has them written soon. */
  #settle(): void {
    let count = 0
    for (const { reply, version } of this.#due) {
      if (reply === undefined) break
      this.#replies.add(reply, version)
      count++
    }
    this.#due.splice(0, count)
    if (this.#isFlushing) return
    this.#isFlushing = true
    // Replies of one turn leave together.
    this.server.clock.defer(() => this.#flush())
  }

  #flush(): void {
    this.#isFlushing = false
    if (this.#socket.destroyed) return
    this.#socket.cork()
    for (const part of this.#replies.take()) this.#socket.write(part)
    this.#socket.uncork()
    if (!this.#isEnding) this.#pump()
    else if (this.#due.length === 0) this.#close()
  }

  #close(): void {
    const socket = this.#socket
    if (this.#expiry !== 'closing') return socket.destroySoon()
    if (socket.writableEnded) return
    // A reset could destroy unread replies, and the client would repeat commands that were done.
    const timer = this.server.clock.setTimer(LINGER_MS, () => socket.destroy())
    socket.once('close', () => timer.cancel()).end()
  }
}

function unknownCommand(args: Arguments): Failure {
  let shown = ''
  for (const argument of args.slice(1)) {
    if (shown.length >= 128) break
    shown += `'${shownText(argument, 128 - shown.length)}' `
  }
  const name = shownText(args[0], 128)
  return new Failure(`ERR unknown command '${name}', with args beginning with: ${shown}`)
}
