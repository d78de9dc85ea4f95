// One write with its place in a session, through all of its attempts. It is one object instead of a set of closures,
// because allocation is most of what a write costs its client.
import type { QuorateError, ShardId } from '@quorate/core'
import { rawKey } from '../key.ts'
import type { TransactionBody } from '../machine/command.ts'
import { SentTransaction } from '../machine/compose.ts'
import type { KvResult } from '../machine/result.ts'
import type { CommandRequest } from '../protocol/batch-reply.ts'
import type { Read } from './answers.ts'
import type { CallSpec } from './call-types.ts'
import type { Route, RouteTable } from './routes.ts'
import { floorOf } from './session.ts'
import type { SessionPlace, ShardSession } from './session.ts'

type Done = KvResult & { readonly ok: true }

/** What the writes of a router share. */
export interface WriteContext {
  readonly routes: RouteTable
  /** Decodes a result. `changes` is that of the routes when the write began. */
  read(shard: ShardId, bytes: Uint8Array, changes: number): Read<Done>
}

/** A transaction of one shard, as a routed call sends it. */
export class SessionWrite implements CallSpec<Done> {
  readonly write = true
  readonly anyReplica = false
  readonly route: Route
  readonly what: string
  sent: SentTransaction
  mayHaveRun = false
  /** Set if the write belongs to a restore. */
  pass: number | undefined
  readonly stays: (() => boolean) | undefined
  readonly needsKeys: boolean
  readonly #context: WriteContext
  readonly #session: ShardSession
  readonly #changes: number
  readonly #timeoutMs: number
  #place: SessionPlace | undefined
  #cancelWait: (() => void) | undefined
  #wasOldest = false

  constructor(
    context: WriteContext,
    shard: ShardId,
    session: ShardSession,
    body: TransactionBody,
    what: string,
    timeoutMs: number,
  ) {
    const { routes } = context
    const route = routes.route(shard)
    this.route = route
    this.what = what
    this.sent = new SentTransaction(body)
    this.stays = routes.ranged ? () => routesAllTo(routes, route, body) : undefined
    this.needsKeys = hasKeys(body)
    this.#context = context
    this.#session = session
    this.#changes = routes.changes
    this.#timeoutMs = timeoutMs
  }

  /** Takes a place in the session if it has none and one is free now. */
  tryAcquire(): boolean {
    this.#place ??= this.#session.tryAcquire()
    return this.#place !== undefined
  }

  /** Waits for a place in the session. */
  acquire(ready: () => void, refused: (error: QuorateError) => void): void {
    const onPlace = (place: SessionPlace): void => {
      this.#place = place
      ready()
    }
    this.#cancelWait = this.#session.acquire(onPlace, refused, this.#timeoutMs)
  }

  /** Called when the write has ended. */
  release(): void {
    this.#cancelWait?.()
    const place = this.#place
    this.#place = undefined
    if (place !== undefined) this.#session.release(place)
  }

  renew(ready: () => void, refused: (error: QuorateError) => void): void {
    const old = this.#place as SessionPlace
    this.#session.expired(old.session)
    this.#session.release(old)
    this.acquire(ready, refused)
  }

  request(timeoutMs: number): CommandRequest {
    const { session, seq } = this.#place as SessionPlace
    const step = { session: session.id, seq, floor: floorOf(session) }
    this.#wasOldest = step.floor === seq
    const { shard, epoch } = this.route
    return {
      kind: 'command',
      timeoutMs,
      pass: this.pass,
      payload: this.sent.encode({ shard, epoch, timeMs: 0 }, step),
    }
  }

  read(bytes: Uint8Array): Read<Done> {
    return this.#context.read(this.route.shard, bytes, this.#changes)
  }

  wasOldest(): boolean {
    return this.#wasOldest
  }
}

/** The later phases of a commit have none, and must reach a shard that has been replaced since the prepare. */
function hasKeys({ comparisons, success, failure, ranges }: TransactionBody): boolean {
  return success.length + comparisons.length + failure.length + (ranges?.length ?? 0) > 0
}

function routesAllTo(
  routes: RouteTable,
  route: Route,
  { comparisons, success, failure, ranges }: TransactionBody,
): boolean {
  const stays = ({ key }: { readonly key: Uint8Array }): boolean =>
    routes.locate(rawKey(key)) === route
  if (ranges?.some(({ start }) => !stays({ key: start }))) return false
  return comparisons.every(stays) && success.every(stays) && failure.every(stays)
}
