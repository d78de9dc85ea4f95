// The connected peers whose release is too old to share a cluster. Their replicas would skip commands that they do not know.
import type { NodeId } from '@quorate/core'
import { VERSION } from '../version.ts'

/** The oldest release from which hosts can be upgraded one at a time. */
const OLDEST_PEER = '0.8.0'

/** A version without a number, such as `unknown`, is too old. A prerelease counts as its release. */
function isTooOld(version: string): boolean {
  const own = /^\d+\.\d+\.\d+/.exec(version)?.[0].split('.').map(Number)
  if (own === undefined) return version !== VERSION
  const oldest = OLDEST_PEER.split('.').map(Number)
  const order = own.map((part, at) => part - (oldest[at] ?? 0)).find((by) => by !== 0) ?? 0
  // A snapshot build may have any number, and must still accept its own kind.
  return order < 0 && version !== VERSION
}

/**
 * Only what a peer has reported on its current connection counts. A stored version, or one that another host has
 * passed on, may date from before the peer's upgrade.
 */
export class OldPeers {
  readonly #reasons = new Map<NodeId, string>()

  /** Whether a peer must be ignored. */
  has(peer: NodeId): boolean {
    return this.#reasons.has(peer)
  }

  /** Takes the version that a peer has reported. Returns cause and remedy if that begins a refusal. */
  onReport(peer: NodeId, version: string): string | undefined {
    if (this.has(peer) || !isTooOld(version)) return undefined
    const reason =
      `host ${peer} runs release ${version}, and this host can share a cluster only with ${OLDEST_PEER} or later: ` +
      `upgrade to ${OLDEST_PEER} first, or stop all hosts and upgrade them together`
    this.#reasons.set(peer, reason)
    return reason
  }

  /** The connection has ended or was replaced, so the peer may run another release. */
  forget(peer: NodeId): void {
    this.#reasons.delete(peer)
  }

  /** Cause and remedy if the other hosts are no majority. A minority of old peers leaves this host healthy. */
  obstacle(hosts: readonly NodeId[]): string | undefined {
    const reasons = hosts.flatMap((host) => this.#reasons.get(host) ?? [])
    return reasons.length * 2 >= hosts.length ? reasons[0] : undefined
  }
}
