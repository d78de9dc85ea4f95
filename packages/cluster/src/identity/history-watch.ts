// Compares this host's committed history and disk counter with what its peers know, and halts it on a contradiction (ADR 82).
import { QuorateError, isMember } from '@quorate/core'
import type { DurableState, GroupId, LogIndex, NodeId, Timer, Unsubscribe } from '@quorate/core'
import type { CommitObserver, Host } from '@quorate/runtime'
import { CommitHistory, conflictingSpans } from './commit-history.ts'
import type { Position, Span } from './commit-history.ts'
import { incremented, lacksReading, readingOf } from './disk-counter.ts'
import type { DiskCounter, Reading } from './disk-counter.ts'
import type { Contact, Exchange } from './exchange.ts'
import type { RecordWriter } from './record-writer.ts'
import type { Conflict, HistoryReport } from './record.ts'

/** Collects the elections of many groups into one report. */
const REPORT_DELAY_MS = 100
const SAVE_EVERY_MS = 10_000
/** A hung disk or a silent peer must not prevent a stop. */
const LAST_STEP_MS = 1_000
const REPORT_GROUPS_MAX = 64
/** Keeps the host record small. A conflict in any one group halts the host. */
const COMMITS_MAX = 32
const RUNBOOK =
  'Its data is kept: do not delete it, and follow the runbook docs/troubleshoot/history-conflict.md'

/** What a watch works with. */
export interface HistoryContext {
  readonly host: Host
  readonly writer: RecordWriter
  readonly exchange: Exchange
  /** Stops the store, once the reason is stored and the peers are told. */
  onHalted(reason: string): void
}

/** What was exchanged on one connection. */
interface Exchanged {
  /** The version of each history that the peer has received. */
  readonly sent: WeakMap<CommitHistory, number>
  /** The peer's spans of stored groups whose replicas have not started here yet. */
  readonly early: Map<GroupId, readonly Span[]>
  isReporting?: boolean
}

/** The history checks of one store on one host. */
export class HistoryWatch {
  /** Why this host must neither serve nor receive consensus messages. */
  halted: string | undefined
  readonly #context: HistoryContext
  readonly #run: string
  readonly #histories = new Map<GroupId, CommitHistory>()
  readonly #unopened: Set<GroupId>
  readonly #exchanged = new WeakMap<Contact, Exchanged>()
  readonly #readings: Map<NodeId, Reading>
  /** Least recently written first. */
  readonly #commits: Map<GroupId, Position>
  /** The groups that have committed entries since the last save. */
  readonly #advanced = new Set<GroupId>()
  readonly #unsubscribe: Unsubscribe
  #counter: DiskCounter | undefined
  /** Peers see only values that this process has made durable. */
  #durableCounter: DiskCounter | undefined
  #conflict: Conflict | undefined
  #mustCount = true
  #hasNewReadings = false
  #isSaving = false
  #isStopped = false
  #soon: Timer | undefined
  #periodic: Timer | undefined

  constructor(context: HistoryContext) {
    const { host, writer } = context
    const { history, recoveries, disk } = writer.latest
    // A repair or a recovery gives up entries on purpose.
    const isValid = host.mayLackGroups !== true && history?.recovery === recoveries?.at(-1)
    const stored = isValid ? history : undefined
    const random = host.random.fork(`run/${disk}/${host.clock.wallNow()}/${host.clock.now()}`)
    this.#context = context
    this.#run = random.uint32().toString(36)
    this.#counter = stored?.counter
    this.#readings = new Map(stored?.peers)
    this.#commits = new Map(stored?.commits)
    this.#unopened = new Set(host.stored?.())
    this.#unsubscribe = host.on('peer', ({ state }) => {
      if (state === 'reachable') return
      // From now on, a write may depend on this disk and only one other.
      this.#mustCount = true
      this.#schedule()
    })
  }

  /** See `GroupGuard.observe`. */
  observe(group: GroupId, stored: DurableState, commitIndex: LogIndex): CommitObserver {
    const history = new CommitHistory(stored, commitIndex, this.#commits.get(group))
    this.#histories.set(group, history)
    this.#unopened.delete(group)
    for (const [peer, contact] of this.#context.exchange.contacts) {
      const { early } = this.#with(contact)
      this.#compare(group, peer, early.get(group) ?? [])
      early.delete(group)
    }
    this.#schedule()
    return {
      committed: (entries) => {
        const { version } = history
        history.addEntries(entries)
        this.#advanced.add(group)
        if (history.version !== version || this.#periodic === undefined) this.#schedule()
      },
      installed: ({ index, epoch }) => history.add(index, index, epoch, 0),
      beforeRefill: (leader) => this.#confirm(group, leader),
      stopped: () => {
        if (this.#advanced.has(group)) this.#noteCommit(group)
        this.#histories.delete(group)
      },
    }
  }

  /** The report for a peer, with the groups `wanted` and those that it has not received, and a function that notes its receipt. */
  report(
    peer: NodeId,
    contact: Contact,
    wanted: readonly GroupId[],
  ): { readonly history: HistoryReport; readonly onReceived: () => void } {
    const chosen = [...new Set([...wanted, ...this.#unsent(peer, contact)])]
      .slice(0, REPORT_GROUPS_MAX)
      .flatMap((group) => {
        const history = this.#histories.get(group)
        return history === undefined ? [] : { group, history, version: history.version }
      })
    return {
      history: {
        counter: this.#durableCounter,
        reading: this.#readings.get(peer),
        groups: chosen.map(({ group, history }) => [group, history.spans]),
        conflict: this.#conflict,
      },
      onReceived: () => {
        for (const { history, version } of chosen) this.#with(contact).sent.set(history, version)
      },
    }
  }

  /** Checks the report of a peer of the same cluster. */
  receive(peer: NodeId, contact: Contact, report: HistoryReport): void {
    const { groups, conflict, counter, reading } = report
    for (const [group, spans] of groups) {
      if (this.#unopened.has(group)) this.#with(contact).early.set(group, spans)
      this.#compare(group, peer, spans)
    }
    if (conflict !== undefined) {
      for (const side of [0, 1] as const)
        this.#compare(conflict.group, conflict.hosts[side], [conflict.spans[side]])
    }
    // Only the owner of a counter judges it: reports can overtake each other.
    if (reading && this.#counter && lacksReading(this.#counter, reading))
      this.halt(`its disk was rolled back: host ${peer} has seen a later state of it`)
    const known = this.#readings.get(peer)
    if (counter !== undefined && !(known && lacksReading(counter, known))) {
      this.#readings.set(peer, readingOf(counter))
      this.#hasNewReadings ||= known?.join() !== readingOf(counter).join()
    }
    this.#schedule()
  }

  /** Saves the last commit positions, which the cores store only with later entries. */
  async close(): Promise<void> {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#unsubscribe()
    this.#soon?.cancel()
    this.#periodic?.cancel()
    if (this.#context.host.status !== 'open') return
    const saved = this.#readings.size > 0 ? this.#save() : this.#context.writer.idle()
    await this.#briefly(saved)
  }

  #with(contact: Contact): Exchanged {
    const exchanged = this.#exchanged.get(contact) ?? { sent: new WeakMap(), early: new Map() }
    this.#exchanged.set(contact, exchanged)
    return exchanged
  }

  #unsent(peer: NodeId, contact: Contact): readonly GroupId[] {
    const { sent } = this.#with(contact)
    const groups: GroupId[] = []
    for (const [group, history] of this.#histories) {
      if ((sent.get(history) ?? 0) === history.version) continue
      const membership = this.#context.host.replica(group)?.consensus().membership
      if (membership && isMember(membership, peer)) groups.push(group)
      if (groups.length === REPORT_GROUPS_MAX) break
    }
    return groups
  }

  #compare(group: GroupId, peer: NodeId, theirs: readonly Span[]): void {
    const spans = conflictingSpans(this.#histories.get(group)?.spans ?? [], theirs)
    if (spans === undefined) return
    if (this.#conflict === undefined && !this.#isStopped) {
      this.#conflict = { group, hosts: [this.#context.host.id, peer], spans }
      this.#keepSpans([group])
      // It may already have halted for a rollback.
      this.#context.writer.flush().catch(() => {})
    }
    const [own, other] = spans.map(([first, last, epoch]) => `${first}-${last} in term ${epoch}`)
    this.halt(
      `history conflict in group "${group}": it has committed entries ${own}, but host ${peer} other entries ${other}`,
    )
  }

  /** A replica that differs because it has another history may be the only copy of acknowledged writes. */
  async #confirm(group: GroupId, leader: NodeId): Promise<void> {
    const hasResponded = await this.#context.exchange.greet(leader, [group])
    if (this.halted !== undefined) throw new QuorateError('CLUSTER_MISMATCH', this.halted)
    if (hasResponded) return
    const message = `the replica of group "${group}" is kept, because its history could not be compared with host ${leader}: retry`
    throw new QuorateError('UNAVAILABLE', message)
  }

  /** Stores why this host must not serve before a recovery, tells the peers, and stops the store. */
  halt(cause: string): void {
    if (this.halted !== undefined || this.#isStopped) return
    const { writer, exchange } = this.#context
    const halted = `${cause}. ${RUNBOOK}`
    this.halted = halted
    writer.latest = { ...writer.latest, halted }
    // Other hosts may find a conflict in another group, or after this one has stopped.
    this.#keepSpans([...this.#histories.keys()].sort().slice(0, COMMITS_MAX))
    const told = [...exchange.contacts.keys()].map((peer) => exchange.greet(peer))
    const stop = (): void => this.#context.onHalted(halted)
    this.#briefly(Promise.allSettled([writer.flush(), ...told])).then(stop, stop)
  }

  #keepSpans(groups: readonly GroupId[]): void {
    const { writer } = this.#context
    const committed = new Map(writer.latest.committed)
    for (const group of groups) committed.set(group, this.#histories.get(group)?.spans ?? [])
    writer.latest = { ...writer.latest, committed: [...committed] }
  }

  async #briefly(work: Promise<unknown>): Promise<void> {
    let timer: Timer | undefined
    const late = new Promise<void>((resolve) => {
      timer = this.#context.host.clock.setTimer(LAST_STEP_MS, resolve)
    })
    await Promise.race([work, late]).finally(() => timer?.cancel())
  }

  /** No timer runs on an idle host, or on a host that never had a peer. */
  #schedule(): void {
    const { host, writer } = this.#context
    if (this.#isStopped || host.status !== 'open' || writer.latest.disks.length < 2) return
    this.#soon ??= host.clock.setTimer(REPORT_DELAY_MS, () => {
      this.#soon = undefined
      this.#update()
    })
    if (this.#advanced.size === 0) return
    this.#periodic ??= host.clock.setTimer(SAVE_EVERY_MS, () => {
      this.#periodic = undefined
      this.#mustCount = true
      this.#update()
    })
  }

  #update(): void {
    const { host, writer, exchange } = this.#context
    if (host.status !== 'open' || this.halted !== undefined || writer.latest.state === 'new') return
    const again = (): void => this.#schedule()
    if (!this.#isSaving && (this.#mustCount || this.#hasNewReadings))
      this.#countAndSave().then(again, again)
    for (const [peer, contact] of exchange.contacts) {
      const exchanged = this.#with(contact)
      if (exchanged.isReporting || !contact.isAdmitted || !contact.hello?.history) continue
      if (this.#unsent(peer, contact).length === 0) continue
      exchanged.isReporting = true
      const onEnd = (hasResponded: unknown): void => {
        exchanged.isReporting = false
        if (hasResponded === true) again()
      }
      exchange.greet(peer).then(onEnd, onEnd)
    }
  }

  async #countAndSave(): Promise<void> {
    if (this.#mustCount) this.#counter = incremented(this.#counter, this.#run)
    const counter = this.#counter
    this.#mustCount = this.#hasNewReadings = false
    this.#isSaving = true
    const isSaved = await this.#save()
    this.#isSaving = false
    if (!isSaved || counter === this.#durableCounter) return
    this.#durableCounter = counter
    this.#context.exchange.broadcast()
  }

  /** Resolves with `false` if the disk refuses; the next save includes the changes. */
  async #save(): Promise<boolean> {
    const { host, writer } = this.#context
    for (const group of this.#advanced) this.#noteCommit(group)
    try {
      await writer.saveHistory({
        recovery: writer.latest.recoveries?.at(-1),
        counter: this.#counter,
        peers: [...this.#readings],
        commits: [...this.#commits],
      })
      return true
    } catch (error) {
      host.logger.debug({ error }, 'the commit positions are not written')
      return false
    }
  }

  #noteCommit(group: GroupId): void {
    const history = this.#histories.get(group)
    this.#advanced.delete(group)
    this.#commits.delete(group)
    if (history !== undefined) this.#commits.set(group, history.end)
    const [oldest = group] = this.#commits.keys()
    if (this.#commits.size > COMMITS_MAX) this.#commits.delete(oldest)
  }
}
