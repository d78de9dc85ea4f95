// The calls of a store for one of its users, made on a host: of HTTP requests, say. They go the same way as the
// host's own, after the same check as the requests of remote clients.
import type { CallOptions, ShardId } from '@quorate/core'
import type { KvBackups } from '../backup/backup.ts'
import type { KvStatus } from '../kv.ts'
import type { KvStore } from '../kv-store.ts'
import type { KvLocks } from '../locks/api.ts'
import { LockingOperations } from '../locks/locks.ts'
import type { LockingContext } from '../locks/locks.ts'
import type { TransactionBody } from '../machine/command.ts'
import type { KvAnswer, KvQuery } from '../machine/query.ts'
import { decodeAdmin, kvAdmin } from '../placement/admin.ts'
import type { AdminContext, KvAdmin } from '../placement/admin.ts'
import type { DoneResult, Router } from '../routing/router.ts'
import type { Access, KvCaller } from './access.ts'
import { demandOfAdmin, demandOfQuery, demandOfTransaction, demandOfWatch } from './demands.ts'
import type { Demand } from './demands.ts'

/** A store with the rights of one user: what it may not do is refused with `UNAUTHORIZED`. */
export interface KvUserStore extends KvStore, KvLocks, KvBackups {
  /** Hosts, moves, leaders and users. */
  readonly admin: KvAdmin
}

/** What the calls of a user are made with: those of the host itself. */
export interface UserStoreContext {
  readonly access: Access
  readonly store: LockingContext
  readonly admin: AdminContext
}

/** The store for a user. Without users it is the store for any client. */
export function storeFor(
  { access, store, admin }: UserStoreContext,
  caller: KvCaller | undefined,
): KvUserStore {
  const check: Check = (demandOf) => {
    // Without users, nothing is worked out.
    const refusal = access.isOn ? access.check(caller, demandOf()) : undefined
    if (refusal !== undefined) throw refusal
  }
  const note = (demand: Demand, answer: Uint8Array): void => access.note(caller, demand, answer)
  const router = new CheckedRouter(store.router, check, note)
  const status = async (options: CallOptions): Promise<KvStatus> => {
    check(() => ({ operation: 'status', needs: [] }))
    return store.status(options)
  }
  const operations = new LockingOperations({ ...store, router, status })
  return Object.assign(operations, { admin: kvAdmin({ ...admin, router }) })
}

/** Throws where a user may not do something. */
type Check = (demandOf: () => Demand) => void

/** Writes to the audit log what was done. */
type Note = (demand: Demand, answer: Uint8Array) => void

/** A router that checks each request before it passes it on. */
class CheckedRouter implements Router {
  readonly #router: Router
  readonly #check: Check
  readonly #note: Note

  constructor(router: Router, check: Check, note: Note) {
    this.#router = router
    this.#check = check
    this.#note = note
  }

  get ranged(): Router['ranged'] {
    return this.#router.ranged
  }

  get routes(): Router['routes'] {
    return this.#router.routes
  }

  get clock(): Router['clock'] {
    return this.#router.clock
  }

  get closed(): AbortSignal {
    return this.#router.closed
  }

  get calls(): number {
    return this.#router.calls
  }

  shardOf(key: Uint8Array): ShardId | undefined {
    return this.#router.shardOf(key)
  }

  relearn(): Promise<void> {
    return this.#router.relearn()
  }

  async transact(
    shard: ShardId,
    body: TransactionBody,
    ...rest: [options: CallOptions, what: string]
  ): Promise<DoneResult> {
    this.#check(() => demandOfTransaction(body))
    return this.#router.transact(shard, body, ...rest)
  }

  async query<Type extends KvQuery['type']>(
    shard: ShardId,
    query: KvQuery & { readonly type: Type },
    ...rest: [options: CallOptions, what: string]
  ): Promise<KvAnswer & { readonly type: Type }> {
    this.#check(() => demandOfQuery(query))
    return this.#router.query<Type>(shard, query, ...rest)
  }

  async watch(...args: Parameters<Router['watch']>): Promise<Uint8Array> {
    const [, , prefix] = args
    this.#check(() => demandOfWatch(prefix))
    return this.#router.watch(...args)
  }

  async propose(...args: Parameters<Router['propose']>): Promise<DoneResult> {
    const [{ type }] = args
    this.#check(() => ({ operation: type, needs: [], ofHosts: true }))
    return this.#router.propose(...args)
  }

  async admin(...args: Parameters<Router['admin']>): Promise<Uint8Array> {
    const [, payload] = args
    const demand = demandOfAdmin(decodeAdmin(payload))
    this.#check(() => demand)
    const answer = await this.#router.admin(...args)
    this.#note(demand, answer)
    return answer
  }

  /** The router is the host's own, and stays open. */
  close(): void {}
}
