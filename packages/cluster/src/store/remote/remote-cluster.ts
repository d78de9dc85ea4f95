// The client with which the command line administers a cluster that was created with
// `createCluster`. The hosts serve this client's requests through `serveStores`.
import { QuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { shownAddress } from '@quorate/core/internal'
import type { ClusterAdmin, OrderOptions } from '../../api/admin.ts'
import { DEFAULT_TIMEOUT_MS } from '../../rpc/routed-call.ts'
import type { OperatorStatus } from '../../sets/operator-status.ts'
import type { ClusterRequest } from './cluster-requests.ts'
import { remoteHosts } from './connect-store.ts'
import type { RemoteStoreOptions } from './connect-store.ts'
import type { StoreWelcome } from './protocol.ts'

/** A remote client for administering a cluster that has no key-value store. */
export interface RemoteCluster {
  readonly admin: ClusterAdmin
  status(options?: CallOptions): Promise<OperatorStatus>
  close(): Promise<void>
}

/**
 * Connects to the cluster. Skips the hosts that do not accept administration requests.
 *
 * @throws QuorateError `NOT_SUPPORTED` if none of the given hosts accepts these requests.
 *   `details.hasKeys` is then true.
 */
export async function connectCluster(
  addresses: readonly string[],
  options: RemoteStoreOptions,
): Promise<RemoteCluster> {
  const hosts = remoteHosts(addresses, options, undefined, objectionTo)
  await hosts.connect(options)
  const { random } = hosts.context
  const newKey = (): string => Array.from({ length: 4 }, () => random.uint32()).join('-')
  const ask = <T>(request: ClusterRequest, { timeoutMs, signal }: CallOptions = {}): Promise<T> =>
    hosts.callJson('cluster', request, { timeoutMs, signal })
  const change = async (request: ClusterRequest, within?: OrderOptions): Promise<void> => {
    await ask({ ...request, key: within?.operation ?? newKey() }, within)
  }
  const admin: RemoteCluster['admin'] = {
    placement: (within) => ask({ operation: 'placement' }, within),
    join: (host, within) => change({ operation: 'join', host, address: within?.address }, within),
    cordon: (host, within) => change({ operation: 'cordon', host }, within),
    drain: (host, within) => change({ operation: 'drain', host }, within),
    leave: (host, within) => change({ operation: 'leave', host }, within),
    pause: (within) => change({ operation: 'pause' }, within),
    resume: (within) => change({ operation: 'resume' }, within),
    setReplicas: (count, within) => change({ operation: 'setReplicas', count }, within),
    setConsensus: (name, within) => change({ operation: 'setConsensus', name }, within),
    reshard: (count, within) =>
      change({ operation: 'reshard', count, name: within?.store, force: within?.force }, within),
    forget: (name, within) => change({ operation: 'forget', name }, within),
    abandonRestore: (within) => ask({ operation: 'abandonRestore' }, within),
    async reportProgress(work, within) {
      await ask({ operation: 'reportProgress', work }, within)
    },
    async verify({ restore = true, timeoutMs = DEFAULT_TIMEOUT_MS, signal } = {}) {
      // The host applies `timeoutMs` separately to reading the shard map and to verifying each
      // store, so the request's own timeout must be the sum of those timeouts.
      const { kinds = [] } = await admin.placement({ timeoutMs, signal })
      const within = { timeoutMs: (kinds.length + 1) * timeoutMs, signal }
      return ask({ operation: 'verify', restore, verifyMs: timeoutMs }, within)
    },
  }
  return {
    admin,
    status: (within) => ask({ operation: 'status' }, within),
    close: () => hosts.close(),
  }
}

function objectionTo({ hasKeys }: StoreWelcome, address: string): QuorateError | undefined {
  if (hasKeys === false) return undefined
  const message = `${shownAddress(address)} serves only the custom stores of a key-value store: connect to its client port`
  return new QuorateError('NOT_SUPPORTED', message, { details: { hasKeys: true } })
}
