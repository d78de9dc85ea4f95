// Hands the commands of a commit to a host in one request (ADR 64). Each has its sequence number in a session of this
// client, so the client can repeat whatever the host has sent, and gets the first result.
import type { RoutedCalls } from '@quorate/cluster/internal'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, Clock, NodeId, ShardId, Timer } from '@quorate/core'
import { BATCH_BYTES_MAX } from '../machine/command-batch.ts'
import type { TransactionBody } from '../machine/command.ts'
import { SentTransaction } from '../machine/compose.ts'
import type { KvResult } from '../machine/result.ts'
import { decodeReplies } from '../protocol/batch-reply.ts'
import { encodeCommitRequest } from '../protocol/commit-request.ts'
import type { AddressedCommand } from '../protocol/commit-request.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import type { CallSpec } from './call-types.ts'
import type { Route, RouteTable } from './routes.ts'
import type { SessionWrite } from './session-write.ts'

/** The most that a command adds to the size of its part: header, phase and host ID. */
const COMMAND_BYTES = 256
/** How long the client coordinates after a missing response. */
const UNANSWERED_MS = 1_000
/**
 * How long the sequence number of a resolve is kept after the response. Once it is released, a later write that
 * overtakes the resolve makes the shard refuse it, and hosts must recover the part.
 */
const RESOLVE_MS = 100
/** A call with this much time left can still finish after a frozen coordinator. */
const PATIENT_MS = 4_000
/** How long after a pause the shared coordinator is avoided. */
const DISTRUST_MS = 10_000
/** Hosts whose round trips differ by up to this count as neighbours, as do the zones of one region. */
const NEARBY_MS = 5
/** Under load even the quickest responses of neighbours differ by tens of milliseconds, but rarely by this factor. */
const DISTANT_FACTOR = 4

type Done = KvResult & { readonly ok: true }

/** A commit for a host to coordinate. */
export interface DelegatedCommit {
  /** The prepares, the decide, and a resolve for each prepare. */
  readonly commands: readonly (readonly [ShardId, TransactionBody])[]
  /** The size of all parts. */
  readonly bytes: number
  readonly awaitsResolves: boolean
  /** When the first attempt of the transaction began. */
  readonly startMs: number
}

/** A command that the host has sent, or may have sent. Without a result it must be repeated or released. */
export interface DelegatedCommand {
  readonly result: Done | undefined
  /** Whether it may have been applied although it has no result. */
  readonly mayHaveRun: boolean
  /** Sends a command with the same sequence number. Only the first to reach the log runs, and both get its result. */
  repeat(body: TransactionBody, options: CallOptions): Promise<Done>
  release(): void
}

/** What delegation needs of its router. */
export interface DelegationContext {
  readonly clock: Clock
  readonly routes: RouteTable
  readonly calls: RoutedCalls<KvRequest>
  readonly commandBytesMax: number
  /** The network round trip from a remote client to a host, if it is known. */
  readonly roundTripMs?: ((host: NodeId) => number | undefined) | undefined
  newWrite(shard: ShardId, body: TransactionBody, options: CallOptions, what: string): SessionWrite
  send(write: SessionWrite, options: CallOptions): Promise<Done>
}

/** The delegated commits of one client. */
export class CommitDelegation {
  readonly #context: DelegationContext
  readonly #timers = new Set<Timer>()
  /** The client coordinates all attempts of transactions that began before this time. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY

  constructor(context: DelegationContext) {
    this.#context = context
  }

  /**
   * Returns the first commands of the commit; the host will send no others, except resolves that it need not await.
   *
   * @throws QuorateError `TIMEOUT` if a session could not be opened
   */
  async send(
    commit: DelegatedCommit,
    options: CallOptions,
    what: string,
  ): Promise<DelegatedCommand[]> {
    const { calls, commandBytesMax, newWrite } = this.#context
    const bytes = commit.bytes + COMMAND_BYTES * commit.commands.length
    if (bytes > Math.min(BATCH_BYTES_MAX, commandBytesMax) || commit.startMs < this.#pausedUntilMs)
      return []
    const writes = commit.commands.map(([shard, body]) => newWrite(shard, body, options, what))
    let sent: DelegatedCommand[] = []
    try {
      sent = await calls.run(
        this.#call(writes, commit.awaitsResolves, options),
        options,
        placesOf(writes),
      )
    } catch (error) {
      if (isQuorateError(error, 'TIMEOUT')) throw error
      if (isQuorateError(error, 'OUTCOME_UNKNOWN'))
        sent = writes.map((write) => this.#command(write))
    } finally {
      const rest = writes.slice(sent.length)
      const isResolving = rest.length > 0 && sent.at(-1)?.result?.vote?.status === 'success'
      if (isResolving) this.#releaseLater(rest)
      else release(rest)
    }
    for (const command of sent) if (command.result !== undefined) command.release()
    return sent
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
  }

  /**
   * The route whose leader coordinates. A host batches the commits of all its clients, so throughput is highest if clients
   * agree on a coordinator. They take the first shard whose leader has a replica of the primary and is near its leader.
   *
   * That host may be otherwise uninvolved, and its failure would delay the commit. So after a recent failure, or close to
   * the deadline, the primary's leader coordinates.
   */
  #coordinatorOf(primary: Route, { timeoutMs = 0 }: CallOptions): Route {
    const { clock, routes } = this.#context
    if (timeoutMs < PATIENT_MS || clock.now() < this.#pausedUntilMs + DISTRUST_MS) return primary
    const first = routes.serving.find(
      ({ leader }) =>
        leader !== undefined &&
        primary.members.includes(leader) &&
        !this.#areDistant(leader, primary.leader),
    )
    return first === undefined || first.leader === primary.leader ? primary : first
  }

  /**
   * Whether two hosts are known to be far apart. If one is 2 ms from this client and the other 80 ms, they are about 78 ms
   * or more from each other, and a coordinator on one would pay that for each command that it sends to the other.
   */
  #areDistant(host: NodeId, other: NodeId | undefined): boolean {
    if (other === undefined || other === host) return false
    const hostMs = this.#context.roundTripMs?.(host)
    const otherMs = this.#context.roundTripMs?.(other)
    if (hostMs === undefined || otherMs === undefined) return false
    return Math.max(hostMs, otherMs) > DISTANT_FACTOR * Math.min(hostMs, otherMs) + NEARBY_MS
  }

  #call(
    writes: readonly SessionWrite[],
    awaitsResolves: boolean,
    options: CallOptions,
  ): CallSpec<DelegatedCommand[]> {
    const { route, what } = writes[writes.length >> 1] as SessionWrite
    let commands: readonly AddressedCommand[] = []
    return {
      route: this.#coordinatorOf(route, options),
      what,
      write: true,
      anyReplica: false,
      anyHost: true,
      // With a second coordinator, neither response would tell which commands were sent.
      once: true,
      isFinal: ({ code }) => code !== 'OUTCOME_UNKNOWN',
      request(timeoutMs) {
        commands = writes.map((write) => ({
          to: write.route.leader ?? write.route.members[0] ?? '',
          payload: write.request(timeoutMs).payload,
        }))
        return {
          kind: 'command',
          timeoutMs,
          payload: encodeCommitRequest({ commands, awaitsResolves }),
        }
      },
      read: (body) => ({
        value: decodeReplies({ ok: true, mapVersion: 0, body }).map((reply, at) => {
          const write = writes[at] as SessionWrite
          const to = commands[at]?.to
          if (reply.ok && to !== write.route.failed) write.route.leader ??= to
          return this.#command(write, reply)
        }),
      }),
    }
  }

  #command(write: SessionWrite, reply?: KvReply): DelegatedCommand {
    const read = reply?.ok === true ? write.read(reply.body) : reply
    const mayHaveRun =
      read === undefined || ('error' in read && read.error.code === 'OUTCOME_UNKNOWN')
    if (mayHaveRun) this.#pause(UNANSWERED_MS)
    return {
      result: read !== undefined && 'value' in read ? read.value : undefined,
      mayHaveRun,
      repeat: (body, options) => {
        write.sent = new SentTransaction(body)
        write.mayHaveRun = mayHaveRun
        return this.#context.send(write, options).finally(() => write.release())
      },
      release: () => write.release(),
    }
  }

  #pause(ms: number): void {
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.#context.clock.now() + ms)
  }

  #releaseLater(writes: readonly SessionWrite[]): void {
    const timer = this.#context.clock.setTimer(RESOLVE_MS, () => {
      this.#timers.delete(timer)
      release(writes)
    })
    this.#timers.add(timer)
  }
}

/** Takes a sequence number for every write, or for none: one that waited for another shard would hold up its session. */
function placesOf(
  writes: readonly SessionWrite[],
): Pick<SessionWrite, 'tryAcquire' | 'acquire' | 'release'> {
  const tryAcquire = (): boolean => {
    if (writes.every((write) => write.tryAcquire())) return true
    release(writes)
    return false
  }
  return {
    tryAcquire,
    acquire(ready, refused) {
      // The resolves use the sessions of the prepares.
      const opening = writes.slice(0, (writes.length >> 1) + 1)
      let left = opening.length
      for (const write of opening) {
        const onOpen = (): void => {
          write.release()
          if (--left > 0) return
          if (tryAcquire()) ready()
          else refused(new QuorateError('UNAVAILABLE', 'a session is busy'))
        }
        write.acquire(onOpen, refused)
      }
    },
    // The numbers outlast the request.
    release() {},
  }
}

function release(writes: readonly SessionWrite[]): void {
  for (const write of writes) write.release()
}
