// Answers the administrative requests that operators and the leader of the shard map send to this host.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { leaveObjections } from '@quorate/runtime'
import { finishesWithin, pause } from '../../pause.ts'
import { THE_MAP, decodeAdmin, encodeAdmin, encodeAnswerJson } from '../../protocol/admin.ts'
import type { AdminRequest, FailedReplicas } from '../../protocol/admin.ts'
import type { ShardMapChange } from '../../protocol/map-changes.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'
import type { Store } from '../../replica/store.ts'
import { isUserRequest } from '../../users/requests.ts'
import { hostsForResizing } from '../map/map-group.ts'
import { encodeChange } from '../map/shard-map-machine.ts'
import { proposeOrder } from '../ranges/ownership-checks.ts'
import type { ReconcilerContext } from './context.ts'
import { answerForGroup } from './group-requests.ts'
import type { LocalReplicas } from './local-replicas.ts'
import type { MapFollower } from './map-follower.ts'
import { briefAnswer } from './map-reader.ts'
import type { MapReplica } from './map-replica.ts'
import type { UserKeeper } from './user-keeper.ts'

/** The other moves wait for the answer. */
const WAIT_MAX_MS = 1_000
const LOOK_EVERY_MS = 50

/** The parts of the reconciler that requests are answered from. */
export interface AdminParts {
  readonly follower: MapFollower
  readonly replicas: LocalReplicas
  readonly mapReplica: MapReplica
  readonly users: UserKeeper
}

/** Handles the administrative requests of a managed store. */
export class AdminHandler {
  readonly #context: ReconcilerContext
  readonly #parts: AdminParts
  /** Whether a replica has failed here since this host started. */
  #isUnsound = false

  constructor(context: ReconcilerContext, parts: AdminParts) {
    this.#context = context
    this.#parts = parts
  }

  async answer(payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { store } = this.#context
    const { follower, replicas, mapReplica, users } = this.#parts
    const request = decodeAdmin(payload)
    if (isUserRequest(request)) return users.answer(request, timeoutMs)
    switch (request.op) {
      case 'failed':
        return encodeAnswerJson(this.#failed())
      case 'where':
        return encodeAnswerJson(follower.mapRoute.members)
      case 'placement': {
        const { replica, machine } = mapReplica.require()
        await replica.readBarrier('quorum', { timeoutMs })
        const bytes = machine.query(new Uint8Array(0))
        return request.isBrief === true ? briefAnswer(machine.placement, bytes) : bytes
      }
      case 'change': {
        // The checks for a new command may fail by now.
        const known = request.operation && this.#context.map()?.machine.outcome(request.operation)
        if (known) return encodeAnswerJson(known)
        await this.#checkChange(request.command, timeoutMs)
        const propose = (leftMs: number, command: ShardMapChange): Promise<Uint8Array> =>
          proposeOrder(store, mapReplica.require(), { ...request, command }, leftMs)
        return users.admit(request.command, timeoutMs, propose, request.ifUnlisted)
      }
      case 'set-replicas':
        return this.#setReplicas(request.replicas, request.operation, timeoutMs)
      case 'leave-objections':
        return encodeAnswerJson(await leaveObjections(store.host, request.host))
      case 'outcome': {
        const { replica, machine } = mapReplica.require()
        await replica.readBarrier('quorum', { timeoutMs })
        return encodeAnswerJson(machine.outcome(request.operation))
      }
      case 'prepare': {
        await follower.fetch({ timeoutMs })
        if (request.mayVoteNext !== true)
          await checkQuota(store, follower.placement, request.shard, timeoutMs)
        // Until the queue has got this far, the replica may be one that an older map has it drop.
        const isCurrent = await finishesWithin(store.host.clock, replicas.idle, timeoutMs)
        const isThere = isCurrent && (await isReady(store, follower.placement, request))
        if (isThere) return encodeAnswerJson(true)
        throw new QuorateError(
          'UNAVAILABLE',
          `shard ${request.shard} has no ready replica here yet`,
        )
      }
      case 'prepare-map':
        await follower.fetch({ timeoutMs })
        // The queue may wait for this host's rebalancer, which may have sent this request.
        await finishesWithin(store.host.clock, mapReplica.idle, timeoutMs)
        if (this.#context.map() !== undefined) return encodeAnswerJson(true)
        throw new QuorateError('UNAVAILABLE', 'the map has no replica here yet')
      default:
        return answerForGroup(store, request, timeoutMs)
    }
  }

  async #checkChange(command: ShardMapChange, timeoutMs: number): Promise<void> {
    if (command.type === 'replicas' || command.type === 'map-shrink') {
      throw new QuorateError(
        'MALFORMED',
        `only the leader of the shard map proposes "${command.type}"`,
      )
    }
    if (command.type !== 'host' || command.state !== 'gone') return
    const { store } = this.#context
    const { hosts } = this.#parts.mapReplica.require().machine.placement
    const reachable = Object.keys(hosts).filter((id) => store.host.reachable(id))
    const answers = reachable.map((id) => askObjections(store, id, command.id, timeoutMs / 2))
    const objections = [...new Set((await Promise.all(answers)).flat())]
    if (objections.length === 0) return
    throw new QuorateError('CONFLICT', `cannot remove host ${command.id}: ${objections.join('; ')}`)
  }

  async #setReplicas(replicas: number, operation: string, timeoutMs: number): Promise<Uint8Array> {
    const { host, features } = this.#context.store
    const { replica, machine, rebalancer } = this.#parts.mapReplica.require()
    await replica.readBarrier('quorum', { timeoutMs })
    const known = machine.outcome(operation)
    if (known !== undefined) return encodeAnswerJson(known)
    // A move adds a learner before it removes a voter.
    if (replicas >= host.limits.membersMax) {
      const message = `the replication factor must be below limits.membersMax (${host.limits.membersMax}), got ${replicas}`
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    const { role, leader } = replica.consensus()
    if (role !== 'leader') {
      const details = leader === undefined ? {} : { leader }
      throw new QuorateError('NOT_LEADER', `host ${host.id} does not lead the shard map`, {
        details,
      })
    }
    const hosts = hostsForResizing(machine.placement, rebalancer?.lostHosts)
    const refusal = await features.refusal('resizing', hosts, timeoutMs)
    if (refusal === undefined) {
      return replica.propose(encodeChange({ type: 'replicas', replicas }, operation), { timeoutMs })
    }
    const { retryable, details } = refusal
    const id = details['host'] as NodeId
    if (host.reachable(id)) throw refusal
    const message =
      `host ${id} is down and may not support this command: start it; if it is lost, drain it ` +
      '(drain --force) and retry once it has been down for replaceAfterMs (--replace-after)'
    throw new QuorateError('NOT_SUPPORTED', message, { retryable, details })
  }

  #failed(): FailedReplicas {
    const { follower, replicas, mapReplica } = this.#parts
    const shards = [...replicas.failed(), ...(mapReplica.hasFailed ? [THE_MAP] : [])]
    this.#isUnsound ||= shards.length > 0
    const { store } = this.#context
    const { refused, isFull } = roomForMoves(store, follower.placement)
    const report = {
      shards: [...shards, ...refused],
      isUnsound: this.#isUnsound,
      ...(isFull && { isFull }),
    }
    return withFullDisk(report, store, follower.placement)
  }
}

/** The reasons why the services of `asked` still need `host`. */
async function askObjections(
  store: Store,
  asked: NodeId,
  host: NodeId,
  timeoutMs: number,
): Promise<readonly string[]> {
  const payload = encodeAdmin({ op: 'leave-objections', host })
  const reply = await store.ask(asked, { kind: 'admin', timeoutMs, payload })
  if (reply.ok) return JSON.parse(decodeUtf8(reply.body)) as readonly string[]
  const { code, message } = reply.error
  // An earlier release, a store that has not started and a closed store can never answer.
  const isClosed = code === 'UNAVAILABLE' && reply.mapVersion === 0
  if (code === 'MALFORMED' || code === 'NOT_LEADER' || isClosed) return []
  throw new QuorateError(
    'UNAVAILABLE',
    `host ${asked} has not confirmed that ${host} may leave: ${message}`,
  )
}

function isNew(host: NodeId, voters: readonly NodeId[], to: readonly NodeId[] = []): boolean {
  return to.includes(host) && !voters.includes(host)
}

/** The shards that are moving to a host. */
function incomingShards(host: NodeId, { shards }: Pick<ShardMap, 'shards'>): number[] {
  return shards.flatMap(({ voters, move }, shard) => (isNew(host, voters, move?.to) ? [shard] : []))
}

function roomForMoves(store: Store, placement: ShardMap): ReturnType<Store['quota']['roomFor']> {
  const isReplacing =
    store.suspects().size > 0 || Object.values(placement.hosts).includes('draining')
  return store.quota.roomFor(incomingShards(store.host.id, placement), isReplacing)
}

/** Refuses a move before anything is copied if the shard would exceed this host's quota. */
async function checkQuota(
  store: Store,
  placement: ShardMap,
  shard: number,
  timeoutMs: number,
): Promise<void> {
  const { host, quota } = store
  if (quota.bytes === Infinity) return
  await finishesWithin(host.clock, quota.refresh(), Math.min(WAIT_MAX_MS, timeoutMs) / 2)
  if (!roomForMoves(store, placement).refused.includes(shard)) return
  throw new QuorateError(
    'NO_SPACE',
    `shard ${shard} would exceed the quota of host ${host.id}; raise its quota or delete keys`,
  )
}

/** Adds to the report of a host whether its disk is full. Its new replicas then count as failed: they may never catch up. */
export function withFullDisk(
  report: FailedReplicas,
  { host }: Pick<Store, 'host'>,
  { shards, map }: ShardMap,
): FailedReplicas {
  const { reasons } = host.health()
  if (!reasons.some(({ code }) => code === 'SPACE_LOW' || code === 'DISK_FULL')) return report
  const coming = incomingShards(host.id, { shards })
  if (map !== undefined && isNew(host.id, map.hosts, map.move?.to)) coming.push(THE_MAP)
  return { ...report, shards: [...report.shards, ...coming], isFull: true }
}

/**
 * Whether this host has the replica for a move. One that may vote next also has to have restored its snapshot,
 * which its leader cannot see. If every majority
 * will need it, it has to apply soon all that it now knows to be committed. No repair waits for that: under load a backlog may never
 * shrink.
 */
async function isReady(
  store: Store,
  { shards }: ShardMap,
  { shard, mayVoteNext }: AdminRequest & { readonly op: 'prepare' },
): Promise<boolean> {
  const served = store.replica(shard)
  if (served === undefined || mayVoteNext !== true) return served !== undefined
  const { replica } = served
  const { commitIndex, firstIndex } = replica.consensus()
  const isNeeded = (shards[shard]?.move?.to.length ?? 0) <= 2
  const neededIndex = isNeeded ? commitIndex : firstIndex - 1
  for (
    let waitedMs = 0;
    replica.consensus().appliedIndex < neededIndex;
    waitedMs += LOOK_EVERY_MS
  ) {
    if (waitedMs >= WAIT_MAX_MS) return false
    await pause(store.host.clock, LOOK_EVERY_MS)
    if (store.replica(shard) !== served) return false
  }
  return true
}
