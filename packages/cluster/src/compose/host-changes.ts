// The waits that every program on a cluster needs: until a host has caught up, and until a drained host can leave.
import { QuorateError, abortError, isQuorateError } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import { checkTimeout, rejectUnknownOptions, sleep } from '@quorate/core/internal'
import type { Cluster, ClusterView } from '../api/cluster.ts'
import { allShards, isHolder } from '../map/shards.ts'
import { RECONNECT_WAIT_MS } from '../reconcile/reconnect-wait.ts'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import { readinessRuleOf } from '../sets/readiness.ts'

const WAIT_MS = 60_000
const POLL_MS = 100

/**
 * Waits until this host has all of its data in service, by the rule of `cluster.hasCaughtUp()`.
 *
 * Call it after `hostStore` at a start, and before the next host stops in a rolling restart.
 *
 * @param cluster `kv.cluster` of a managed store, or the result of `createCluster`.
 * @param options `timeoutMs` is `60_000` by default.
 * @throws `INVALID_OPTIONS` if a store's definition conflicts with its data, such as another partitioner.
 * @throws `TIMEOUT` with what the host is waiting for.
 *
 * @example
 * ```ts
 * import { untilCaughtUp, type Cluster } from '@quorate/cluster'
 *
 * declare const cluster: Cluster
 *
 * await untilCaughtUp(cluster, { timeoutMs: 30_000 })
 * ```
 */
export async function untilCaughtUp(cluster: Cluster, options: CallOptions = {}): Promise<void> {
  checkOptions('untilCaughtUp', options)
  await poll(cluster, `host ${cluster.host.id} to catch up`, options, async () => {
    if (cluster.hasCaughtUp()) return undefined
    const reasons = readinessRuleOf(cluster)?.evaluate().reasons ?? []
    const conflict = reasons.find(({ code }) => code === 'DEFINITION_CONFLICT')
    // A map that no quorum has confirmed may still list a store that was deleted.
    if (conflict !== undefined && cluster.view().isConfirmed)
      throw new QuorateError('INVALID_OPTIONS', conflict.message)
    return reasons[0]?.message ?? 'it is not ready'
  })
}

/**
 * Drains a host, waits until its replicas have moved, and removes the host from the cluster.
 *
 * Call it on another host, and stop the removed host afterwards. The host may be down.
 *
 * @param cluster `kv.cluster` of a managed store, or the result of `createCluster`.
 * @param host The host to remove. If it is not a member, the call does nothing.
 * @param options `timeoutMs` is `60_000` by default.
 * @throws `CONFLICT` if fewer hosts than the replication factor would remain in service. Nothing has changed.
 * @throws `TIMEOUT` if replicas are still moving. The drain continues: call again, or cancel it with `admin.join`.
 *
 * @example
 * ```ts
 * import { removeHost, type Cluster } from '@quorate/cluster'
 *
 * declare const cluster: Cluster
 *
 * await removeHost(cluster, 'c', { timeoutMs: 600_000 })
 * ```
 */
export async function removeHost(
  cluster: Cluster,
  host: NodeId,
  options: CallOptions = {},
): Promise<void> {
  checkOptions('removeHost', options)
  const { admin } = cluster
  const { clock } = cluster.host
  const reconnectedByMs = clock.now() + RECONNECT_WAIT_MS
  let isDraining = false
  await poll(cluster, `host ${host} to drain`, options, async (step) => {
    try {
      if (!isDraining) {
        if (!(await startDrain(cluster, host, step, clock.now() < reconnectedByMs)))
          return undefined
        isDraining = true
      }
      const map = await admin.placement(step)
      if (!Object.hasOwn(map.hosts, host)) return undefined
      const held = allShards(map).filter(([, shard]) => isHolder(shard, host)).length
      if (held > 0) return `it still has ${held} replicas`
      if (map.map?.hosts.includes(host) === true) return 'it is still a voter of the shard map'
      await admin.leave(host, step)
      return undefined
    } catch (error) {
      // A service may still need the host, and the shard map may be electing a leader.
      const passing = ['TIMEOUT', 'UNAVAILABLE', 'OUTCOME_UNKNOWN', 'NOT_LEADER'] as const
      if (passing.some((code) => isQuorateError(error, code))) return (error as Error).message
      if (isDraining && isQuorateError(error, 'CONFLICT')) return error.message
      throw error
    }
  })
}

/**
 * Resolves with `false` if the host is not a member.
 *
 * @param mayReconnect - whether an unreachable host only delays the drain
 */
async function startDrain(
  cluster: Cluster,
  host: NodeId,
  step: CallOptions,
  mayReconnect: boolean,
): Promise<boolean> {
  const refusalIn = ({ hosts, replicas }: ClusterView): QuorateError | undefined => {
    const active = hosts.filter(({ id, state }) => id !== host && state === 'active')
    const others = active.filter(({ id, isDead }) => !isDead && cluster.host.reachable(id))
    if (others.length >= replicas) return undefined
    if (mayReconnect && active.length >= replicas)
      return new QuorateError('UNAVAILABLE', 'too few of the other hosts are reachable')
    const message = `cannot remove host ${host}: ${others.length} hosts would remain for ${replicas} replicas; add a host first`
    return new QuorateError('CONFLICT', message)
  }
  const before = await cluster.refresh(step)
  const state = before.hosts.find(({ id }) => id === host)?.state
  if (state === undefined || state === 'draining') return state !== undefined
  let refusal = refusalIn(before)
  if (refusal !== undefined) throw refusal
  await cluster.admin.drain(host, step)
  // A concurrent removal may have counted on this host.
  refusal = refusalIn(await cluster.refresh(step))
  if (refusal === undefined) return true
  await cluster.admin[state === 'active' ? 'join' : 'cordon'](host, step)
  throw refusal
}

function checkOptions(caller: string, options: CallOptions): void {
  rejectUnknownOptions(options, ['timeoutMs', 'signal'], caller)
  checkTimeout(options.timeoutMs ?? WAIT_MS)
}

/** Repeats `attempt` while it returns a reason to wait. */
async function poll(
  { host: { clock } }: Cluster,
  goal: string,
  { timeoutMs = WAIT_MS, signal }: CallOptions,
  attempt: (step: CallOptions) => Promise<string | undefined>,
): Promise<void> {
  for (const untilMs = clock.now() + timeoutMs; ; await sleep(clock, POLL_MS, signal)) {
    if (signal?.aborted === true) throw abortError(signal, `waiting for ${goal}`)
    const leftMs = Math.max(POLL_MS, Math.ceil(untilMs - clock.now()))
    const reason = await attempt({ timeoutMs: Math.min(leftMs, DEFAULT_TIMEOUT_MS), signal })
    if (reason === undefined) return
    if (clock.now() >= untilMs)
      throw new QuorateError('TIMEOUT', `waited ${timeoutMs} ms for ${goal}: ${reason}`)
  }
}
