// Sends the commands of operators to the leader of the shard map, from a host or from a client.
import { QuorateError, checkId, decodeUtf8, isId, isQuorateError } from '@quorate/core'
import type { CallOptions, Clock, NodeId, Random } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'
import { checkAddress } from '@quorate/runtime/internal'
import type { ClusterAdmin, JoinOptions, OrderOptions, ReshardOptions } from '../api/admin.ts'
import type { ClientOperation, Verification, VerifyOptions, VerifyResult } from '../api/status.ts'
import { abandonRestore } from '../backup/closing.ts'
import { decodeShardMap } from '../map/map-machine.ts'
import { encodeRequest } from '../protocol/admin.ts'
import type { AnyRequest, PlacementRequest } from '../protocol/admin.ts'
import { isClientOperation } from '../protocol/client-operation.ts'
import { decodeChangeResult } from '../protocol/map-changes.ts'
import type { PlacementChange, ShardMapResult } from '../protocol/map-changes.ts'
import { RESHARD_SHARDS_MAX, isShardCount } from '../protocol/reshard.ts'
import type { AskRestores } from '../protocol/restore-state.ts'
import { isAlgorithmName } from '../protocol/shard-map.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { AskLeader } from '../reconcile/map-reader.ts'
import type { LeaderRouter } from '../routing/peer-channel.ts'
import type { GroupRoute } from '../rpc/call-spec.ts'

const FOLLOW_UP_MS = 2_000

/** What administration works with. */
export interface PlacementAdminContext {
  readonly router: LeaderRouter
  /** Finds the group that holds the map. */
  mapRoute(options: CallOptions): Promise<GroupRoute>
  /** Reads the map on a host, where an answer after the end of its attempt is lost. A client uses late answers. */
  readonly readMap?: ((ask: AskLeader, options: CallOptions) => Promise<ShardMap>) | undefined
  /** The host that sends the commands. It joins with its zone, so that no move is planned without that. */
  readonly self?: { readonly id: NodeId; readonly zone: string | undefined } | undefined
  /** A new idempotency key. */
  operation(): string
}

/** Random idempotency keys for commands. */
export function operationNames(clock: Clock, random: Random): () => string {
  const word = (): string => random.uint32().toString(36)
  return () => `${Math.floor(clock.now()).toString(36)}-${word()}-${word()}-${word()}`
}

/** The commands of every cluster. A store adds its own in a subclass. */
export class PlacementAdmin implements ClusterAdmin {
  readonly #sender: AdminSender
  readonly #context: PlacementAdminContext
  readonly #restores: AskRestores

  constructor(context: PlacementAdminContext, restores: AskRestores) {
    this.#restores = restores
    this.#context = context
    this.#sender = new AdminSender(context)
  }

  async placement(options: CallOptions = {}): Promise<ShardMap> {
    const { readMap } = this.#context
    if (readMap !== undefined)
      return readMap((request, own) => this.#sender.ask(request, own), options)
    return decodeShardMap(await this.#sender.ask({ op: 'placement' }, options))
  }

  async join(id: NodeId, { address, ...options }: JoinOptions = {}): Promise<void> {
    const { self } = this.#context
    const zone = self?.id === id ? self.zone : undefined
    const command = { type: 'host', id, state: 'active', zone } as const
    if (address === undefined) return this.#sender.change(command, options)
    checkAddress(checkId(id, "a host's id"), address)
    const request = { op: 'set-address', host: id } as const
    try {
      await this.#sender.ask({ ...request, address }, options)
      await this.#sender.change(command, options)
    } catch (error) {
      // Otherwise all hosts would keep dialing and accepting a host that is no member.
      if (!isQuorateError(error, 'OUTCOME_UNKNOWN'))
        this.#sender.ask(request, { timeoutMs: FOLLOW_UP_MS }).catch(() => {})
      throw error
    }
    // The cleanup of an earlier call may have arrived between the two steps. It no longer applies to a member.
    await this.#sender.ask({ ...request, address }, { timeoutMs: FOLLOW_UP_MS }).catch(() => {})
  }

  cordon(id: NodeId, options?: OrderOptions): Promise<void> {
    return this.#sender.change({ type: 'host', id, state: 'cordoned' }, options)
  }

  drain(id: NodeId, options?: OrderOptions): Promise<void> {
    return this.#sender.change({ type: 'host', id, state: 'draining' }, options)
  }

  leave(id: NodeId, options?: OrderOptions): Promise<void> {
    const remedy = 'drain it, and wait until its replicas have moved'
    return this.#sender.change({ type: 'host', id, state: 'gone' }, options, remedy)
  }

  async setReplicas(replicas: number, options: OrderOptions = {}): Promise<void> {
    if (!Number.isSafeInteger(replicas) || replicas < 1) {
      const message = `the replication factor must be a positive integer, got ${String(replicas)}`
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    const request = {
      op: 'set-replicas',
      replicas,
      operation: this.#sender.operation(options),
    } as const
    checkChanged(decodeChangeResult(await this.#sender.ask(request, options)))
  }

  async setConsensus(algorithm: string, options: OrderOptions = {}): Promise<void> {
    if (!isAlgorithmName(algorithm)) {
      const message = "the consensus algorithm must be a name, such as 'raft' or 'paxos'"
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    const operation = this.#sender.operation(options)
    const request = { op: 'set-consensus', algorithm, operation } as const
    checkChanged(decodeChangeResult(await this.#sender.ask(request, options)))
  }

  async reshard(shards: number, given: ReshardOptions = {}): Promise<void> {
    // A misspelt `store` would reshard the keys.
    rejectUnknownOptions(given, ['store', 'force', 'operation', 'timeoutMs', 'signal'], 'reshard')
    const { store, force: _, ...options } = given
    if (!isShardCount(shards)) {
      const message = `the number of shards must be an integer from 1 to ${RESHARD_SHARDS_MAX}, got ${String(shards)}`
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    if (store !== undefined) checkId(store, 'the name of a store')
    const operation = this.#sender.operation(options)
    const request = { op: 'reshard', store, shards, operation } as const
    checkChanged(decodeChangeResult(await this.#sender.ask(request, options)))
  }

  pause(options?: OrderOptions): Promise<void> {
    return this.#sender.change({ type: 'pause', paused: true }, options)
  }

  resume(options?: OrderOptions): Promise<void> {
    return this.#sender.change({ type: 'pause', paused: false }, options)
  }

  async verify({ restore = true, ...options }: VerifyOptions = {}): Promise<
    readonly Verification[]
  > {
    const found: Verification[] = []
    const long = { ...options, isLong: true }
    for (const { name } of (await this.placement(options)).kinds ?? []) {
      const answer = await this.#sender.ask({ op: 'verify', name, restore }, long)
      found.push({ name, ...(JSON.parse(decodeUtf8(answer)) as VerifyResult) })
    }
    return found
  }

  abandonRestore(options: CallOptions = {}): Promise<boolean> {
    return abandonRestore(this.#restores, options)
  }

  async reportProgress(work: ClientOperation, options: CallOptions = {}): Promise<void> {
    if (!isClientOperation(work)) {
      const message =
        'reportProgress: kind must be import, export, backup or restore, subject and step must be strings of at most 200 characters, and progress must be absent or from 0 to 1'
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    await this.#sender.ask({ op: 'report-progress', work }, options)
  }

  async forget(name: string, options: CallOptions = {}): Promise<void> {
    checkId(name, 'a kind or service')
    await this.#sender.ask({ op: 'forget', name }, options)
  }
}

/** Sends requests and changes to the leader of the map, including those that a store adds. */
export class AdminSender<Request extends AnyRequest = never, Change = never> {
  readonly #context: PlacementAdminContext

  constructor(context: PlacementAdminContext) {
    this.#context = context
  }

  operation({ operation = this.#context.operation() }: OrderOptions): string {
    if (!isId(operation)) {
      const message = 'operation is a key of 1 to 64 of A-Z, a-z, 0-9, "_" and "-"'
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    return operation
  }

  async ask(
    request: PlacementRequest<Change | PlacementChange> | Request,
    options: CallOptions,
  ): Promise<Uint8Array> {
    const route = await this.#context.mapRoute(options)
    return this.#context.router.admin(route, encodeRequest(request), options, request.op)
  }

  async change(
    command: Change | PlacementChange,
    options: OrderOptions = {},
    remedy?: string,
  ): Promise<void> {
    const operation = options.operation ?? this.#context.operation()
    checkChanged(
      decodeChangeResult(await this.ask({ op: 'change', command, operation }, options)),
      remedy,
    )
  }
}

/** Throws `CONFLICT` if the map has refused a change. */
export function checkChanged(result: ShardMapResult, remedy?: string): void {
  if (result.ok) return
  throw new QuorateError('CONFLICT', remedy ? `${result.message}: ${remedy}` : result.message)
}
