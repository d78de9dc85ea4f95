// Stops the groups that no store guards when a peer proves a rollback or a history conflict, and keeps them stopped (ADR 82).
import { QuorateError, isMember, membersOf } from '@quorate/core'
import type {
  ConsensusStatus,
  DurableState,
  GroupId,
  HostStorage,
  Membership,
  NodeId,
  Random,
} from '@quorate/core'
import type { CommitObserver } from '../api/guard.ts'
import type { Contact, Handshakes } from './handshakes.ts'
import { isHostRecord } from './record-storage.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import { Exclusive } from '../time/exclusive.ts'
import { ignore, within } from '../time/waiting.ts'
import type { Span } from '../history/commit-history.ts'
import { HistoryChecks, LAST_STEP_MS } from '../history/history-checks.ts'
import type { Conflict, HistoryOwner, HistoryReport } from '../history/history-checks.ts'
import { readHistory, writeHistory } from './history-record.ts'
import type { HistoryRecord } from './history-record.ts'

interface Context {
  readonly host: HistoryOwner<Contact>['host']
  readonly storage: HostStorage
  /** Different at each start of the host. */
  readonly random: Random
  readonly replicas: ReadonlyMap<GroupId, HostedReplica>
  readonly handshakes: Handshakes
  /** Whether a peer's messages reach a group. */
  admits(group: GroupId, peer: NodeId): boolean
}

export class GroupHistories {
  readonly #context: Context
  readonly #halted = new Map<GroupId, string>()
  readonly #writes = new Exclusive()
  #checks: HistoryChecks<Contact> | undefined
  /** Set while the peers are told. A later report could stop the group after its recovery. */
  #conflict: Conflict | undefined
  /** Whether a checked group has had another member. Until then, the host needs no record. */
  #isActive = false

  constructor(context: Context) {
    this.#context = context
  }

  /** Peers can still prove a conflict, so an unreadable record does not prevent a start. */
  async load(): Promise<void> {
    const { host, storage, random, handshakes } = this.#context
    const record = await readHistory(storage).catch((error: unknown) => {
      host.logger.warn({ error }, 'the disk counter could not be read')
      return undefined
    })
    // A repair gives up writes on purpose, and so does a storage that is not durable.
    const isValid = storage.mayLackGroups !== true && storage.supports.durable
    const checks = new HistoryChecks<Contact>({
      host,
      run: random.fork(`${storage.identity?.()?.store}`).uint32().toString(36),
      stored: isValid ? record : undefined,
      contacts: handshakes.contacts,
      isActive: () => this.#isActive,
      acceptsReports: ({ isLegacy }) => isLegacy !== true,
      shares: (group, peer) => this.#shares(group, peer),
      greet: (peer, groups) => handshakes.greet(peer, groups),
      broadcast: () => handshakes.broadcast(),
      save: (history) => this.#write({ ...history, halted: [...this.#halted] }),
      onProof: (reason, conflict) => this.#halt(reason, conflict),
    })
    this.#checks = checks
    if (record === undefined) return
    this.#isActive = true
    for (const [group, reason] of record.halted) this.#halted.set(group, reason)
    const stored = new Set(storage.groups().map(({ id }) => id))
    const named = [...record.halted, ...record.commits].map(([group]) => group)
    await this.forget(named.filter((group) => !stored.has(group)))
  }

  /** @throws QuorateError `CLUSTER_MISMATCH` if the group has stopped before */
  observe(group: GroupId, stored: DurableState, status: ConsensusStatus): CommitObserver {
    const reason = this.#halted.get(group)
    if (reason !== undefined && this.#hasOthers(status.membership))
      throw this.#errorOf(group, reason)
    this.#halted.delete(group)
    this.#isActive ||= this.#hasOthers(status.membership)
    return (this.#checks as HistoryChecks<Contact>).observe(group, stored, status.commitIndex)
  }

  /** What a running replica has committed; empty if it is not checked. */
  spansOf(group: GroupId): readonly Span[] {
    return this.#checks?.histories.get(group)?.spans ?? []
  }

  onMembers(replica: HostedReplica): void {
    if (this.#isActive || this.#checks?.histories.has(replica.group) !== true) return
    this.#isActive = this.#hasOthers(replica.consensus().membership)
    this.#checks.schedule()
  }

  onPeer(peer: NodeId, state: 'reachable' | 'unreachable'): void {
    if (state === 'unreachable') return this.#checks?.onPeerLost()
    if (this.#isActive) this.#context.handshakes.greet(peer).catch(ignore)
    this.#checks?.schedule()
  }

  /** See {@link HistoryChecks.report}. */
  report(
    peer: NodeId,
    contact: Contact,
    wanted: readonly GroupId[],
  ): { readonly history: HistoryReport; readonly onReceived: () => void } {
    const report = (this.#checks as HistoryChecks<Contact>).report(peer, contact, wanted)
    const conflict = this.#conflict
    const isTold = conflict !== undefined && this.#shares(conflict.group, peer)
    return isTold ? { ...report, history: { ...report.history, conflict } } : report
  }

  receive(peer: NodeId, contact: Contact, report: HistoryReport): void {
    this.#checks?.receive(peer, contact, report)
  }

  /** The host has dropped these replicas, and a later group of the same name may be another. */
  async forget(groups: readonly GroupId[]): Promise<void> {
    let isChanged = false
    for (const group of groups) {
      const wasHalted = this.#halted.delete(group)
      // The other groups of a rolled-back disk stay stopped.
      if (wasHalted) this.#checks?.restartCounter()
      if (this.#checks?.forget(group) === true || wasHalted) isChanged = true
    }
    if (isChanged && this.#isActive) await this.#checks?.save()
  }

  /** Must be called after the replicas have stopped. */
  async close(): Promise<void> {
    const checks = this.#checks
    checks?.stop()
    if (checks === undefined || !this.#isActive) return
    const saved = checks.hasReadings ? checks.save() : this.#writes.run(async () => {})
    await within(this.#context.host.clock, saved, LAST_STEP_MS)
  }

  #write(record: HistoryRecord): Promise<void> {
    return this.#writes.run(() => writeHistory(this.#context.storage, record))
  }

  /** Each side must list the other. Otherwise the groups may only have the same name, as after a recovery. */
  #shares(group: GroupId, peer: NodeId): boolean {
    const membership = this.#context.replicas.get(group)?.consensus().membership
    if (membership === undefined || !isMember(membership, peer)) return false
    return this.#context.admits(group, peer)
  }

  /** A group without other members has only one history. */
  #hasOthers(membership: Membership): boolean {
    return membersOf(membership).some((member) => member !== this.#context.host.id)
  }

  /** A conflict stops its group. A rollback stops every group of the disk, including those that open later. */
  #halt(reason: string, conflict: Conflict | undefined): void {
    const { storage, replicas, handshakes } = this.#context
    const groups = conflict
      ? [conflict.group]
      : storage.groups().flatMap((group) => (isHostRecord(group) ? [] : group.id))
    const added = groups.filter((group) => !this.#halted.has(group))
    if (added.length === 0) return
    if (conflict !== undefined) {
      this.#conflict = conflict
      handshakes.broadcast()
      this.#conflict = undefined
    }
    for (const group of added) {
      const replica = replicas.get(group)
      const isChecked = this.#checks?.histories.has(group) === true
      if (replica && !(isChecked && this.#hasOthers(replica.consensus().membership))) continue
      this.#halted.set(group, reason)
      replica?.fail(this.#errorOf(group, reason))
    }
    this.#checks?.save().catch(ignore)
  }

  #errorOf(group: GroupId, reason: string): QuorateError {
    const message = `host ${this.#context.host.id} cannot run group "${group}": ${reason}`
    return new QuorateError('CLUSTER_MISMATCH', message)
  }
}
