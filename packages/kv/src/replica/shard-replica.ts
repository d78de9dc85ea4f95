// One shard's replica on this host. Connects the request handlers in `shard/`, and has no durable state of its own.
import type { CallOptions, Replica, Unsubscribe } from '@quorate/core'
import { includingProvisional } from '@quorate/runtime/internal'
import { isTransferStep } from '../machine/command.ts'
import type { DirectGet, GetAnswer } from '../machine/query.ts'
import type { ReplicaMachine } from '../machine/shard-machine.ts'
import type { KvRequest, Respond } from '../protocol/wire.ts'
import type { ReplicaSubscriptions } from '../watch/host/replica-subscriptions.ts'
import { appliedWaits } from './applied-waits.ts'
import type { AppliedWaits } from './applied-waits.ts'
import { PendingCommands } from './pending-commands.ts'
import { ProposalBatcher } from './proposal-batcher.ts'
import { ShardBackups } from './shard/backups.ts'
import { ShardCommands } from './shard/commands.ts'
import type { ShardReplicaContext } from './shard/context.ts'
import { Expiry } from './shard/expiry.ts'
import { RangeFeed } from './shard/range-feed.ts'
import { ShardReads } from './shard/reads.ts'
import type { Query } from './shard/reads.ts'
import { RequestStats } from './shard/request-stats.ts'
import { ShardReservations } from './shard/reservations.ts'
import { ShardWatches } from './shard/watches.ts'
import { Stall } from './stall.ts'
import { TransactionGate } from './transaction-gate.ts'

/** A shard's replica that serves requests. */
export class ShardReplica {
  readonly replica: Replica
  readonly machine: ReplicaMachine
  readonly backups: ShardBackups
  readonly feed: RangeFeed
  readonly #commands: ShardCommands
  readonly #reads: ShardReads
  readonly #watches: ShardWatches
  readonly #expiry: Expiry
  readonly #stats: RequestStats
  readonly #waits: AppliedWaits
  readonly #batcher: ProposalBatcher
  readonly #gate: TransactionGate
  readonly #cleanup: Unsubscribe[] = []

  constructor(context: ShardReplicaContext) {
    const { replica, machine, clock } = context
    this.replica = replica
    this.machine = machine
    const waits = (this.#waits = appliedWaits(machine, clock))
    const pending = new PendingCommands(replica, machine)
    const proposeTimed = this.proposeTimed.bind(this)
    const expiry = (this.#expiry = new Expiry({ ...context, pending, waits, proposeTimed }))
    const gate = (this.#gate = new TransactionGate(
      machine,
      clock,
      () => expiry.now(),
      context.onBlocked,
    ))
    const parts = { ...context, waits, pending, expiry, gate }
    const stall = new Stall(replica)
    this.#stats = new RequestStats(context.sampled)
    this.#batcher = new ProposalBatcher(context)
    this.backups = new ShardBackups(context, gate)
    this.feed = new RangeFeed(machine, clock, replica.id)
    this.#watches = new ShardWatches(context, stall)
    this.#commands = new ShardCommands({
      ...parts,
      batcher: this.#batcher,
      pause: this.backups.writes,
    })
    this.#reads = new ShardReads({
      ...parts,
      stall,
      stats: this.#stats,
      backups: this.backups,
      reservations: new ShardReservations(parts),
    })
    const onApplied = (): void => {
      gate.queue.changed()
      pending.applied()
      context.quota?.applied(machine)
      expiry.onApplied()
    }
    this.#cleanup.push(
      machine.onApplied(onApplied),
      context.time.onFound((laterMs) => expiry.onClusterTime(laterMs)),
      replica.on(
        'leadership',
        includingProvisional(() => {
          this.#commands.leadershipChanged()
          pending.leadershipChanged()
          gate.queue.clear()
          this.backups.writes.endAll()
        }),
      ),
    )
    onApplied()
  }

  get subscriptions(): ReplicaSubscriptions {
    return this.#watches.subscriptions
  }

  /** The number of commands and reads so far. */
  get requests(): number {
    return this.#stats.requests
  }

  /** A sample of recently requested keys, in hexadecimal. */
  sampledKeys(): readonly string[] {
    return this.#stats.samples
  }

  /** The time of the shard; `undefined` until it is known. */
  get nowMs(): number | undefined {
    return this.#expiry.now()
  }

  /** The time of the shard, once it is known. */
  timeMs(): Promise<number> {
    return new Promise((resolve, reject) => this.#expiry.whenTimeKnown(resolve, reject))
  }

  /**
   * Proposes a command, and takes ownership of `payload`.
   *
   * @param nowMs - {@link nowMs}, if the caller has just read it
   */
  command(
    payload: Uint8Array,
    epoch: number,
    timeoutMs: number,
    respond: Respond,
    isBatched = false,
    nowMs?: number,
    pass?: number,
  ): void {
    this.#stats.count('command', payload)
    const call = { epoch, timeoutMs, respond, isBatched, pass }
    // During a split or merge, writes wait while the copy is behind, so that it can catch up.
    if (this.feed.isBehind && !isTransferStep(payload))
      this.feed.delay(() => this.#commands.submitDelayed(payload, call))
    else this.#commands.submit(payload, call, nowMs)
  }

  /**
   * Proposes a timestamped command of this host, such as a `tick`. Commands that wait in the
   * batcher have earlier timestamps, so they go first. Log time never goes back: if they were
   * overtaken, they would run at a later time than they were stamped with.
   */
  proposeTimed(payload: Uint8Array, options?: CallOptions): Promise<Uint8Array> {
    this.#batcher.flush()
    return this.replica.propose(payload, options)
  }

  query(request: Query, respond: Respond): void {
    this.#reads.query(request, respond)
  }

  /** See {@link ShardReads.tryGet}. */
  tryGet(get: DirectGet): GetAnswer | undefined {
    return this.#reads.tryGet(get)
  }

  /** See {@link ShardReads.barrier}. */
  barrier(epoch: number, timeoutMs: number, respond: Respond): void {
    this.#reads.barrier(epoch, timeoutMs, respond)
  }

  /** See {@link ShardReads.reached}. */
  reached(revision: number, timeoutMs: number): Promise<void> {
    return this.#reads.reached(revision, timeoutMs)
  }

  watch(request: KvRequest & { readonly kind: 'watch' }, respond: Respond): void {
    this.#watches.handle(request, respond)
  }

  /** Stops serving, and responds to all waiting requests. */
  close(): void {
    this.feed.close()
    this.backups.close()
    this.#expiry.close()
    this.#batcher.flush()
    this.machine.marks.drop()
    for (const cleanup of this.#cleanup.splice(0)) cleanup()
    this.#waits.close()
    this.#watches.close()
    this.#gate.queue.clear()
  }

  /** Registers callbacks for {@link close}. */
  onClose(...cleanup: readonly Unsubscribe[]): void {
    this.#cleanup.push(...cleanup)
  }
}
