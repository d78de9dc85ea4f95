// Remembers why running peers do not work with this host, so that health reports and timeouts can give the reason.
import { membersOf } from '@quorate/core'
import type { ConsensusFactory, GroupId, Logger, Membership, NodeId } from '@quorate/core'

/** The number of peers that one message names. */
const SHOWN_MAX = 3

export class Refusals {
  readonly #connected: ReadonlySet<NodeId>
  readonly #logger: Logger
  /** The last refusal of each peer that has not connected since. */
  readonly #ofTransport = new Map<NodeId, string>()
  /** For each open group, the peers whose last message came from another algorithm. */
  readonly #ofGroups = new Map<GroupId, Map<NodeId, string>>()

  constructor(connected: ReadonlySet<NodeId>, logger: Logger) {
    this.#connected = connected
    this.#logger = logger
  }

  onRefused(peer: NodeId, reason: string): void {
    // While the peer is connected, the refusal concerns another process with its name.
    if (!this.#connected.has(peer)) this.#ofTransport.set(peer, reason)
  }

  /** The peer may have restarted with other options. */
  onConnected(peer: NodeId): void {
    this.#ofTransport.delete(peer)
    for (const peers of this.#ofGroups.values()) peers.delete(peer)
  }

  onOtherAlgorithm(group: GroupId, peer: NodeId, { name, wireVersion }: ConsensusFactory): void {
    const peers = this.#ofGroups.get(group) ?? new Map<NodeId, string>()
    if (peers.has(peer)) return
    const reason = `host ${peer} runs group "${group}" with another algorithm than ${name} (wire version ${wireVersion}): use the same consensus on every host`
    this.#ofGroups.set(group, peers.set(peer, reason))
    this.#logger.warn({ group, peer }, reason)
  }

  onSameAlgorithm(group: GroupId, peer: NodeId): void {
    if (this.#ofGroups.size > 0) this.#ofGroups.get(group)?.delete(peer)
  }

  onClosed(group: GroupId): void {
    this.#ofGroups.delete(group)
  }

  /** Describes the refusals of a group's members, or of all peers while a joining replica knows no members. */
  describe(group: GroupId, membership: Membership): string | undefined {
    const members = membersOf(membership)
    const reasons = [...new Map([...(this.#ofGroups.get(group) ?? []), ...this.#ofTransport])]
      .filter(([peer]) => members.length === 0 || members.includes(peer))
      .map(([, reason]) => reason)
    return reasons.length === 0 ? undefined : reasons.slice(0, SHOWN_MAX).join('; ')
  }
}
