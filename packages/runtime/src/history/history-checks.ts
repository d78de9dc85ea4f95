// Compares this host's committed history and disk counter with what its peers know, and reports a contradiction (ADR 82).
//
// Its owner stores and sends the values, and stops the groups: a store in its host record, and `GroupHistories` for all other groups.
import { QuorateError, isMember } from '@quorate/core'
import type { DurableState, GroupId, LogIndex, NodeId, Timer } from '@quorate/core'
import type { CommitObserver } from '../api/guard.ts'
import type { Host } from '../api/host.ts'
import { CommitHistory, conflictingSpans } from './commit-history.ts'
import type { Position, Span } from './commit-history.ts'
import { incremented, lacksReading, readingOf } from './disk-counter.ts'
import type { DiskCounter, Reading } from './disk-counter.ts'

/** Collects the elections of many groups into one report. */
const REPORT_DELAY_MS = 100
const SAVE_EVERY_MS = 10_000
const REPORT_GROUPS_MAX = 64
/** Exceeds the JSON of one group's ID and spans. */
const GROUP_BYTES_MAX = 2_048
/** Keeps the host record small. */
export const COMMITS_MAX = 32
/** A hung disk or a silent peer must not prevent a stop. */
export const LAST_STEP_MS = 1_000
const RUNBOOK =
  'Its data is kept: do not delete it, and follow the runbook docs/troubleshoot/history-conflict.md'

/** What a host stores to detect rollbacks and history conflicts after a restart. */
export interface StoredHistory {
  readonly counter?: DiskCounter | undefined
  readonly peers: readonly (readonly [NodeId, Reading])[]
  /** The last committed positions of the most recently written groups. */
  readonly commits: readonly (readonly [GroupId, Position])[]
}

/** The proof that two hosts have committed different entries. */
export interface Conflict {
  readonly group: GroupId
  readonly hosts: readonly [NodeId, NodeId]
  readonly spans: readonly [Span, Span]
}

/** What a host tells one peer. */
export interface HistoryReport {
  readonly counter?: DiskCounter | undefined
  /** The latest reading of the receiver's counter. */
  readonly reading?: Reading | undefined
  readonly groups: readonly (readonly [GroupId, readonly Span[]])[]
  readonly conflict?: Conflict | undefined
}

/** What the checks need of their owner. A `Contact` stands for one connection to a peer. */
export interface HistoryOwner<Contact> {
  readonly host: Pick<Host, 'id' | 'clock' | 'limits' | 'logger' | 'status' | 'replica'>
  /** A random ID of this process. */
  readonly run: string
  readonly stored: StoredHistory | undefined
  /** Stored groups whose replicas start later. The spans of peers are kept until then. */
  readonly unopened?: readonly GroupId[] | undefined
  readonly contacts: ReadonlyMap<NodeId, Contact>
  /** Whether to count and report. A host that never had a peer needs no timer. */
  isActive(): boolean
  acceptsReports(contact: Contact): boolean
  /** Whether a peer's group of this name is the same group. By default, it is. */
  shares?(group: GroupId, peer: NodeId): boolean
  /** Exchanges reports that include `groups`. Resolves with whether the peer has responded. */
  greet(peer: NodeId, groups?: readonly GroupId[]): Promise<boolean>
  /** Exchanges reports with all peers. */
  broadcast(): void
  save(history: StoredHistory): Promise<void>
  /** Called for each proof, with cause and remedy. Without `conflict`, the disk was rolled back. */
  onProof(reason: string, conflict?: Conflict): void
}

/** What was exchanged on one connection. */
interface Exchanged {
  /** The version of each history that the peer has received. */
  readonly sent: WeakMap<CommitHistory, number>
  /** The peer's spans of stored groups whose replicas have not started here yet. */
  readonly early: Map<GroupId, readonly Span[]>
  isReporting?: boolean
}

/** Adds the remedy to the cause of a stop. */
export function withRunbook(cause: string): string {
  return `${cause}. ${RUNBOOK}`
}

/** The number of groups whose spans fit into one report. */
export function reportGroupsMax({ limits }: Pick<Host, 'limits'>): number {
  return Math.min(REPORT_GROUPS_MAX, Math.floor(limits.frameBytesMax / GROUP_BYTES_MAX))
}

/** The history checks of some groups on one host. */
export class HistoryChecks<Contact extends object> {
  /** Of the running replicas. */
  readonly histories: Map<GroupId, CommitHistory> = new Map()
  readonly #owner: HistoryOwner<Contact>
  readonly #unopened: Set<GroupId>
  readonly #exchanged = new WeakMap<Contact, Exchanged>()
  readonly #readings: Map<NodeId, Reading>
  /** Least recently written first. */
  readonly #commits: Map<GroupId, Position>
  /** The groups that have committed entries since the last save. */
  readonly #advanced = new Set<GroupId>()
  #counter: DiskCounter | undefined
  /** Peers see only values that this process has made durable. */
  #durableCounter: DiskCounter | undefined
  #mustCount = true
  #hasNewReadings = false
  #isSaving = false
  #isStopped = false
  #soon: Timer | undefined
  #periodic: Timer | undefined

  constructor(owner: HistoryOwner<Contact>) {
    this.#owner = owner
    this.#counter = owner.stored?.counter
    this.#readings = new Map(owner.stored?.peers)
    this.#commits = new Map(owner.stored?.commits)
    this.#unopened = new Set(owner.unopened)
  }

  /** Whether it knows the counter of any peer. */
  get hasReadings(): boolean {
    return this.#readings.size > 0
  }

  /** From now on, a write may depend on this disk and only one other. */
  onPeerLost(): void {
    this.#mustCount = true
    this.schedule()
  }

  /** See `GroupGuard.observe`. */
  observe(group: GroupId, stored: DurableState, commitIndex: LogIndex): CommitObserver {
    const history = new CommitHistory(stored, commitIndex, this.#commits.get(group))
    this.histories.set(group, history)
    this.#unopened.delete(group)
    for (const [peer, contact] of this.#owner.contacts) {
      const { early } = this.#with(contact)
      this.#compare(group, peer, early.get(group) ?? [])
      early.delete(group)
    }
    this.schedule()
    return {
      committed: (entries) => {
        const { version } = history
        history.addEntries(entries)
        this.#advanced.add(group)
        if (history.version !== version || this.#periodic === undefined) this.schedule()
      },
      installed: ({ index, epoch }) => history.add(index, index, epoch, 0),
      // A replica that differs because it has another history may be the only copy of acknowledged writes.
      beforeRefill: async (leader) => {
        if (await this.#owner.greet(leader, [group])) return
        const message = `the replica of group "${group}" is kept, because its history could not be compared with host ${leader}: retry`
        throw new QuorateError('UNAVAILABLE', message)
      },
      stopped: () => {
        if (this.histories.get(group) !== history) return
        if (this.#advanced.has(group)) this.#noteCommit(group)
        this.histories.delete(group)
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
      .slice(0, reportGroupsMax(this.#owner.host))
      .flatMap((group) => {
        const history = this.#sharedWith(peer, group)
        return history === undefined ? [] : { group, history, version: history.version }
      })
    return {
      history: {
        counter: this.#durableCounter,
        reading: this.#readings.get(peer),
        groups: chosen.map(({ group, history }) => [group, history.spans]),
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
    if (reading && this.#counter && lacksReading(this.#counter, reading)) {
      const cause = `its disk was rolled back: host ${peer} has seen a later state of it`
      this.#owner.onProof(withRunbook(cause))
    }
    const known = this.#readings.get(peer)
    if (counter !== undefined && !(known && lacksReading(counter, known))) {
      this.#readings.set(peer, readingOf(counter))
      this.#hasNewReadings ||= known?.join() !== readingOf(counter).join()
    }
    this.schedule()
  }

  /** Forgets the commit position of a dropped group. Returns whether there was one. */
  forget(group: GroupId): boolean {
    return this.#commits.delete(group)
  }

  /** Begins a new counter, which no earlier reading contradicts. */
  restartCounter(): void {
    // A counter that this process has begun was not rolled back.
    if (this.#counter?.id === this.#owner.run) return
    this.#counter = this.#durableCounter = undefined
    this.#mustCount = true
  }

  /** Ends the timers. */
  stop(): void {
    this.#isStopped = true
    this.#soon?.cancel()
    this.#periodic?.cancel()
  }

  /**
   * Also saves the last commit positions, which the cores store only with later entries. Resolves with `false` if the
   * disk refuses; the next save includes the changes.
   */
  async save(): Promise<boolean> {
    for (const group of this.#advanced) this.#noteCommit(group)
    try {
      await this.#owner.save({
        counter: this.#counter,
        peers: [...this.#readings],
        commits: [...this.#commits],
      })
      return true
    } catch (error) {
      this.#owner.host.logger.debug({ error }, 'the commit positions are not written')
      return false
    }
  }

  /** Saves and reports what has changed, soon. No timer runs on an idle host. */
  schedule(): void {
    const { clock } = this.#owner.host
    if (!this.#isRunning) return
    this.#soon ??= clock.setTimer(REPORT_DELAY_MS, () => {
      this.#soon = undefined
      this.#update()
    })
    if (this.#advanced.size === 0) return
    this.#periodic ??= clock.setTimer(SAVE_EVERY_MS, () => {
      this.#periodic = undefined
      this.#mustCount = true
      this.#update()
    })
  }

  get #isRunning(): boolean {
    return !this.#isStopped && this.#owner.host.status === 'open' && this.#owner.isActive()
  }

  #with(contact: Contact): Exchanged {
    const exchanged = this.#exchanged.get(contact) ?? { sent: new WeakMap(), early: new Map() }
    this.#exchanged.set(contact, exchanged)
    return exchanged
  }

  #sharedWith(peer: NodeId, group: GroupId): CommitHistory | undefined {
    return this.#owner.shares?.(group, peer) === false ? undefined : this.histories.get(group)
  }

  #unsent(peer: NodeId, contact: Contact): readonly GroupId[] {
    const { sent } = this.#with(contact)
    const groups: GroupId[] = []
    for (const [group, history] of this.histories) {
      if ((sent.get(history) ?? 0) === history.version) continue
      const membership = this.#owner.host.replica(group)?.consensus().membership
      if (membership && isMember(membership, peer) && this.#sharedWith(peer, group))
        groups.push(group)
      if (groups.length === REPORT_GROUPS_MAX) break
    }
    return groups
  }

  #compare(group: GroupId, peer: NodeId, theirs: readonly Span[]): void {
    const spans = conflictingSpans(this.#sharedWith(peer, group)?.spans ?? [], theirs)
    if (spans === undefined) return
    const [own, other] = spans.map(([first, last, epoch]) => `${first}-${last} in term ${epoch}`)
    const cause = `history conflict in group "${group}": it has committed entries ${own}, but host ${peer} other entries ${other}`
    this.#owner.onProof(withRunbook(cause), { group, hosts: [this.#owner.host.id, peer], spans })
  }

  #update(): void {
    if (!this.#isRunning) return
    const again = (): void => this.schedule()
    if (!this.#isSaving && (this.#mustCount || this.#hasNewReadings))
      this.#countAndSave().then(again, again)
    for (const [peer, contact] of this.#owner.contacts) {
      const exchanged = this.#with(contact)
      if (exchanged.isReporting || !this.#owner.acceptsReports(contact)) continue
      if (this.#unsent(peer, contact).length === 0) continue
      exchanged.isReporting = true
      const onEnd = (hasResponded: unknown): void => {
        exchanged.isReporting = false
        if (hasResponded === true) again()
      }
      this.#owner.greet(peer).then(onEnd, onEnd)
    }
  }

  async #countAndSave(): Promise<void> {
    if (this.#mustCount) this.#counter = incremented(this.#counter, this.#owner.run)
    const counter = this.#counter
    this.#mustCount = this.#hasNewReadings = false
    this.#isSaving = true
    const isSaved = await this.save()
    this.#isSaving = false
    if (!isSaved || counter === this.#durableCounter) return
    this.#durableCounter = counter
    this.#owner.broadcast()
  }

  #noteCommit(group: GroupId): void {
    const history = this.histories.get(group)
    this.#advanced.delete(group)
    this.#commits.delete(group)
    if (history !== undefined) this.#commits.set(group, history.end)
    const [oldest = group] = this.#commits.keys()
    if (this.#commits.size > COMMITS_MAX) this.#commits.delete(oldest)
  }
}
