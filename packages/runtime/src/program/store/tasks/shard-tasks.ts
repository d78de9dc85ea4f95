// Decides which due tasks of one shard this host starts.
//
// Normally, the shard's leader starts all tasks. During a deployment, however, the leader may lack
// a task's function, or its code may have an older version than the shard's state. A replica that
// sees overdue tasks therefore surveys the members of the shard's group: it asks each member for
// its version and its task functions. If the leader cannot run a task, the survey picks one capable
// member to start the task instead.
//
// If two hosts both try to start a task, only one of them gets the task's lease and runs it.
import type { Replica, ShardId } from '@quorate/core'
import { BackgroundJob } from '../../replica/background.ts'
import type { ProgramReplica } from '../../replica/program-replica.ts'
import type { Lane, TaskIndex } from './task-index.ts'
import type { Host } from '../../../api/host.ts'

const LANES: readonly Lane[] = ['suspect', 'normal']
const OVERDUE_MS = 1_000
const SURVEY_EVERY_MS = 1_000
/** The pause after a request to start a task was refused or got no response. */
const PAUSE_MS = 250

/** The dependencies that all shards of a store share on one host. */
export interface ShardTasksContext {
  readonly host: Host
  /** The cluster's time; `undefined` while it is unknown. */
  timeMs(): number | undefined
  /** The names of the tasks that this host has functions for. */
  readonly names: readonly string[]
  /**
   * Returns how many more tasks with this name may start within the host's concurrency limits. A
   * lane is a queue of tasks: `suspect` for tasks that may have crashed a host, and `normal` for
   * all others.
   */
  freeSlots(name: string, lane: Lane): number
  /** Called when more tasks may be ready to start. */
  wake(): void
  /** Called when neither this host nor any member that responded to a survey can run a task. */
  onMissing(name: string): void
}

/** A replica on this host. */
export interface LocalShard {
  readonly shard: ShardId
  readonly replica: Replica
  readonly program: ProgramReplica
}

export class ShardTasks {
  readonly survey: BackgroundJob
  readonly #context: ShardTasksContext
  readonly #local: LocalShard
  /**
   * The names of the tasks that this host starts in place of the leader, and until when it does so.
   */
  #standIn: { readonly names: readonly string[]; readonly untilMs: number } | undefined
  #pausedUntilMs = 0
  #turn = 0

  constructor(context: ShardTasksContext, local: LocalShard) {
    this.#context = context
    this.#local = local
    this.survey = new BackgroundJob(context.host.clock, {
      dueInMs: () => {
        const foreign = this.index.names().filter((name) => !this.#startsAsLeader(name))
        return this.#firstDueInMs(foreign, () => 1) + OVERDUE_MS
      },
      run: async () => {
        await this.#survey().catch(() => (this.#standIn = undefined))
        return SURVEY_EVERY_MS
      },
    })
  }

  get index(): TaskIndex {
    return this.#local.program.machine.tasks
  }

  /** The time until this host can start a task, or `Infinity` if it has none to start. */
  dueInMs(): number {
    const pauseMs = this.#pausedUntilMs - this.#context.host.clock.now()
    return Math.max(pauseMs, this.#firstDueInMs(this.#ownNames(), this.#context.freeSlots))
  }

  /**
   * Yields the idempotency keys of the due tasks that fit within the concurrency limits. The caller
   * must count each task toward those limits before it requests the next key.
   */
  *due(): Generator<string> {
    const { timeMs, freeSlots } = this.#context
    const [{ index }, nowMs] = [this, timeMs()]
    if (nowMs === undefined || this.dueInMs() > 0) return
    const names = this.#ownNames()
    // Rotate the names, so that tasks with different names take turns if they share a concurrency
    // limit.
    names.push(...names.splice(0, this.#turn++ % names.length))
    // Suspects are tasks that may have crashed a host. They start one at a time (see
    // `suspects.ts`), in the order in which they became due. A suspect that was running during the
    // latest crash becomes due only when its lease expires. The waiting suspects therefore start
    // before that suspect can crash a host again.
    const byAge = [...names].sort(
      (a, b) => index.nextAt(a, 'suspect') - index.nextAt(b, 'suspect') || 0,
    )
    for (const name of byAge) yield* index.due(name, nowMs, freeSlots(name, 'suspect'), 'suspect')
    for (const name of names) yield* index.due(name, nowMs, freeSlots(name, 'normal'))
  }

  pause(): void {
    this.#pausedUntilMs = this.#context.host.clock.now() + PAUSE_MS
  }

  #ownNames(): string[] {
    const { names = [], untilMs = 0 } = this.#standIn ?? {}
    const standsIn = this.#context.host.clock.now() < untilMs
    return this.index
      .names()
      .filter((name) => this.#startsAsLeader(name) || (standsIn && names.includes(name)))
  }

  #startsAsLeader(name: string): boolean {
    const { machine, isLeader } = this.#local.program
    return (
      isLeader && machine.program.version >= machine.version && this.#context.names.includes(name)
    )
  }

  #firstDueInMs(names: readonly string[], freeSlots: ShardTasksContext['freeSlots']): number {
    if (names.length === 0 || this.#local.replica.status !== 'open') return Infinity
    const nowMs = this.#context.timeMs()
    if (nowMs === undefined || this.#local.program.machine.applying !== undefined) return PAUSE_MS
    let at = Infinity
    for (const name of names)
      for (const lane of LANES)
        if (freeSlots(name, lane) > 0) at = Math.min(at, this.index.nextAt(name, lane))
    return at - nowMs
  }

  async #survey(): Promise<void> {
    const { host, wake, onMissing } = this.#context
    const { replica, program } = this.#local
    // The read barrier brings this replica up to date. It also wakes the group if the group was
    // hibernating while idle, so that the group notices if it has lost its leader.
    await replica.readBarrier('quorum', { timeoutMs: SURVEY_EVERY_MS })
    const reports = await program.survey()
    const members = [replica.consensus().leader ?? '', ...reports.keys()]
    const names = this.index.names().filter((name) => {
      const capable = members.find((id) => {
        const { version = 0, tasks = [] } = reports.get(id) ?? {}
        return version >= program.machine.version && tasks.includes(name)
      })
      if (capable === undefined && !this.#context.names.includes(name)) onMissing(name)
      return capable === host.id
    })
    this.#standIn = { names, untilMs: host.clock.now() + 3 * SURVEY_EVERY_MS }
    wake()
  }
}
