// What a group of cores must do once its faults have ended: commit a write, bring every member up to date, and answer
// reads at each of them.
import type { CallId, NodeId } from '@quorate/core'
import { encodeUtf8, membersOf } from '@quorate/core'
import type { Calls } from './calls.ts'
import type { KeptJudge } from './kept-judge.ts'
import type { ReplicaModel } from './replica-model.ts'
import { InvariantViolation } from './violation.ts'

const STEP_MS = 50

/** After this long a write that is still open is repeated. */
const RETRY_MS = 1_000

/** What a recovery needs of a cluster of cores. */
export interface RecoveringGroup<M> {
  readonly now: number
  readonly calls: Calls
  leader(): NodeId | undefined
  replica(id: NodeId): ReplicaModel<M>
  advance(ms: number): void
  stabilize(): number
  propose(id: NodeId, command: Uint8Array): CallId
  read(id: NodeId): CallId
}

/** One wait for the recovery of a group. */
export class Recovery<M> {
  readonly #group: RecoveringGroup<M>
  readonly #kept: KeptJudge<M> | undefined
  readonly #reads = new Map<NodeId, CallId>()
  #write: CallId | undefined
  #retryAt = 0

  /** For a group whose running replicas are connected. */
  constructor(group: RecoveringGroup<M>, kept: KeptJudge<M> | undefined) {
    this.#group = group
    this.#kept = kept
  }

  /** Lets time pass until the group has recovered. */
  run(withinMs: number): void {
    const group = this.#group
    let lack: string | undefined
    for (let passed = 0; passed === 0 || passed < withinMs; passed += STEP_MS) {
      group.advance(STEP_MS)
      group.stabilize()
      lack = this.#lackOfWrite() ?? this.#lackOfMembers()
      if (lack === undefined) return
    }
    throw new InvariantViolation('recovery', `${withinMs} ms after the last fault, ${lack}`)
  }

  #lackOfWrite(): string | undefined {
    const group = this.#group
    if (this.#write !== undefined && group.calls.get(this.#write).state === 'done') return undefined
    const leader = group.leader()
    if (leader !== undefined && group.now >= this.#retryAt) {
      this.#retryAt = group.now + RETRY_MS
      this.#write = group.propose(leader, encodeUtf8(`${group.now}`))
    }
    return leader === undefined ? 'there is no leader' : `${leader} commits no write`
  }

  #lackOfMembers(): string | undefined {
    const group = this.#group
    const leader = group.leader()
    if (leader === undefined) return 'there is no leader'
    const { membership, commitIndex, lastIndex } = group.replica(leader).running.status()
    if (commitIndex < lastIndex) return `${leader} does not commit entry ${lastIndex}`
    for (const id of membersOf(membership)) {
      const replica = group.replica(id)
      if (!replica.up) continue
      if (replica.appliedIndex < lastIndex) {
        return `${id} has applied ${replica.appliedIndex} of ${lastIndex} entries`
      }
      const stored = replica.running.status().lastIndex
      if (stored < lastIndex) return `the log of ${id} has ${stored} of ${lastIndex} entries`
      if (this.#kept?.hasWaitingRead(id) === true) return `a read at ${id} waits for its state`
      if (membership.witnesses.includes(id)) continue
      if (this.#kept?.hasCommands(replica) === false) return `the state of ${id} lacks commands`
      if (!this.#hasRead(id)) return `${id} answers no read`
    }
    const open = group.calls.openReads()[0]
    return open === undefined ? undefined : `read ${open.id} at ${open.at} has no answer`
  }

  #hasRead(id: NodeId): boolean {
    const group = this.#group
    const call = this.#reads.get(id)
    const record = call === undefined ? undefined : group.calls.get(call)
    if (record?.state === 'done') return group.replica(id).appliedIndex >= (record.index ?? 0)
    if (record?.state === 'open') return false
    this.#reads.set(id, group.read(id))
    group.stabilize()
    return group.calls.get(this.#reads.get(id) as CallId).state === 'done' && this.#hasRead(id)
  }
}
