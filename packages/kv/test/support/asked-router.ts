// A router whose requests a test answers by hand: what it sends is kept, and time stands still.
import { createRandom } from '@quorate/core'
import type { ErrorCode } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { decodeCommand } from '../../src/machine/command.ts'
import type { KvCommand } from '../../src/machine/command.ts'
import { beginResult } from '../../src/machine/result.ts'
import { createRouter } from '../../src/routing/router.ts'
import type { Router } from '../../src/routing/router.ts'
import { routeTable } from '../../src/routing/routes.ts'
import type { RouteTable } from '../../src/routing/routes.ts'
import type { KvReply, KvRequest } from '../../src/protocol/wire.ts'
import { put } from './machine.ts'

/** A request that waits for its answer. */
export interface Sent {
  readonly to: string
  readonly request: KvRequest
  reply(reply: KvReply): void
}

/** A reply that refuses. */
export const refusal = (
  code: ErrorCode,
  rest: { leader?: string; epoch?: number; retryable?: boolean } = {},
): KvReply => ({
  ok: false,
  mapVersion: 1,
  error: {
    code,
    message: code,
    leader: rest.leader,
    epoch: rest.epoch ?? 0,
    retryable: rest.retryable ?? false,
  },
})
/** A reply with a body. */
export const ok = (body: Uint8Array): KvReply => ({ ok: true, mapVersion: 1, body })
/** The reply to a command that was applied. */
export const result = (revision: number): KvReply => {
  const writer = beginResult(revision, true, 1)
  writer.uint8(0)
  return ok(writer.finish())
}

/** What a request proposes. */
export function command({ request }: Sent): KvCommand {
  if (request.kind !== 'command') throw new Error(`a ${request.kind}`)
  return decodeCommand(request.payload)
}

/** The router of one shard on the hosts a, b and c, which a leads. */
export class AskedRouter {
  readonly clock = new ManualClock()
  /** What was sent and not taken yet. */
  readonly sent: Sent[] = []
  /** The questions for the leader, which `sent` omits. */
  readonly questions: Sent[] = []
  /** How often a newer map was asked for. */
  refreshes = 0
  readonly routes: RouteTable = routeTable({
    version: 1,
    shards: [{ epoch: 1, leader: 'a', members: ['a', 'b', 'c'] }],
    addresses: new Map(),
  })
  readonly router: Router = this.routerOf(this.routes)

  routerOf(routes: RouteTable, limits: { callsMax?: number } = { callsMax: 3 }): Router {
    return createRouter({
      clock: this.clock,
      random: createRandom(1),
      routes,
      ...limits,
      shardOf: () => 0,
      refresh: () => void this.refreshes++,
      exchange: {
        send: (to, request, reply) =>
          void (request.kind === 'leads' ? this.questions : this.sent).push({
            to,
            request,
            reply,
          }),
        nearest: (hosts) => hosts[1],
      },
    })
  }

  /** Takes the oldest request. */
  next(): Sent {
    const one = this.sent.shift()
    if (one === undefined) throw new Error('nothing was sent')
    return one
  }

  /** Opens the session and returns the first attempt of a write. */
  write(timeoutMs = 10_000): { outcome: Promise<unknown>; first: Sent } {
    const body = { comparisons: [], success: [put('k', 'v')], failure: [] }
    const outcome = this.router
      .transact(0, body, { timeoutMs }, 'put')
      .catch((error: unknown) => error)
    const opening = this.sent[0]
    if (opening !== undefined && command(opening).type === 'open') this.next().reply(result(100))
    return { outcome, first: this.next() }
  }
}
