// A host's side of backup and restore: it lists and streams sections, and fences the shards it leads.
import {
  backupSections,
  CLUSTER_IDS_MAX,
  SectionServer,
  clusterIdsOf,
  fromJson,
  kindsWithData,
  omittedGroups,
  withMapHosts,
} from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import { encodeCommand } from '../machine/command.ts'
import { rangeJson } from '../machine/key-range.ts'
import { REVISION_MAX } from '../machine/ownership.ts'
import { decodeResult } from '../machine/result.ts'
import { END_SESSIONS, isRaised, revisionFloor } from '../machine/revision-floor.ts'
import { encodeAdmin, encodeAnswerJson } from '../protocol/admin.ts'
import type { BackupRequest, FenceRequest, Fenced, Inventory } from '../protocol/backup.ts'
import type { ShardReplica } from './shard-replica.ts'
import type { Store } from './store.ts'

const ASK_TIMEOUT_MS = 3_000

const servers = new WeakMap<Store, SectionServer>()

/** Handles a request that any host can answer. */
export async function answerBackup(
  store: Store,
  request: BackupRequest,
  timeoutMs: number,
): Promise<Uint8Array> {
  switch (request.op) {
    case 'inventory':
      return encodeAnswerJson(
        await clusterInventory(store, Math.min(ASK_TIMEOUT_MS, timeoutMs / 2)),
      )
    case 'host-inventory':
      return encodeAnswerJson(hostInventory(store))
    case 'backup-end':
      await store.recordBackup?.()
      return encodeAnswerJson(true)
    case 'restore-origin':
      await store.recordOrigin?.(request.ids)
      return encodeAnswerJson(true)
    case 'restore-state':
      return encodeAnswerJson(await store.restores.ask(request.change, { timeoutMs }))
    case 'restore-check':
    case 'restore-end':
      return encodeAnswerJson(true)
    default:
      return serverOf(store).answer(request)
  }
}

function serverOf(store: Store): SectionServer {
  const known = servers.get(store)
  if (known !== undefined) return known
  const server = new SectionServer(
    store.host,
    (name) => sectionsOf(store).find((one) => one.name === name),
    () => store.restores,
  )
  servers.set(store, server)
  store.onClose(() => server.close())
  return server
}

/** The admins of one store have no access to a service that is built on another store of the host. */
function sectionsOf({ host, name }: Store): ReturnType<typeof backupSections> {
  return backupSections(host).filter(({ keys }) => (keys?.store ?? name) === name)
}

function hostInventory(store: Store): Inventory {
  const { host, placement, access } = store
  return {
    sections: sectionsOf(store).map(({ name, keys, covers }) => ({
      name,
      keys,
      covers,
      host: host.id,
    })),
    kinds: placement === undefined ? [] : kindsWithData(placement),
    isManaged: placement !== undefined,
    hasUsers: access.isOn,
    clusterIds: clusterIdsOf(store.lineage()),
    outdated: [],
    unreachable: [],
  }
}

async function clusterInventory(store: Store, timeoutMs: number): Promise<Inventory> {
  const own = hostInventory(store)
  const payload = encodeAdmin({ op: 'host-inventory' })
  const others = store.hosts
    .filter((host) => host !== store.host.id)
    .map(async (host): Promise<Inventory> => {
      const reply = await store.ask(host, { kind: 'admin', timeoutMs, payload })
      if (reply.ok) return fromJson(reply.body) as Inventory
      return { ...own, unreachable: [host] }
    })
  const hosts = store.placement === undefined ? store.hosts : withMapHosts(store.placement)
  const [groups, inventories] = await Promise.all([
    omittedGroups(store, hosts, { timeoutMs }),
    Promise.all(others),
  ])
  const all = [own, ...inventories]
  const sections = all.flatMap((one) => one.sections)
  return {
    sections: sections.filter(
      ({ name }, at) => sections.findIndex((one) => one.name === name) === at,
    ),
    kinds: [...new Set(all.flatMap(({ kinds }) => kinds))],
    isManaged: all.some(({ isManaged }) => isManaged),
    hasUsers: all.some(({ hasUsers }) => hasUsers),
    clusterIds: [...new Set(all.flatMap((one) => one.clusterIds ?? []))].slice(0, CLUSTER_IDS_MAX),
    outdated: [],
    unreachable: all.flatMap(({ unreachable }) => unreachable),
    omittedGroups: groups,
  }
}

/** Raises the revision of a shard that this host leads, ends its sessions, or settles its writes. */
export async function fenceShard(
  store: Store,
  served: ShardReplica,
  request: FenceRequest,
  timeoutMs: number,
): Promise<Fenced> {
  const { shard } = request
  if (request.op === 'restore-settle') store.restores.check('keys', request.pass)
  const { replica, machine } = served
  await replica.readBarrier('quorum', { timeoutMs })
  const revisionMin = await revisionMinOf(served, request)
  const command = encodeCommand({ type: 'fence', shard, epoch: 0, timeMs: 0, next: 0, revisionMin })
  const result = decodeResult(await served.proposeTimed(command, { timeoutMs }))
  if (!result.ok) throw new QuorateError(result.code, result.message)
  return { range: machine.range && rangeJson(machine.range) }
}

async function revisionMinOf(
  served: ShardReplica,
  request: FenceRequest,
): Promise<number | undefined> {
  if (request.op === 'restore-settle') return undefined
  if (request.op === 'end-sessions') return END_SESSIONS
  const { revision } = served.machine
  const isAdmin = request.op === 'raise-revision'
  // A revision from any other user could exhaust the shard's versions.
  const floor =
    !isAdmin && isRaised(revision)
      ? revision
      : revisionFloor(await served.timeMs(), isAdmin ? request.above : 0)
  if (floor < request.above) {
    const message =
      'only an admin can raise versions above those of this backup; nothing was restored: sign in as an admin, or skip "versions" (--skip)'
    throw new QuorateError('UNAUTHORIZED', message)
  }
  if (floor <= REVISION_MAX) return floor
  const message = `cannot continue versions at ${floor}, the limit is ${REVISION_MAX}: check the hosts' clocks`
  throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: false })
}
