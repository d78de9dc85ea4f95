// Asks the other replicas of a shard who leads it, while its presumed leader is silent. A host responds at once with all
// shards that it leads.
import type { Attempts } from '@quorate/cluster/internal'
import { decodeUtf8 } from '@quorate/core'
import type { Clock, NodeId, ShardId } from '@quorate/core'
import type { KvReply } from '../protocol/wire.ts'
import type { Exchange } from './call-types.ts'
import type { RouteTable } from './routes.ts'

const TIMEOUT_MS = 2_000
const PAUSE_MS = 100
/** The pause without a response. The first request may go through the silent host, while the other host is dialled. */
const RETRY_MS = 400
/** Long responses are requested less often, so that they take at most 4 Mbit/s. */
const BYTES_PER_MS = 500

/** The requests to one host. They share their attempts, so a connection carries only one of them at a time. */
interface Questions extends Attempts {
  afterMs: number
  /** The hosts whose successors are wanted. */
  readonly silent: Set<NodeId>
}

export class LeaderSearch {
  readonly #clock: Clock
  readonly #exchange: Exchange
  readonly #routes: RouteTable
  readonly #questions = new Map<NodeId, Questions>()

  constructor(context: { clock: Clock; exchange: Exchange; routes: RouteTable }) {
    this.#clock = context.clock
    this.#exchange = context.exchange
    this.#routes = context.routes
  }

  /** Updates the routes of shards that one of `members` has taken over from `silent`. */
  ask(silent: NodeId, members: readonly NodeId[]): void {
    const now = this.#clock.now()
    for (const host of members) {
      if (host === silent) continue
      const questions = this.#questionsTo(host)
      questions.silent.add(silent)
      if (now >= questions.afterMs) this.#send(host, questions)
    }
  }

  #send(host: NodeId, questions: Questions): void {
    questions.afterMs = this.#clock.now() + RETRY_MS
    const onReply = (reply: KvReply): void => {
      if (reply.ok) this.#learn(host, reply.body, questions)
    }
    this.#exchange.send(host, { kind: 'leads', timeoutMs: TIMEOUT_MS }, onReply, questions)
  }

  #questionsTo(host: NodeId): Questions {
    let questions = this.#questions.get(host)
    if (questions === undefined) {
      questions = {
        untilMs: 0,
        unanswered: [],
        afterMs: -Infinity,
        silent: new Set(),
      }
      this.#questions.set(host, questions)
    }
    return questions
  }

  #learn(host: NodeId, body: Uint8Array, questions: Questions): void {
    for (const shard of ledShards(body)) {
      const route = this.#routes.all[shard]
      if (route === undefined) continue
      if (route.leader === undefined || questions.silent.has(route.leader)) route.leader = host
    }
    questions.silent.clear()
    questions.afterMs = this.#clock.now() + Math.max(PAUSE_MS, body.length / BYTES_PER_MS)
  }
}

/** Reads the response to `leads`. A malformed response names no shard. */
function ledShards(body: Uint8Array): readonly ShardId[] {
  try {
    const response: unknown = JSON.parse(decodeUtf8(body))
    return Array.isArray(response) ? response.filter((shard) => typeof shard === 'number') : []
  } catch {
    return []
  }
}
