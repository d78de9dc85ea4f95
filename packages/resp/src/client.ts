// One client: its commands in, its replies out in the same order, and no more of either in memory than
// the limits allow. The commands of a client that does not read its replies wait in a backlog.
import type { Socket } from 'node:net'
import type { Timer } from '@quorate/core'
import { LARGE_REQUEST_BYTES } from '@quorate/core/internal'
import type { RequestTurn } from '@quorate/core/internal'
import type { KvCaller, KvView } from '@quorate/kv'
import { ClientShares, TOO_MANY_CLIENTS } from './client-shares.ts'
import { shownText, wrongCount } from './commands/arguments.ts'
import { hasArity } from './commands/command.ts'
import { WRONG, credentialsIn, isOpenToAll } from './commands/connection.ts'
import { callOf } from './commands/session.ts'
import type { Command, Queued, ServerState, Session, SessionCommand } from './commands/session.ts'
import { enqueue } from './commands/transactions.ts'
import { Backlog } from './protocol/backlog.ts'
import { Failure, ReplyBuffer, noList } from './protocol/replies.ts'
import type { Reply, Version } from './protocol/replies.ts'
import { ProtocolError, RequestParser } from './protocol/requests.ts'
import type { Arguments, Request, RequestLimits } from './protocol/requests.ts'
import { SignInTimer } from './sign-in-timer.ts'
import { failureOf, replyOf } from './store/failures.ts'
import type { Endpoint } from './store/hosts.ts'
import { Pipeline } from './store/pipeline.ts'
import type { Watched } from './store/work.ts'
import { expiryIn } from './users.ts'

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
/** How long a client with a full backlog may take to read its replies. */
const DEADLOCK_MS = 10_000
/** Most replies that are due, those of commands that are answered at once among them. */
const DUE_MAX = 1_024
/** How long a client whose sign-in has ended may take to read its last replies. */
const LINGER_MS = 5_000

interface Due {
  /** `undefined` until it is there. */
  reply: Reply | undefined
  readonly version: Version
  /** Counts a large command while it runs. */
  turn?: RequestTurn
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
  hasWrongDatabase = false
  readonly pipeline: Pipeline
  readonly #shares: ClientShares
  readonly #backlog: Backlog
  #deadlockTimer: Timer | undefined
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
  /** The turn to receive the rest of a large command. */
  #turn: RequestTurn | undefined
  #isAlone = false
  #isFlushing = false
  #isEnding = false
  readonly #signInTimer: SignInTimer
  /** How far the end of its sign-in has come, in this order; without a transaction, two steps are left out. */
  #expiry: 'due' | 'transaction' | 'refused' | 'closing' | undefined

  constructor(server: ServerState, socket: Socket, id: number, limits: RequestLimits) {
    this.server = server
    this.id = id
    this.pipeline = new Pipeline(server.lanes, this)
    this.#shares = new ClientShares(server.pools, socket)
    this.#backlog = new Backlog(this.#shares.backlog)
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
    socket.on('close', () => {
      this.#signInTimer.stop()
      this.#deadlockTimer?.cancel()
      this.#turn?.close()
      this.#backlog.clear()
      this.pipeline.resume()
    })
    socket.on('data', (chunk: Buffer) => {
      if (this.#isEnding || this.#expiry === 'closing') return
      this.#signInTimer.touch()
      this.#turn?.progress(chunk.length)
      this.#backlog.push(chunk)
      this.#pump()
    })
    socket.on('drain', () => {
      this.#deadlockTimer?.cancel()
      this.#deadlockTimer = undefined
      this.pipeline.resume()
      this.#pump()
    })
    // What follows is the end of the connection, which the server hears of.
    socket.on('error', () => {})
    // A client may close its side once it has sent everything, and still read the replies.
    socket.on('end', () => this.#pump())
  }

  get kv(): KvView {
    return this.server.users.storeOf(this.caller)
  }

  /** Whether its client must read replies before further commands run. */
  get isBlocked(): boolean {
    const socket = this.#socket
    return !socket.destroyed && socket.writableLength + this.#replies.length >= UNREAD_BYTES_MAX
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
        const chunk = this.#backlog.shift()
        if (chunk !== undefined) {
          this.#parser.push(chunk)
          continue
        }
        if (this.#expiry === 'refused') this.#expiry = 'closing'
        if (this.#socket.readableEnded || this.#expiry === 'closing') this.end()
        else this.#receive()
        return
      }
      this.#turn?.close()
      this.#turn = undefined
      this.#held = undefined
      if (!this.#begin(request)) {
        this.#held = request
        break
      }
    }
    this.#throttle()
  }

  /** Continues to receive, unless a large command must wait for its turn. */
  #receive(): void {
    const bytes = this.#parser.announced
    if (bytes > LARGE_REQUEST_BYTES)
      this.#turn ??= this.server.pools.requests.receive(this.caller?.user, bytes, () =>
        this.#pump(),
      )
    if (this.#turn?.state === 'waiting') this.#socket.pause()
    else this.#socket.resume()
  }

  /** Stops receiving while commands wait, unless they wait for a client that may itself be blocked in a write. */
  #throttle(): void {
    const socket = this.#socket
    const isUnread = socket.writableLength >= UNREAD_BYTES_MAX && !socket.destroyed
    if (this.#isEnding || (isUnread && this.#isKnown && this.#backlog.mayGrow()))
      return void socket.resume()
    socket.pause()
    if (!isUnread) return
    const { clock, logger } = this.server.lanes.context
    this.#deadlockTimer ??= clock.setTimer(DEADLOCK_MS, () => {
      this.#deadlockTimer = undefined
      if (this.#isKnown && this.#backlog.mayGrow()) return this.#pump()
      if (socket.writableLength < UNREAD_BYTES_MAX) return this.#pump()
      logger.warn(
        { client: this.remote },
        'closed a Redis client that reads no replies and exceeds pipelineBytesMax; send smaller pipelines',
      )
      socket.destroy()
    })
  }

  #hasRoom(): boolean {
    return (
      !this.#isAlone &&
      this.#expiry !== 'due' &&
      this.#due.length < DUE_MAX &&
      this.#inFlight < IN_FLIGHT_MAX &&
      this.#inFlightBytes < IN_FLIGHT_BYTES_MAX &&
      !this.isBlocked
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
    if (command.kind === 'task') {
      const { isLone } = command
      if (isLone && this.#inFlight > 0) return false
      this.#isAlone = isLone
      const { logger } = this.server.lanes.context
      this.#wait(
        bytes,
        command.run(this, args).catch((error: unknown) => failureOf(error, logger)),
      )
      return true
    }
    const due = this.#expect(bytes)
    this.pipeline.submit([callOf(this, command, args)], undefined, (outcome) =>
      this.#arrived(
        due,
        bytes,
        outcome === noList || outcome instanceof Failure ? outcome : (outcome[0] as Reply),
      ),
    )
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
      if (this.named !== undefined && !this.#shares.assign(this.named.user)) {
        this.end()
        return new Failure(TOO_MANY_CLIENTS)
      }
      const reply = this.#runAtOnce(command, args)
      if (this.named !== undefined && this.caller === this.named && !this.#socket.destroyed) {
        this.#expiry = undefined
        this.#signInTimer.start()
      }
      return reply
    } catch (error) {
      const expiry = expiryIn(error)
      if (expiry !== undefined) return new Failure(`${WRONG} (${expiry})`)
      return failureOf(error, this.server.lanes.context.logger)
    } finally {
      this.named = undefined
    }
  }

  /** Why a command is not begun at all. */
  #refusal(command: Command | undefined, args: Arguments): Failure | undefined {
    if (command === undefined) return unknownCommand(args)
    const { name } = command
    if (!hasArity(command, args)) return wrongCount(name)
    if (isOpenToAll(name)) return undefined
    if (!this.#isKnown) {
      const expiry = this.server.users.refuseSignedOut(this.caller, name)
      return new Failure(`NOAUTH Authentication required.${expiry ? ` (${expiry})` : ''}`)
    }
    if (command.kind === 'session') return undefined
    if (this.hasWrongDatabase)
      return new Failure(
        'ERR the selected database does not exist: use database 0 and a key prefix',
      )
    if (command.kind === 'task') return undefined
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

  #answer(reply: Reply): void {
    this.#due.push({ reply, version: this.version })
    this.#settle()
  }

  #wait(bytes: number, work: Promise<Reply>): void {
    const due = this.#expect(bytes)
    // A fault ends this connection, and no other.
    work
      .then((reply) => this.#arrived(due, bytes, reply))
      .catch((error: Error) => this.#socket.destroy(error))
  }

  #expect(bytes: number): Due {
    const due: Due = { reply: undefined, version: this.version }
    if (bytes > LARGE_REQUEST_BYTES) due.turn = this.server.pools.requests.run(bytes)
    this.#due.push(due)
    this.#inFlight++
    this.#inFlightBytes += bytes
    return due
  }

  #arrived(due: Due, bytes: number, reply: Reply): void {
    due.reply = reply
    due.turn?.close()
    this.#inFlight--
    this.#inFlightBytes -= bytes
    if (this.#inFlight === 0) this.#isAlone = false
    this.#settle()
  }

  /** Takes the replies that are there, up to the first that is not, and has them written soon. */
  #settle(): void {
    try {
      for (let due = this.#due[0]; due?.reply !== undefined; due = this.#due[0]) {
        this.#due.shift()
        this.#replies.add(due.reply, due.version)
      }
    } catch (error) {
      // Replies beyond the longest string must not fail the other connections of a batch.
      this.#socket.destroy(error as Error)
    }
    if (this.#isFlushing) return
    this.#isFlushing = true
    // Replies of one turn leave together.
    this.server.clock.defer(() => this.#flush())
  }

  #flush(): void {
    this.#isFlushing = false
    const parts = this.#replies.take()
    if (this.#socket.destroyed) return
    this.#shares.write(parts)
    this.pipeline.resume()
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
