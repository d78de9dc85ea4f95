// What a store adds to the cluster's reconciler: routes, users, the quota, and requests about keys.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import { incomingShards, reshardsOf } from '@quorate/cluster/internal'
import type {
  HostIdentity,
  HostMark,
  LocalMap,
  ReconcilerHooks,
  ReconcilerTools,
} from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import { rangeFromJson } from '../../machine/key-range.ts'
import type { AdminRequest } from '../../protocol/admin.ts'
import type { ShardMapChange } from '../../protocol/map-changes.ts'
import type { Store } from '../../replica/store.ts'
import type { ClusterMap } from '../../routing/routes.ts'
import { isStoreRequest, isUserRequest } from '../../protocol/request-checks.ts'
import type { ShardMapMachine } from '../map/shard-map-machine.ts'
import { proposeOrder } from '../ranges/ownership-checks.ts'
import { reshardCheck } from '../reshard/reshard-check.ts'
import { FallbackRoutes } from './fallback-routes.ts'
import { answerForGroup } from './group-requests.ts'
import { repeatMissedSteps } from './recovered-shards.ts'
import { UserKeeper } from './user-keeper.ts'

/** The other moves wait for the answer. */
const WAIT_MAX_MS = 1_000

/** This host's replica of the map, whose state machine the store has supplied. */
type StoreMap = LocalMap & { readonly machine: ShardMapMachine }

/** The parts of a store that its hooks use. */
export interface HookedStore {
  readonly store: Store
  /** The record that the store has users. */
  readonly usersMark: HostMark
  readonly identity: Pick<HostIdentity, 'recordReshard'>
  /** Starts a stored replica of which no map is known. */
  reopenReplica(shard: ShardId): Promise<void>
}

/** The hooks of a store. */
export function reconcilerHooks(
  { store, usersMark, identity, reopenReplica }: HookedStore,
  { context, follower, mapReplica, inTurn }: ReconcilerTools,
): ReconcilerHooks {
  const { host } = store
  const map = (): StoreMap => mapReplica.require() as StoreMap
  const users = new UserKeeper({
    store,
    mark: usersMark,
    placement: () => follower.placement,
    fetch: (timeoutMs) => follower.fetch({ timeoutMs }),
    askLeader: (request, options) => follower.askLeader(request, options),
    ask: (to, request, timeoutMs) => follower.ask(to, request, timeoutMs),
    held: () => context.map() as StoreMap | undefined,
    map,
  })
  const fallback = new FallbackRoutes({
    store,
    isOver: () => follower.isConfirmed || follower.isClosed,
    placement: () => follower.placement,
    inTurn,
    reopenReplica,
  })
  const routesOf = routeBuilder()
  return {
    installed(placement) {
      installRoutes(store, placement, context.initial, routesOf(placement))
      if (store.routes.layouts !== undefined) identity.recordReshard()
      users.installed(placement)
    },
    confirmed: (placement, askedMs) => users.confirmed(placement, askedMs),
    unavailable: (others) => {
      fallback.look(others).catch((error: unknown) => {
        host.logger.debug({ error }, 'the routes are not known without the map')
      })
    },
    poll() {
      users.look()
      repeatMissedSteps(store, follower.placement)
      return users.isDue
    },
    isMapStale: () => isMapStale(store, follower.placement),
    beforeCreate: () => users.record(),
    checkRoom: (shard, timeoutMs) => checkQuota(store, follower.placement, shard, timeoutMs),
    room: () => roomForMoves(store, follower.placement),
    propose(request, timeoutMs) {
      const propose = (leftMs: number, command: ShardMapChange): Promise<Uint8Array> =>
        proposeOrder(store, map(), { ...request, command }, leftMs)
      return users.admit(request.command, timeoutMs, propose, request.ifUnlisted)
    },
    reshardCheck: () => reshardCheck(store),
    isStoreRequest,
    answer(request: AdminRequest, timeoutMs) {
      if (isUserRequest(request)) return users.answer(request, timeoutMs)
      return answerForGroup(store, request, timeoutMs)
    },
  }
}

/** Derives routes from successive maps. Few of thousands of shards change at a time, so the other routes are reused. */
function routeBuilder(): (placement: ShardMap) => ClusterMap['shards'] {
  let last: ShardMap['shards'] = []
  let routes: ClusterMap['shards'] = []
  return ({ shards }) => {
    routes = shards.map((held, shard) => {
      const known = routes[shard]
      if (known !== undefined && hasSameRoute(held, last[shard] as ShardPlacement)) return known
      const { epoch, voters, move, range } = held
      return {
        epoch,
        leader: undefined,
        // While a shard moves, its leader can be on either side.
        members: [...new Set([...voters, ...(move?.to ?? [])])],
        range: range && rangeFromJson(range),
      }
    })
    last = shards
    return routes
  }
}

function hasSameRoute(a: ShardPlacement, b: ShardPlacement): boolean {
  if (a === b) return true
  if (a.epoch !== b.epoch || a.move !== b.move || a.voters.length !== b.voters.length) return false
  const hasSameRange = a.range?.start === b.range?.start && a.range?.end === b.range?.end
  return hasSameRange && a.voters.every((id, at) => id === b.voters[at])
}

function installRoutes(
  store: Store,
  placement: ShardMap,
  initial: ShardMap,
  shards: ClusterMap['shards'],
): void {
  const version = placement === initial ? store.routes.version : placement.version
  const reshards = reshardsOf(placement, undefined)
  store.install({ version, shards, reshards, addresses: new Map() }, Object.keys(placement.hosts))
}

function isMapStale({ routes: { ranged, all } }: Store, { shards }: ShardMap): boolean {
  const newer = all.some(({ shard, epoch }) => epoch > (shards[shard]?.epoch ?? 0))
  return ranged && (newer || shards.some(({ handover }) => handover !== undefined))
}

function roomForMoves(store: Store, placement: ShardMap): ReturnType<Store['quota']['roomFor']> {
  const isReplacing =
    store.suspects().size > 0 || Object.values(placement.hosts).includes('draining')
  return store.quota.roomFor(incomingShards(store.host.id, placement.shards.entries()), isReplacing)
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
  const refreshed = quota.refresh(placement.shards[shard]?.voters)
  await finishesWithin(host.clock, refreshed, Math.min(WAIT_MAX_MS, timeoutMs) / 2)
  if (!roomForMoves(store, placement).refused.includes(shard)) return
  throw new QuorateError(
    'NO_SPACE',
    `shard ${shard} would exceed the quota of host ${host.id}; raise its quota or delete keys`,
  )
}
