// Recovery while writes never pause. A replica that waits for a quiet moment, or chases the end of
// the log, recovers only in an idle group.
import type { GroupId, NodeId, Random } from '@quorate/core'
import { membersOf } from '@quorate/core'
import type { Clients } from './clients.ts'
import type { GroupWatch } from './group-watch.ts'
import type { Operation, RunSetup, Workload } from './options.ts'
import type { OperationRecord } from './oracle.ts'
import type { SimHost } from './sim-host.ts'
import type { Timeline } from './timeline.ts'

/** The number of the client that writes and reads here. */
const CLIENT = 901
/** The least time between two writes, in milliseconds. */
const INTERVAL_MS = 50
/** For how many round trips a snapshot stays the newest: one that is replaced sooner may never be fetched. */
const SNAPSHOT_ROUND_TRIPS = 4
/** How many writes wait for their answers at most. */
const OPEN_MAX = 16
/** How many writes have to succeed in a row. */
const IN_A_ROW = 30

/** What the load on one group works with. */
export interface LoadContext {
  readonly timeline: Timeline
  readonly setup: RunSetup
  readonly clients: Clients
  readonly workload: Workload
  readonly random: Random
  readonly hosts: readonly SimHost[]
  /** The hosts that stay down. */
  readonly dead: ReadonlySet<NodeId>
  readonly group: GroupId
  /** The number of the group in its run, which keeps the names of commands apart. */
  readonly place: number
  readonly watch: GroupWatch
  /** The leader with the largest epoch. */
  leader(): SimHost | undefined
}

/** Writes to one group, and checks that it recovers meanwhile. */
export class SteadyLoad {
  readonly #context: LoadContext
  readonly #intervalMs: number
  #writes: OperationRecord[] = []
  #succeeded = 0
  #sequence = 0
  #isOver = false

  /** A load that has not begun. */
  constructor(context: LoadContext) {
    this.#context = context
    const { lines = [], snapshotEvery } = context.setup
    const roundTripMs = Math.max(0, ...lines.map((line) => line.roundTripMs))
    this.#intervalMs = Math.max(INTERVAL_MS, (SNAPSHOT_ROUND_TRIPS * roundTripMs) / snapshotEvery)
  }

  /** Writes until the group has recovered; returns what it has not done by `untilMs`, in words. */
  async run(untilMs: number): Promise<string | undefined> {
    this.#write()
    const missing = await this.#missing(untilMs)
    this.#isOver = true
    return missing && `${missing} of ${this.#context.group} during steady writes`
  }

  async #missing(untilMs: number): Promise<string | undefined> {
    const { watch } = this.#context
    if (!(await this.#wait(untilMs, () => this.#succeeded >= IN_A_ROW))) {
      return 'writes keep failing at the leader'
    }
    if (!(await this.#wait(untilMs, () => this.#members() !== undefined))) {
      return 'no final membership is committed in the log'
    }
    const goal = watch.history.length
    const behind = (): NodeId | undefined =>
      this.#members()?.find((id) => (watch.cores().get(id)?.status().appliedIndex ?? 0) < goal)
    if (!(await this.#wait(untilMs, () => behind() === undefined))) {
      return `${behind()} did not reach entry ${goal}`
    }
    const reads = new Map<NodeId, OperationRecord>()
    let unread: readonly SimHost[] = []
    const isRead = await this.#wait(untilMs, () => {
      unread = this.#readers().filter(({ id }) => reads.get(id)?.outcome !== 'ok')
      for (const host of unread) {
        const read = reads.get(host.id)
        if (read !== undefined && this.#context.clients.isOpen(read)) continue
        const next = this.#send(host, 'query')
        if (next === undefined) return true
        reads.set(host.id, next)
      }
      return unread.length === 0
    })
    return isRead ? undefined : `${unread[0]?.id} answers no read`
  }

  /** The running members; `undefined` during a change. */
  #members(): readonly NodeId[] | undefined {
    const { watch, dead } = this.#context
    const membership = watch.history.membershipAt(watch.history.length)
    if (membership === undefined || membership.outgoing.length > 0) return undefined
    return membersOf(membership).filter((id) => !dead.has(id))
  }

  /** The running members that have a state. */
  #readers(): readonly SimHost[] {
    const { watch, hosts } = this.#context
    const witnesses = watch.history.membershipAt(watch.history.length)?.witnesses ?? []
    const members = this.#members() ?? []
    return hosts.filter(({ id }) => members.includes(id) && !witnesses.includes(id))
  }

  #write(): void {
    if (this.#isOver) return
    const { timeline, clients } = this.#context
    for (const write of this.#writes) {
      if (!clients.isOpen(write)) this.#succeeded = write.outcome === 'ok' ? this.#succeeded + 1 : 0
    }
    this.#writes = this.#writes.filter((write) => clients.isOpen(write))
    const leader = this.#context.leader()
    if (leader !== undefined && this.#writes.length < OPEN_MAX) {
      const write = this.#send(leader, 'command')
      if (write !== undefined) this.#writes.push(write)
    }
    timeline.after(this.#intervalMs, () => this.#write())
  }

  /** Begins an operation; `undefined` where the workload has none of this kind. */
  #send(host: SimHost, kind: Operation['kind']): OperationRecord | undefined {
    const { workload, random, clients, group, place } = this.#context
    const sequence = ++this.#sequence
    for (let tries = 0; tries < 1_000; tries++) {
      const operation = workload.next(random, CLIENT + place, sequence)
      if (operation.kind === kind)
        return clients.probe(host, group, operation, sequence, CLIENT + place)
    }
    return undefined
  }

  async #wait(untilMs: number, isDone: () => boolean): Promise<boolean> {
    const { timeline } = this.#context
    while (!isDone()) {
      if (timeline.nowMs >= untilMs || timeline.failure !== undefined) return false
      await timeline.run(timeline.nowMs + 100)
    }
    return true
  }
}
