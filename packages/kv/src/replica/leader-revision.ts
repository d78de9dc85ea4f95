// Finds out whether a replica lacks commands by asking the host of its leader. Its own status may not show that: a
// replica that waits for a snapshot, or cannot store a new term, learns of no commit.
import type { NodeId, Replica } from '@quorate/core'
import type { ShardMachine } from '../machine/shard-machine.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import { decodeWatchPage } from '../protocol/watch-page.ts'

/** The leader answers after half of this time. */
const ASK_MS = 4_000
/** Any prefix will do; one that keys are unlikely to have keeps the answer small. */
const PREFIX = new Uint8Array(8).fill(255)

/** The replica that asks. */
export interface LeaderRevisionContext {
  readonly replica: Pick<Replica, 'id' | 'consensus'>
  readonly machine: Pick<ShardMachine, 'shard' | 'epoch' | 'revision'>
  /** Sends a request to another host. */
  send(to: NodeId, request: KvRequest, respond: (reply: KvReply) => void): void
}

/** How far the leader of a shard is known to be. */
export class LeaderRevision {
  readonly #context: LeaderRevisionContext
  #revision = 0
  #isAsking = false

  constructor(context: LeaderRevisionContext) {
    this.#context = context
  }

  /** Whether the leader had applied more at its last answer than this replica has now. */
  get isAhead(): boolean {
    return this.#revision > this.#context.machine.revision
  }

  /** Asks with the poll of a watch: hosts of every release answer it, and it ends no hibernation, as a barrier would. */
  ask(): void {
    if (this.#isAsking) return
    const { replica, machine } = this.#context
    const { leader } = replica.consensus()
    if (leader === undefined || leader === replica.id) return
    const { shard, epoch, revision: after } = machine
    this.#isAsking = true
    const poll = { kind: 'watch', shard, epoch, after, prefix: PREFIX, timeoutMs: ASK_MS } as const
    this.#context.send(leader, poll, (reply) => {
      this.#isAsking = false
      if (!reply.ok) {
        if (reply.error.code === 'COMPACTED') this.#revision = after + 1
        return
      }
      try {
        this.#revision = decodeWatchPage(reply.body).revision
      } catch {
        // The next poll that ends without news asks again.
      }
    })
  }
}
