// Sends the phases of clients' commits in shared batches (ADR 64). It hands a commit back to its client at the first
// unexpected response. It keeps nothing that the client could not get from the shards.
import type { Clock, NodeId, Timer } from '@quorate/core'
import { decodeResult } from '../machine/result.ts'
import { encodeReplies, omittedReply } from '../protocol/batch-reply.ts'
import type { AddressedCommand, CommitRequest } from '../protocol/commit-request.ts'
import { okReply } from '../protocol/wire.ts'
import type { Forward, KvReply, KvRequest, Respond } from '../protocol/wire.ts'
import { RequestBatcher } from '../routing/request-batcher.ts'

/** A commit is handed back after this long, or after half of its timeout, so that its client has time to finish it. */
const HAND_BACK_MS = 500
/** The commits of separate clients arrive one by one, so they need a longer wait than one client's writes. */
const ROUNDS = { waitMs: 25, callsMin: 6, shardsMin: 1 }

/** What a coordinator needs of its store. */
export interface CoordinatorContext {
  readonly clock: Clock
  readonly commandBytesMax: number
  readonly forward: Forward
  mapVersion(): number
}

/** The coordinator of one host. */
export class CommitCoordinator {
  readonly #context: CoordinatorContext
  readonly #batcher: RequestBatcher

  constructor(context: CoordinatorContext) {
    const { clock, commandBytesMax, forward } = context
    this.#context = context
    this.#batcher = new RequestBatcher({
      clock,
      commandBytesMax,
      rounds: ROUNDS,
      exchange: {
        send: (to, request, respond) => forward(to, request, respond),
        nearest: () => undefined,
      },
    })
  }

  /**
   * Runs a commit, and calls `respond` once.
   *
   * @param checkAndSend - checks the client's permissions for a command, and passes it to {@link send}
   * @param onEnd - called after `respond`, once no command of the commit is in flight
   */
  coordinate(
    request: CommitRequest,
    timeoutMs: number,
    checkAndSend: Forward,
    respond: Respond,
    onEnd: () => void,
  ): void {
    new Coordination(this.#context, request, timeoutMs, checkAndSend, respond, onEnd).start()
  }

  /** Adds a command to the batch for its shard. */
  send(to: NodeId, request: KvRequest, respond: Respond): void {
    this.#batcher.send(to, request, respond, { untilMs: 0, isRetry: false, unanswered: [] })
  }

  /** Sends the open batches now. */
  flush(): void {
    this.#batcher.flush()
  }
}

/** One commit at its coordinator. */
class Coordination {
  readonly #context: CoordinatorContext
  readonly #request: CommitRequest
  readonly #timeoutMs: number
  readonly #send: Forward
  readonly #respond: Respond
  readonly #onEnd: () => void
  readonly #timer: Timer
  /** One for each command that was sent; `undefined` until it arrives. */
  readonly #replies: (KvReply | undefined)[] = []
  #hasResponded = false
  /** The commands in flight, plus one until the response. */
  #pending = 1

  constructor(
    context: CoordinatorContext,
    request: CommitRequest,
    timeoutMs: number,
    send: Forward,
    respond: Respond,
    onEnd: () => void,
  ) {
    this.#context = context
    this.#request = request
    this.#timeoutMs = timeoutMs
    this.#send = send
    this.#respond = respond
    this.#onEnd = onEnd
    this.#timer = context.clock.setTimer(Math.min(HAND_BACK_MS, timeoutMs / 2), () =>
      this.#finish(),
    )
  }

  start(): void {
    const { commands, awaitsResolves } = this.#request
    const participants = commands.length >> 1
    const resolve = (): void => {
      if (awaitsResolves) return this.#sendNext(participants, 'success', () => this.#finish())
      this.#finish()
      for (const command of commands.slice(-participants)) this.#resolveUnawaited(command)
    }
    this.#sendNext(participants, 'prepared', () => this.#sendNext(1, 'success', resolve))
  }

  /** Sends the commands of a phase, and proceeds if all get the expected vote. */
  #sendNext(count: number, expected: 'prepared' | 'success', proceed: () => void): void {
    const first = this.#replies.length
    let left = count
    let isExpected = true
    for (let at = first; at < first + count; at++) {
      this.#replies.push(undefined)
      this.#sendCommand(this.#request.commands[at] as AddressedCommand, (reply) => {
        // The client relies on the response: a decide that it reports as unsent must never follow.
        if (this.#hasResponded) return
        this.#replies[at] = reply
        isExpected &&= hasVote(reply, expected)
        if (--left > 0) return
        if (isExpected) proceed()
        else this.#finish()
      })
    }
  }

  /** Follows one redirect, because the client does not retry this resolve. Recovery handles other failures. */
  #resolveUnawaited(command: AddressedCommand): void {
    this.#sendCommand(command, (reply) => {
      if (reply.ok || reply.error.code !== 'NOT_LEADER') return
      const { leader } = reply.error
      if (leader !== undefined && leader !== command.to)
        this.#sendCommand({ ...command, to: leader }, () => {})
    })
  }

  #sendCommand({ to, payload }: AddressedCommand, onReply: Respond): void {
    this.#pending++
    this.#send(to, { kind: 'command', timeoutMs: this.#timeoutMs, payload }, (reply) => {
      onReply(reply)
      this.#settle()
    })
  }

  #settle(): void {
    if (--this.#pending === 0) this.#onEnd()
  }

  #finish(): void {
    this.#hasResponded = true
    this.#timer.cancel()
    const version = this.#context.mapVersion()
    const replies = this.#replies.map((reply) => reply ?? omittedReply(version))
    this.#respond(okReply(version, encodeReplies(replies, this.#context.commandBytesMax)))
    this.#settle()
  }
}

/** Whether a shard has voted so, with conditions that hold and branches that can run. */
function hasVote(reply: KvReply, status: 'prepared' | 'success'): boolean {
  if (!reply.ok) return false
  try {
    const result = decodeResult(reply.body)
    return (
      result.ok &&
      result.succeeded &&
      result.vote?.status === status &&
      !result.vote.errors.some(Boolean)
    )
  } catch {
    // The client gets the same bytes, and treats their outcome as unknown.
    return false
  }
}
