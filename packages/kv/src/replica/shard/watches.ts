// Serves the watch requests of one replica, and detects when watches should move to another replica.
import { QuorateError } from '@quorate/core'
import { rawBound } from '../../key.ts'
import { encodeWatchPage } from '../../protocol/watch-page.ts'
import type { KvRequest, Respond } from '../../protocol/wire.ts'
import { ReplicaSubscriptions } from '../../watch/host/replica-subscriptions.ts'
import { appliedWaits } from '../applied-waits.ts'
import type { AppliedWaits } from '../applied-waits.ts'
import { closureOf } from '../closed-keys.ts'
import { LeaderRevision } from '../leader-revision.ts'
import type { Stall } from '../stall.ts'
import { changesAfter } from '../watch-changes.ts'
import type { ShardReplicaContext } from './context.ts'
import { Replies, closedError, cutOffError } from './replies.ts'

const POLL_WAIT_MS = 5_000
const POLLS_MAX = 8_192

type Watch = KvRequest & { readonly kind: 'watch' }

/** The watches of one replica. */
export class ShardWatches {
  readonly subscriptions: ReplicaSubscriptions
  readonly #context: ShardReplicaContext
  readonly #replies: Replies
  readonly #stall: Stall
  readonly #leader: LeaderRevision
  readonly #polls: AppliedWaits
  #closed = false

  constructor(context: ShardReplicaContext, stall: Stall) {
    this.#context = context
    this.#replies = new Replies(context)
    this.#stall = stall
    this.#leader = new LeaderRevision(context)
    this.#polls = appliedWaits(context.machine, context.clock)
    this.subscriptions = new ReplicaSubscriptions(context.machine, context.clock, (after) =>
      this.#isStuckAfterWait(after),
    )
  }

  handle(request: Watch, respond: Respond): void {
    if (request.after === undefined) this.#start(request, respond)
    else this.#poll(request, request.after, respond)
  }

  close(): void {
    this.#closed = true
    this.#polls.close()
    this.subscriptions.close()
  }

  /** Responds with the current revision, confirmed by a quorum. */
  #start({ epoch, timeoutMs }: Watch, respond: Respond): void {
    const { machine, replica } = this.#context
    if (epoch < machine.epoch) return this.#replies.wrongEpoch(respond)
    replica.readBarrier('quorum', { timeoutMs }).then(
      () => {
        if (epoch < machine.epoch) this.#replies.wrongEpoch(respond)
        // A watch that began after the seal would never learn of it.
        else if (machine.range === undefined) this.#replies.refuse(respond, noKeysError())
        else this.#replies.ok(respond, encodeWatchPage(machine.revision, []))
      },
      (error: unknown) => this.#replies.refuse(respond, error),
    )
  }

  /** Responds with the next changes, or after a wait with the revision up to which there were none. */
  #poll(request: Watch, after: number, respond: Respond): void {
    const prefix = rawBound(request.prefix)
    let from = after
    const check = (): boolean => {
      const page =
        closureOf(this.#context.restores, request) ??
        changesAfter(this.#context.machine, from, prefix, request, this.#context.commandBytesMax)
      if (page instanceof QuorateError) this.#replies.refuse(respond, page)
      else if (request.checkOnly === true) this.#replies.ok(respond, encodeWatchPage(after, []))
      else if (page.changes.length > 0 || page.hasMore) {
        this.#replies.ok(respond, encodeWatchPage(page.revision, page.changes, request.before))
      } else {
        from = page.revision
        return false
      }
      return true
    }
    if (check()) return
    if (this.#closed) return this.#replies.refuse(respond, closedError())
    // After an empty page the watch would poll here again, for as long as this replica is cut off or stalled.
    if (after > this.#context.machine.revision && this.#isStuck(after))
      return this.#replies.refuse(respond, cutOffError())
    if (this.#polls.size >= POLLS_MAX) {
      const message = `more than ${POLLS_MAX} watches wait for one shard`
      return this.#replies.refuse(
        respond,
        new QuorateError('LIMIT_EXCEEDED', message, { retryable: true }),
      )
    }
    this.#polls.wait(Math.min(POLL_WAIT_MS, request.timeoutMs / 2), check, () => {
      if (from === after && this.#isStuckAfterWait(after))
        this.#replies.refuse(respond, cutOffError())
      else this.#replies.ok(respond, encodeWatchPage(from, []))
    })
  }

  /** Records that a watch at revision `after` has waited without progress, and returns whether it should move. */
  #isStuckAfterWait(after: number): boolean {
    this.#stall.missed(this.#mayBeBehind(after))
    if (!this.#closed) this.#leader.ask()
    return this.#isStuck(after)
  }

  #isStuck(after: number): boolean {
    return this.#context.isCutOff() || this.#stall.holds(this.#mayBeBehind(after))
  }

  #mayBeBehind(after: number): boolean {
    return after > this.#context.machine.revision || this.#leader.isAhead
  }
}

function noKeysError(): QuorateError {
  return new QuorateError('CROSS_SHARD', 'the shard serves no keys')
}
