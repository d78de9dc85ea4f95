// Keeps hosts that do not check their clients from being a way around rights: once a store has users, a host is
// answered only after it has said that it checks them.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { NodeId, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { decodeAdmin, encodeAdmin } from '../protocol/admin.ts'
import type { AdminRequest } from '../protocol/admin.ts'
import type { KvReply, KvRequest } from '../protocol/wire.ts'
import type { Access } from './access.ts'
import { ADMINISTRATION } from './demands.ts'
import type { UsersSeen } from '../users/requests.ts'

const ASK_TIMEOUT_MS = 2_000

/** By these requests a host learns that it has to check its clients. */
const OPEN: ReadonlySet<AdminRequest['op']> = new Set([
  'features',
  'where',
  'placement',
  'user-records',
  'users-seen',
])

const ON_KEYS: ReadonlySet<KvRequest['kind']> = new Set(['command', 'query', 'watch', 'stream'])

/** What hosts are asked with. */
export interface HostGuardContext {
  readonly access: Access
  readonly host: Pick<Host, 'on'>
  /** Sends a request to a host. */
  ask(to: NodeId, request: KvRequest): Promise<KvReply>
}

/** The hosts that are known to check their clients. */
export class HostGuard {
  readonly #context: HostGuardContext
  readonly #known = new Set<NodeId>()
  readonly #asking = new Map<NodeId, Promise<QuorateError | undefined>>()
  /** Hosts that are being asked, and have sent what may be the request of an unchecked client. */
  readonly #doubted = new Set<NodeId>()
  /** Hosts that are being asked, and whose answers still count: what makes a host unknown also voids its answer. */
  readonly #awaited = new Set<NodeId>()
  readonly #cleanup: readonly Unsubscribe[]

  constructor(context: HostGuardContext) {
    this.#context = context
    this.#cleanup = [
      // It can come back with an empty disk, also on a connection that replaces its last one.
      context.host.on('peer', ({ peer }) => {
        this.#known.delete(peer)
        this.#awaited.delete(peer)
      }),
      context.access.onChange(() => {
        if (context.access.isOn) return
        this.#known.clear()
        this.#awaited.clear()
      }),
    ]
  }

  /** Whether a request of a host is answered at once. If not, the caller has to await {@link refusal}. */
  isOpen(from: NodeId, request: KvRequest): boolean {
    if (!this.#context.access.isOn || this.#known.has(from)) return true
    const op = request.kind === 'admin' ? decodeAdmin(request.payload).op : undefined
    if (op !== undefined && OPEN.has(op)) return true
    const needsRights =
      op === undefined ? ON_KEYS.has(request.kind) : ADMINISTRATION[op] !== 'hosts'
    if (needsRights) this.#doubted.add(from)
    return false
  }

  /** Why a host gets no answer; `undefined`: it does. */
  refusal(from: NodeId): Promise<QuorateError | undefined> {
    const before = this.#asking.get(from)
    if (before !== undefined) return before
    const asking = this.#ask(from).finally(() => this.#asking.delete(from))
    this.#asking.set(from, asking)
    return asking
  }

  /** Asks no more. */
  close(): void {
    for (const cleanup of this.#cleanup) cleanup()
  }

  async #ask(from: NodeId): Promise<QuorateError | undefined> {
    let { version } = this.#context.access
    this.#awaited.add(from)
    let reply = await this.#askSeen(from, version)
    if (!reply.ok && version > 0) {
      // Without a majority of the map it cannot get the users. It is enough that it checks its clients: it refuses
      // them while no majority confirms their rights.
      version = 0
      reply = await this.#askSeen(from, version)
    }
    const isCurrent = this.#awaited.delete(from)
    const isDoubted = this.#doubted.delete(from)
    if (!reply.ok) {
      const message = `host ${from} has not confirmed yet that it checks the rights of users`
      return new QuorateError('UNAVAILABLE', message, { details: { reason: 'unchecked-host' } })
    }
    if (!isCurrent) return new QuorateError('UNAVAILABLE', `host ${from} has to be asked again`)
    const { wasOn } = JSON.parse(decodeUtf8(reply.body)) as UsersSeen
    // Asked for no version, it has only promised to check them.
    if (wasOn || version > 0) this.#known.add(from)
    if (wasOn && !isDoubted) return undefined
    // It may have learnt of the users after it sent the request. A repetition is checked there first.
    return new QuorateError('UNAVAILABLE', `host ${from} has only now begun to check its clients`)
  }

  #askSeen(host: NodeId, version: number): Promise<KvReply> {
    const payload = encodeAdmin({ op: 'users-seen', version })
    return this.#context.ask(host, { kind: 'admin', timeoutMs: ASK_TIMEOUT_MS, payload })
  }
}
