// Finds the sections of a cluster through the store's router, so embedded stores and remote clients share one path.
import type { BackupSection } from '@quorate/cluster'
import { fromJson, remoteSection } from '@quorate/cluster/internal'
import type {
  AdminCallOptions,
  AskRestores,
  RemoteSection,
  RestoreState,
} from '@quorate/cluster/internal'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { encodeAdmin } from '../protocol/admin.ts'
import type { AdminRequest } from '../protocol/admin.ts'
import type { Inventory } from '../protocol/backup.ts'
import type { Router } from '../routing/router.ts'

const FIND_EVERY_MS = 1_000
const CHECK_AFTER_MS = 5_000

/** A cluster's inventory, with sections that can be called from here. */
export interface ClusterSections extends Omit<Inventory, 'sections'> {
  readonly sections: readonly BackupSection[]
}

/** Sends a request to one of some hosts; by default, to any host of the store. */
export function askHosts(
  router: Router,
  request: AdminRequest,
  options: AdminCallOptions,
  members: readonly NodeId[] = [...new Set(router.routes.all.flatMap((route) => route.members))],
): Promise<Uint8Array> {
  const route = { shard: -1, epoch: 0, leader: undefined, members }
  return router.admin(route, encodeAdmin(request), options, `the ${request.op} request`)
}

/** Reads and changes the restore state through any host. */
export function askRestores(router: Router): AskRestores {
  return async (change, options) => {
    try {
      const reply = await askHosts(router, { op: 'restore-state', change }, options)
      return fromJson(reply) as RestoreState
    } catch (cause) {
      if (!isQuorateError(cause, 'MALFORMED')) throw cause
      // A host of release 0.8.0 keeps a restore from beginning.
      if (change === undefined) return { version: 0 }
      const message = 'a restore closes the store, which release 0.8.0 cannot do: upgrade all hosts'
      throw new QuorateError('NOT_SUPPORTED', message, { cause })
    }
  }
}

/** Asks all hosts for their sections. Throws `NOT_SUPPORTED` on another database, such as etcd. */
export async function clusterSections(
  router: Router,
  commandBytesMax: number,
  options: CallOptions,
): Promise<ClusterSections> {
  const inventory = await readInventory(router, options)
  const sections = inventory.sections.map((section): BackupSection => {
    const on = (host: NodeId): RemoteSection =>
      remoteSection(
        section,
        (request, call) => askWhileUp(router, host, request, call),
        commandBytesMax,
      )
    let current = on(section.host)
    let hasFailed = false
    /** The section for one export, import or cut. After an interruption, any host that runs it takes over. */
    async function attempt(call: CallOptions): Promise<typeof current> {
      if (hasFailed) current = on(await findHost(router, section.name, call))
      hasFailed = false
      return current
    }
    function fail(error: unknown): never {
      // Release 0.8.0 refuses a cut as `MALFORMED`.
      hasFailed ||= !isQuorateError(error, 'MALFORMED')
      throw error
    }
    const { readPositions, exportAt, hold, ...found }: RemoteSection = {
      ...remoteSection(
        section,
        (request, call) => askHosts(router, request, call, [section.host]),
        commandBytesMax,
      ),
      readPositions: async (call) => (await attempt(call)).readPositions(call).catch(fail),
      async *exportAt(positions, call) {
        try {
          return yield* (await attempt(call)).exportAt(positions, call)
        } catch (error) {
          return fail(error)
        }
      },
      async *export(call, captured) {
        try {
          return yield* (captured ? current : await attempt(call)).export(call, captured)
        } catch (error) {
          return fail(error)
        }
      },
      cut: async (step, call) =>
        (step.type === 'prepare' ? await attempt(call) : current).cut(step, call).catch(fail),
      hold: async (step, call) => (await attempt(call)).hold(step, call).catch(fail),
      import: async (records, call) => (await attempt(call)).import(records, call).catch(fail),
    }
    // Only custom stores take part in the cut, only topics have positions, and only blobs have holds.
    return Object.assign(
      found,
      section.name.startsWith('store-') && { clock: router.clock },
      section.name.split('/')[0] === 'topics' && { readPositions, exportAt },
      section.name.split('/')[0] === 'blobs' && { hold },
    )
  })
  return { ...inventory, sections }
}

async function readInventory(router: Router, options: CallOptions): Promise<Inventory> {
  return fromJson(await askHosts(router, { op: 'inventory' }, options)) as Inventory
}

/** Waits for a host that runs a section. The first pause lets a stopping host finish. */
async function findHost(router: Router, name: string, options: CallOptions): Promise<NodeId> {
  const untilMs = router.clock.now() + (options.timeoutMs ?? 0)
  do {
    await sleep(router.clock, FIND_EVERY_MS, router.closed)
    const found = (await readInventory(router, options)).sections.find((one) => one.name === name)
    if (found !== undefined) return found.host
  } while (router.clock.now() < untilMs)
  const message = `no reachable host provides ${name} any more: start its hosts, and repeat the backup or restore`
  throw new QuorateError('TIMEOUT', message)
}

/** Gives up before the timeout only if other hosts cannot reach `host` either, because a page may be slow to arrive. */
async function askWhileUp(
  router: Router,
  host: NodeId,
  request: AdminRequest,
  options: CallOptions,
): Promise<Uint8Array> {
  const ended = new AbortController()
  const { signal } = ended
  let isReachable = true
  async function watch(): Promise<void> {
    await sleep(router.clock, CHECK_AFTER_MS, signal)
    if (!signal.aborted)
      isReachable = !(await readInventory(router, { signal })).unreachable.includes(host)
  }
  // Without an inventory, the request runs until its timeout.
  watch().catch(() => {})
  try {
    return await askHosts(router, request, { ...options, stays: () => isReachable }, [host])
  } catch (cause) {
    if (isReachable && !isQuorateError(cause, 'TIMEOUT')) throw cause
    const message = `host ${host} stopped responding: start it, and repeat the backup or restore`
    throw new QuorateError('UNAVAILABLE', message, { cause })
  } finally {
    ended.abort()
  }
}
