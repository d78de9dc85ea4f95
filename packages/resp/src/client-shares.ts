// What one connection holds of the pools that all users of a server share (ADR 75).
import type { Socket } from 'node:net'
import type { Clock, FairPool, PoolShare } from '@quorate/core'
import { fairPool, requestBudget } from '@quorate/core/internal'
import type { RequestBudget } from '@quorate/core/internal'

/** Connections that may sign in above the limit, since their user may be entitled to a slot. */
const CANDIDATES_MAX = 64

const SHARED_BYTES_MIN = 16_384

/** The writes that wait with a large value, which many connections may have read together. The first is charged. */
const holders = new WeakMap<Uint8Array, Set<{ readonly share: PoolShare }>>()

export const TOO_MANY_CLIENTS = 'ERR max number of clients reached'

/** The pools of a server. */
export type ClientPools = Readonly<
  Record<'connections' | 'candidates' | 'backlogs' | 'responses', FairPool> &
    Record<'requests', RequestBudget>
>

export function clientPools(
  clock: Clock,
  responses: FairPool,
  connectionsMax = 10_000,
  pipelineBytesMax = 268_435_456,
): ClientPools {
  return {
    responses,
    requests: requestBudget(responses, clock),
    connections: fairPool(connectionsMax, clock),
    candidates: fairPool(CANDIDATES_MAX, clock, { stalledAfterMs: 0 }),
    backlogs: fairPool(pipelineBytesMax, clock),
  }
}

/** The shares of a connection. The eviction of any of them closes it. */
export class ClientShares {
  /** Commands that were received and not yet parsed. */
  readonly backlog: PoolShare
  readonly #socket: Socket
  readonly #slot: PoolShare
  readonly #candidate: PoolShare
  readonly #unread: PoolShare

  constructor({ connections, candidates, backlogs, responses }: ClientPools, socket: Socket) {
    const close = (): void => {
      for (const share of [this.#slot, this.#candidate, this.#unread, this.backlog]) share.close()
      socket.destroy()
    }
    this.#socket = socket
    this.#slot = connections.open(undefined, close)
    this.#candidate = candidates.open(undefined, close)
    this.#unread = responses.open(undefined, close)
    this.backlog = backlogs.open(undefined, close)
    // Only a user who has signed in may displace a connection.
    if (connections.used < connections.capacity) this.#slot.request(1)
    else this.#candidate.request(1)
    socket.once('close', close)
  }

  /** Moves the shares to a user who has signed in; `false` if the user may have no further connection. */
  assign(user: string): boolean {
    for (const share of [this.#slot, this.#unread, this.backlog]) share.assign(user)
    if (this.#slot.amount === 0 && !this.#slot.request(1)) return false
    this.#candidate.close()
    return true
  }

  /** Writes replies, and charges them to the response budget until the system has accepted them. */
  write(parts: readonly Uint8Array[]): void {
    const [socket, unread] = [this.#socket, this.#unread]
    let bytes = 0
    const releases: (() => void)[] = []
    const written = (): void => {
      unread.set(unread.amount - bytes)
      for (const release of releases) release()
    }
    socket.cork()
    parts.forEach((part, at) => socket.write(part, at === parts.length - 1 ? written : undefined))
    socket.uncork()
    if (socket.writableLength === 0) return
    // Replies to reads of one key share their value.
    for (const part of new Set(parts)) {
      if (part.length < SHARED_BYTES_MIN) bytes += part.length
      else releases.push(chargeOnce(part, unread))
    }
    unread.set(unread.amount + bytes)
  }
}

/** Returns the function that ends this hold, and passes the charge to the next holder. */
function chargeOnce(value: Uint8Array, share: PoolShare): () => void {
  const [all, own] = [holders.get(value) ?? new Set<{ readonly share: PoolShare }>(), { share }]
  holders.set(value, all.add(own))
  if (all.size === 1) share.set(share.amount + value.length)
  return () => {
    const [first, next] = all
    all.delete(own)
    if (first !== own) return
    share.set(share.amount - value.length)
    next?.share.set(next.share.amount + value.length)
  }
}
