// An operator's requests to administer the cluster. This module parses a request, describes it for
// the permission check, and calls the matching method of `cluster.admin`.
import { QuorateError, checkId, decodeUtf8, isId } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import type { ClientOperation } from '../../api/status.ts'
import { operatorStatus } from '../../sets/operator-status.ts'
import type { KeylessCluster } from '../../sets/operator-status.ts'
import { checkSize } from './protocol.ts'
import { malformed } from './untrusted.ts'

const REQUEST_BYTES_MAX = 4_096
const VERIFY_MS_MAX = 3_600_000

/** An operator's request about the cluster, as passed to the `allowCluster` permission check. */
export interface ClusterAction {
  /**
   * Either `'status'`, or the name of the `cluster.admin` method that the request calls. Later
   * releases may add operations.
   */
  readonly operation:
    | 'status'
    | 'placement'
    | 'verify'
    | 'join'
    | 'cordon'
    | 'drain'
    | 'leave'
    | 'pause'
    | 'resume'
    | 'setReplicas'
    | 'setConsensus'
    | 'reshard'
    | 'forget'
    | 'abandonRestore'
    | 'reportProgress'
  /**
   * Whether the request changes nothing. This is true only for `status` and `placement`. `verify`
   * is not read-only, because it writes to every shard's log even if its `restore` option is false.
   */
  readonly isReadOnly: boolean
  /** The host that is added, cordoned, drained or removed. */
  readonly host?: NodeId | undefined
}

/**
 * An operation and its arguments. Each operation reads only the fields that it needs. Their values
 * are validated by the `cluster.admin` method that the operation calls.
 */
export interface ClusterRequest extends Pick<ClusterAction, 'operation' | 'host'> {
  /**
   * The idempotency key of a request that changes the cluster. It lets the client safely retry the
   * request on another host.
   */
  readonly key?: string | undefined
  readonly address?: string | undefined
  /** The number of replicas for `setReplicas`, or the number of shards for `reshard`. */
  readonly count?: number | undefined
  /**
   * For `setConsensus`, the name of the consensus algorithm. For `reshard`, the name of the store.
   * For `forget`, the name of the shard kind or service to remove, such as `store-seats`.
   */
  readonly name?: string | undefined
  readonly force?: boolean | undefined
  readonly restore?: boolean | undefined
  /**
   * The time that `verify` may spend on each store. The request's own timeout is not used for this,
   * because that timeout has a maximum that may be too short.
   */
  readonly verifyMs?: number | undefined
  readonly work?: ClientOperation | undefined
}

type Run = (
  cluster: KeylessCluster,
  request: ClusterRequest,
  options: CallOptions & { readonly operation: string | undefined },
) => Promise<unknown>

const hostIn = ({ host }: ClusterRequest): NodeId => checkId(host as string, "a host's id")

const OPERATIONS: Readonly<Record<ClusterAction['operation'], Run>> = {
  status: (cluster, _, options) => operatorStatus(cluster, options),
  placement: ({ admin }, _, options) => admin.placement(options),
  verify: ({ admin }, { restore, verifyMs }, { signal, timeoutMs }) =>
    admin.verify({
      restore: restore === true,
      timeoutMs: verifyMs === undefined ? timeoutMs : Math.min(verifyMs, VERIFY_MS_MAX),
      signal,
    }),
  join: ({ admin }, request, options) =>
    admin.join(hostIn(request), { ...options, address: request.address }),
  cordon: ({ admin }, request, options) => admin.cordon(hostIn(request), options),
  drain: ({ admin }, request, options) => admin.drain(hostIn(request), options),
  leave: ({ admin }, request, options) => admin.leave(hostIn(request), options),
  pause: ({ admin }, _, options) => admin.pause(options),
  resume: ({ admin }, _, options) => admin.resume(options),
  setReplicas: ({ admin }, { count }, options) => admin.setReplicas(count as number, options),
  setConsensus: ({ admin }, { name }, options) => admin.setConsensus(name as string, options),
  reshard: ({ admin }, { count, name, force }, options) =>
    admin.reshard(count as number, { ...options, store: name, force }),
  abandonRestore: ({ admin }, _, options) => admin.abandonRestore(options),
  reportProgress: ({ admin }, { work }, options) =>
    admin.reportProgress(work as ClientOperation, options),
  forget: ({ admin }, { name }, options) => admin.forget(name as string, options),
}

const FIELD_TYPES = {
  host: 'string',
  key: 'string',
  address: 'string',
  count: 'number',
  name: 'string',
  force: 'boolean',
  restore: 'boolean',
  verifyMs: 'number',
} as const

/**
 * @throws QuorateError `LIMIT_EXCEEDED` if the request is too large, `MALFORMED` if it is invalid,
 *   or `NOT_SUPPORTED` if this release does not know the operation
 */
export function parseClusterRequest(payload: Uint8Array): ClusterRequest {
  checkSize(payload.length, REQUEST_BYTES_MAX)
  let fields: Partial<Record<string, unknown>> | null
  try {
    fields = JSON.parse(decodeUtf8(payload)) as typeof fields
  } catch {
    throw malformed('a cluster request must be JSON')
  }
  const operation = fields?.['operation']
  if (fields === null || !isId(operation)) throw malformed('a cluster request needs an operation')
  if (!Object.hasOwn(OPERATIONS, operation))
    throw new QuorateError('NOT_SUPPORTED', `this host has no operation ${operation}: upgrade it`)
  for (const [name, type] of Object.entries(FIELD_TYPES))
    if (fields[name] !== undefined && typeof fields[name] !== type)
      throw malformed(`${name} must be a ${type}`)
  return fields as unknown as ClusterRequest
}

export function clusterActionOf({ operation, host }: ClusterRequest): ClusterAction {
  const isReadOnly = operation === 'status' || operation === 'placement'
  const isAboutHost = ['join', 'cordon', 'drain', 'leave'].includes(operation)
  return { operation, isReadOnly, ...(isAboutHost && { host }) }
}

export function runClusterRequest(
  cluster: KeylessCluster,
  request: ClusterRequest,
  options: CallOptions,
): Promise<unknown> {
  return OPERATIONS[request.operation](cluster, request, { ...options, operation: request.key })
}
