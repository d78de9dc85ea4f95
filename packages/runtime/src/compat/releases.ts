// Finds the hosts of release 0.2.0, whose replicas stop at a log entry with the effects of commands.
import { isQuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { Host } from '../api/host.ts'
import { FORWARD_SERVICE } from '../replica/forwarding.ts'

const TIMEOUT_MS = 1_000
/** A host can return with another release. */
const VALID_MS = 1_000

/** `silent`: the host has not responded. */
export type Release = 'current' | 'old' | 'silent'

const probes = new WeakMap<Host, Map<NodeId, { untilMs: number; release: Promise<Release> }>>()

/** Asks a peer. All groups of a host share the request. */
export function releaseOf(host: Host, peer: NodeId): Promise<Release> {
  if (!host.reachable(peer)) return Promise.resolve('silent')
  const known =
    probes.get(host) ?? new Map<NodeId, { untilMs: number; release: Promise<Release> }>()
  probes.set(host, known)
  const recent = known.get(peer)
  if (recent !== undefined && host.clock.now() < recent.untilMs) return recent.release
  const release = host
    .call(peer, FORWARD_SERVICE, new Uint8Array(0), { timeoutMs: TIMEOUT_MS })
    .then<Release, Release>(
      () => 'current',
      (error: unknown) => (isQuorateError(error, 'MALFORMED') ? 'old' : 'silent'),
    )
  known.set(peer, { untilMs: host.clock.now() + VALID_MS, release })
  return release
}
