// The blob store as the cluster sees it: its part in status, verify, drain and leave.
import type { ClusterService, ServiceHealth } from '@quorate/cluster'
import type { CallOptions, NodeId, Unsubscribe } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { guardLeave, within } from '@quorate/runtime/internal'
import type { BlobsContext } from '../context.ts'
import type { BlockCount, Census } from '../maintenance/census.ts'
import { verifyBlocks } from './verify.ts'

const WAIT_MS_MAX = 2_000

/** The name of a blob store in the shard map and in `status`. */
export function serviceName(store: string): string {
  return store === 'default' ? 'blobs' : `blobs-${store}`
}

/** Registers the blob store with its cluster, until the returned function is called. */
export function serveCluster(context: BlobsContext, census: Census): Unsubscribe {
  const { cluster, host, name, registry, tasks } = context
  // A large store is counted over several calls.
  const recent = async ({ timeoutMs = Infinity }: CallOptions): Promise<BlockCount | undefined> => {
    const counting = census.recent()
    const how = await within(host.clock, counting, Math.min(WAIT_MS_MAX, timeoutMs / 2))
    return how === 'done' ? counting : undefined
  }
  const service: ClusterService = {
    name: serviceName(name),
    status: (options) =>
      tasks.run(options.signal, async (signal) =>
        statusOf(context, (await recent(options)) ?? census.last, signal),
      ),
    leaveObjection: (id, options) =>
      tasks.run(options.signal, async (signal) => {
        await registry.followCluster(signal)
        return objectionTo(context, id, () => recent(options), signal)
      }),
    stuck: () => census.deadline.stuck,
    verify: (options) =>
      tasks.run(options.signal, (signal) => verifyBlocks(context, options, signal)),
  }
  // A client or a wrapper of a managed store does not expose its cluster.
  return (
    cluster?.registerService(service) ?? guardLeave(host, (id) => service.leaveObjection(id, {}))
  )
}

async function statusOf(
  context: BlobsContext,
  count: BlockCount | undefined,
  signal: AbortSignal,
): Promise<ServiceHealth> {
  if (count === undefined)
    throw new QuorateError('UNAVAILABLE', 'the blocks are still being counted: retry')
  const { blocks: total, underReplicated, unavailable, copiesMin, pending } = count
  const { layout } = context.registry
  const hosts = await Promise.all(
    layout.hosts.map(async ({ id, weight }) => {
      const blocks = count.hosts.find((host) => host.id === id)?.blocks ?? 0
      if (weight > 0) return [id, blocks] as const
      const objection = await objectionTo(context, id, async () => count, signal)
      return [id, objection === undefined ? 0 : Math.max(1, blocks)] as const
    }),
  )
  const writable = count.hosts.filter(({ reachable, weight }) => reachable && weight > 0).length
  const spare = writable - (context.replicasMin ?? layout.majority)
  const failuresTolerated = Math.max(-1, Math.min(copiesMin - 1, spare))
  return {
    total,
    underReplicated,
    unavailable,
    ...(pending > 0 && { pending }),
    hosts: Object.fromEntries(hosts),
    failuresTolerated,
  }
}

/** A running host must be empty: it deletes a block only after all owners have confirmed it. A stopped host must not be missed. */
async function objectionTo(
  { cluster, exchange, name, registry, rollback }: BlobsContext,
  id: NodeId,
  countBlocks: () => Promise<BlockCount | undefined>,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { layout } = registry
  if (!layout.hosts.some((host) => host.id === id)) return undefined
  const store = `the blob store "${name}"`
  if (cluster === undefined)
    return `it is a host of ${store}; restart it with weight: 0, wait until health() shows no blocks on it, stop it, and call removeHost('${id}')`
  const others = layout.hosts.filter((host) => host.id !== id && host.weight > 0).length
  const remedy =
    others < layout.replicas
      ? `blobs need ${layout.replicas} other hosts and have ${others}, so add a host with blobs or lower the replication factor`
      : 'drain the host and wait until its blocks have moved'
  const isDrained = await exchange.isDrained(id, signal)
  if (isDrained === true) return undefined
  if (isDrained === false) {
    const hint = (await rollback.isSuspended(signal))
      ? '; garbage collection is suspended, see "quorate blob resume-gc"'
      : ''
    return `it holds or accepts blocks of ${store}: ${remedy}${hint}`
  }
  const count = await countBlocks()
  if (count?.hosts.find((host) => host.id === id)?.reachable !== false)
    return `the blocks of ${store} have not been counted without it yet: retry`
  if (count.unavailable > 0)
    return `it may hold the last replica of blobs such as ${JSON.stringify(count.unavailableNames[0])}: start the host, or delete the blobs that "quorate verify" lists`
  if (count.underReplicated > 0)
    return `${count.underReplicated} blocks of ${store} are under-replicated without it: ${remedy}`
  return undefined
}
