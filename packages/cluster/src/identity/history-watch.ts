// Runs the history checks of a store through its host record, and halts the store on a contradiction (ADR 82).
import { QuorateError } from '@quorate/core'
import type { DurableState, GroupId, LogIndex, NodeId, Unsubscribe } from '@quorate/core'
import type { CommitObserver, Host } from '@quorate/runtime'
import {
  COMMITS_MAX,
  HistoryChecks,
  LAST_STEP_MS,
  withRunbook,
  within,
} from '@quorate/runtime/internal'
import type { Conflict, HistoryReport } from '@quorate/runtime/internal'
import type { Contact, Exchange } from './exchange.ts'
import type { RecordWriter } from './record-writer.ts'

/** What a watch works with. */
export interface HistoryContext {
  readonly host: Host
  readonly writer: RecordWriter
  readonly exchange: Exchange
  /** Stops the store, once the reason is stored and the peers are told. */
  onHalted(reason: string): void
}

/** The history checks of one store on one host. */
export class HistoryWatch {
  /** Why this host must neither serve nor receive consensus messages. */
  halted: string | undefined
  readonly #context: HistoryContext
  readonly #checks: HistoryChecks<Contact>
  readonly #unsubscribe: Unsubscribe
  #conflict: Conflict | undefined
  #isStopped = false

  constructor(context: HistoryContext) {
    const { host, writer, exchange } = context
    const { history, recoveries, disk } = writer.latest
    // A repair or a recovery gives up entries on purpose.
    const isValid = host.mayLackGroups !== true && history?.recovery === recoveries?.at(-1)
    const random = host.random.fork(`run/${disk}/${host.clock.wallNow()}/${host.clock.now()}`)
    this.#context = context
    this.#checks = new HistoryChecks<Contact>({
      host,
      run: random.uint32().toString(36),
      stored: isValid ? history : undefined,
      unopened: host.stored(),
      contacts: exchange.contacts,
      isActive: () =>
        this.halted === undefined &&
        writer.latest.state !== 'new' &&
        writer.latest.disks.length > 1,
      acceptsReports: ({ isAdmitted, hello }) =>
        isAdmitted === true && hello?.history !== undefined,
      greet: (peer, groups) => exchange.greet(peer, groups),
      broadcast: () => exchange.broadcast(),
      save: (saved) => writer.saveHistory({ recovery: writer.latest.recoveries?.at(-1), ...saved }),
      onProof: (reason, conflict) => this.#onProof(reason, conflict),
    })
    this.#unsubscribe = host.on('peer', ({ state }) => {
      if (state !== 'reachable') this.#checks.onPeerLost()
    })
  }

  /** See `GroupGuard.observe`. */
  observe(group: GroupId, stored: DurableState, commitIndex: LogIndex): CommitObserver {
    const observer = this.#checks.observe(group, stored, commitIndex)
    const checkHalted = (): void => {
      if (this.halted !== undefined) throw new QuorateError('CLUSTER_MISMATCH', this.halted)
    }
    return {
      ...observer,
      beforeRefill: (leader) => observer.beforeRefill(leader).finally(checkHalted),
    }
  }

  /** See `HistoryChecks.report`. */
  report(
    peer: NodeId,
    contact: Contact,
    wanted: readonly GroupId[],
  ): { readonly history: HistoryReport; readonly onReceived: () => void } {
    const { history, onReceived } = this.#checks.report(peer, contact, wanted)
    return { history: { ...history, conflict: this.#conflict }, onReceived }
  }

  /** Checks the report of a peer of the same cluster. */
  receive(peer: NodeId, contact: Contact, report: HistoryReport): void {
    this.#checks.receive(peer, contact, report)
  }

  async close(): Promise<void> {
    if (this.#isStopped) return
    const { host, writer } = this.#context
    this.#isStopped = true
    this.#unsubscribe()
    this.#checks.stop()
    if (host.status !== 'open') return
    const saved = this.#checks.hasReadings ? this.#checks.save() : writer.idle()
    await within(host.clock, saved, LAST_STEP_MS)
  }

  /** Stores why this host must not serve before a recovery, tells the peers, and stops the store. */
  halt(cause: string): void {
    this.#onProof(withRunbook(cause))
  }

  #onProof(halted: string, conflict?: Conflict): void {
    if (this.#isStopped) return
    const { host, writer, exchange } = this.#context
    if (conflict !== undefined && this.#conflict === undefined) {
      this.#conflict = conflict
      this.#keepSpans([conflict.group])
      // It may already have halted for a rollback.
      writer.flush().catch(() => {})
    }
    if (this.halted !== undefined) return
    this.halted = halted
    writer.latest = { ...writer.latest, halted }
    // Other hosts may find a conflict in another group, or after this one has stopped.
    this.#keepSpans([...this.#checks.histories.keys()].sort().slice(0, COMMITS_MAX))
    const told = [...exchange.contacts.keys()].map((peer) => exchange.greet(peer))
    const stop = (): void => this.#context.onHalted(halted)
    within(host.clock, Promise.allSettled([writer.flush(), ...told]), LAST_STEP_MS).then(stop, stop)
  }

  #keepSpans(groups: readonly GroupId[]): void {
    const { writer } = this.#context
    const committed = new Map(writer.latest.committed)
    for (const group of groups) committed.set(group, this.#checks.histories.get(group)?.spans ?? [])
    writer.latest = { ...writer.latest, committed: [...committed] }
  }
}
