// Parks the idle polls of clients and hosts up to release 0.2.0 (ADR 74). One ordinary poll per shard stands in
// for all of them, and detects changes as well as a replica that is stalled or cut off.
import { QuorateError, equalBytes } from '@quorate/core'
import type { Clock, NodeId } from '@quorate/core'
import { encodeWatchPage } from '../protocol/watch-page.ts'
import { errorReply } from '../protocol/wire.ts'
import type { Forward, KvReply, KvRequest } from '../protocol/wire.ts'

/** The timeout of an ordinary poll. */
const POLL_MS = 5_000
/** Further polls run as ordinary ones. */
const PARKED_MAX = 131_072
const ALL_KEYS = new Uint8Array(0)

type Poll = KvRequest & { readonly kind: 'watch'; readonly after: number }

/** The sender of a parked poll. One of `run` and `fail` is called, once. */
export interface IdleWatcher {
  /** Whether the poll should stay parked; asked every few seconds. */
  mayWait(): boolean
  /** Handles the poll like a new request. */
  run(request: KvRequest): void
  fail(reply: KvReply): void
}

interface Parked {
  readonly poll: Poll
  readonly watcher: IdleWatcher
  readonly untilMs: number
}

/** The parked polls of one store on one host. */
export class IdlePolls {
  readonly #clock: Clock
  readonly #forward: Forward
  /** By host, shard and revision. */
  readonly #groups = new Map<string, Set<Parked>>()
  #size = 0

  constructor(clock: Clock, forward: Forward) {
    this.#clock = clock
    this.#forward = forward
  }

  /** Holds an idle poll until its shard changes on host `to`, or half of its time has passed. */
  park(to: NodeId, request: KvRequest, watcher: IdleWatcher): void {
    const poll = { ...(request as Poll), timeoutMs: POLL_MS }
    if (this.#size >= PARKED_MAX || !watcher.mayWait()) return watcher.run(poll)
    const parked = { poll, watcher, untilMs: this.#clock.now() + request.timeoutMs / 2 }
    const { kind, shard, after } = poll
    const name = `${to} ${shard} ${after}`
    this.#size++
    const group = this.#groups.get(name)
    if (group !== undefined) return void group.add(parked)
    this.#groups.set(name, new Set([parked]))
    this.#probe(to, name, { kind, shard, epoch: 0, after, prefix: ALL_KEYS, timeoutMs: POLL_MS })
  }

  /** Runs all polls, so that their permissions are checked again. */
  wakeAll(): void {
    for (const name of this.#groups.keys()) this.#wake(name)
  }

  close(): void {
    const closed = errorReply(0, new QuorateError('CLOSED', 'the store is closed'))
    for (const name of this.#groups.keys()) this.#wake(name, closed)
  }

  #probe(to: NodeId, name: string, probe: Poll): void {
    const group = this.#groups.get(name) as Set<Parked>
    this.#forward(to, probe, (reply) => {
      if (this.#groups.get(name) !== group) return
      // `COMPACTED` can also mean a change that exceeds a frame, which narrower polls skip.
      if (!reply.ok) return this.#wake(name, reply.error.code === 'COMPACTED' ? undefined : reply)
      if (!equalBytes(reply.body, encodeWatchPage(probe.after, []))) return this.#wake(name)
      const now = this.#clock.now()
      for (const parked of group) {
        if (now < parked.untilMs && parked.watcher.mayWait()) continue
        group.delete(parked)
        this.#size--
        parked.watcher.run(parked.poll)
      }
      if (group.size > 0) this.#probe(to, name, probe)
      else this.#groups.delete(name)
    })
  }

  #wake(name: string, failure?: KvReply): void {
    const group = this.#groups.get(name) as Set<Parked>
    this.#groups.delete(name)
    this.#size -= group.size
    for (const { poll, watcher } of group) {
      if (failure === undefined) watcher.run(poll)
      else watcher.fail(failure)
    }
  }
}
