// Remembers why peers do not work with this host, for health reports and timeouts, and logs each lasting outage once.
import { membersOf } from '@quorate/core'
import type {
  Clock,
  ConsensusFactory,
  GroupId,
  Logger,
  Membership,
  NodeId,
  Replica,
  Timer,
  Transport,
} from '@quorate/core'
import type { UnreachablePeer } from '../api/host.ts'

/** The number of peers that one message names. */
const SHOWN_MAX = 4
/** Hosts that start one after the other, or restart, are connected sooner. */
const LOG_AFTER_MS = 10_000

interface Context {
  readonly clock: Clock
  readonly logger: Logger
  readonly transport: Pick<Transport, 'knowsPeer'>
  /** The connected hosts. */
  readonly peers: ReadonlySet<NodeId>
  readonly replicas: ReadonlyMap<GroupId, Pick<Replica, 'consensus'>>
}

/** The time since a peer was last connected. */
interface Outage {
  readonly timer: Timer
  isLogged?: boolean
  refusal?: string
  /** Set if a dial has failed since the last refusal, which may still apply. */
  dialFailure?: string | undefined
}

export class PeerFaults {
  readonly #context: Context
  readonly #outages = new Map<NodeId, Outage>()
  /** For each open group, the peers whose last message came from another algorithm, or whose quorum options differ. */
  readonly #ofGroups = new Map<GroupId, Map<NodeId, string>>()
  readonly #watchesAll: boolean
  #isClosed = false

  /**
   * @param watchesAll - whether an outage is also logged if the transport gives no cause. Only the default logger needs
   * that, so a simulation, which passes a logger, gets no timers for its partitions.
   */
  constructor(context: Context, watchesAll: boolean) {
    this.#context = context
    this.#watchesAll = watchesAll
  }

  onRefused(peer: NodeId, refusal: string): void {
    this.#note(peer, { refusal, dialFailure: undefined })
  }

  onDialFailed(peer: NodeId, dialFailure: string): void {
    this.#note(peer, { dialFailure })
  }

  onPeer(peer: NodeId, state: 'reachable' | 'unreachable'): void {
    if (state === 'unreachable') {
      if (this.#watchesAll && this.#isMember(peer)) this.#note(peer)
      return
    }
    if (this.#outages.get(peer)?.isLogged === true)
      this.#context.logger.warn({ alarmEnded: 'peer', peer }, `connected to peer ${peer} again`)
    this.#endOutage(peer)
    // The peer may have restarted with other options.
    for (const peers of this.#ofGroups.values()) peers.delete(peer)
  }

  /** Watches the members of a replica, because a transport need not report a peer that has never connected. */
  onOpened(replica: Pick<Replica, 'consensus'>): void {
    if (!this.#watchesAll) return
    const { id, membership } = replica.consensus()
    for (const peer of membersOf(membership)) if (peer !== id) this.#note(peer)
  }

  /** The operator has removed a peer. If it is added again, its outage is a new one. */
  onRemoved(peer: NodeId): void {
    this.#endOutage(peer)
  }

  onOtherAlgorithm(group: GroupId, peer: NodeId, { name, wireVersion }: ConsensusFactory): void {
    const reason = `host ${peer} runs group "${group}" with another algorithm than ${name} (wire version ${wireVersion}): use the same consensus on every host`
    this.onOtherOptions(group, peer, reason)
  }

  onOtherOptions(group: GroupId, peer: NodeId, reason: string): void {
    const peers = this.#ofGroups.get(group) ?? new Map<NodeId, string>()
    if (peers.has(peer)) return
    // The same mistake usually affects every group.
    const isFirst = ![...this.#ofGroups.values()].some((each) => each.has(peer))
    this.#ofGroups.set(group, peers.set(peer, reason))
    this.#context.logger.warn({ ...(isFirst && { alarm: 'peer' }), group, peer }, reason)
  }

  onSameAlgorithm(group: GroupId, peer: NodeId): void {
    if (this.#ofGroups.size > 0) this.#ofGroups.get(group)?.delete(peer)
  }

  onClosed(group: GroupId): void {
    this.#ofGroups.delete(group)
  }

  /** The disconnected peers for which the transport has given a cause, sorted by ID. */
  unreachable(): readonly UnreachablePeer[] {
    return [...this.#outages.keys()].sort().flatMap((peer) => {
      const message = this.#causeOf(peer)
      return message === undefined ? [] : { peer, message }
    })
  }

  /** Whether a member of a group is running, but does not work with this host. */
  isRefused(group: GroupId, membership: Membership): boolean {
    const refusing = [...this.#outages].flatMap(([peer, { refusal }]) => (refusal ? peer : []))
    const peers = [...refusing, ...(this.#ofGroups.get(group)?.keys() ?? [])]
    return peers.some((peer) => isAmong(membersOf(membership), peer))
  }

  /** The causes for some hosts, or for all peers if `hosts` is empty, as it is for a joining replica. */
  causes(hosts: readonly NodeId[], group: GroupId = ''): readonly string[] {
    const ofTransport = this.unreachable().map(({ peer, message }) => [peer, message] as const)
    const causes = [...new Map([...(this.#ofGroups.get(group) ?? []), ...ofTransport])]
      .filter(([peer]) => isAmong(hosts, peer))
      .map(([, cause]) => cause)
    const more = causes.length > SHOWN_MAX ? ['host.health() lists further unreachable peers'] : []
    // A clause about this host, such as its bind address, is part of the cause of every peer.
    return [...new Set(causes.slice(0, SHOWN_MAX).flatMap((each) => each.split('; '))), ...more]
  }

  close(): void {
    this.#isClosed = true
    for (const { timer } of this.#outages.values()) timer.cancel()
  }

  #note(peer: NodeId, facts: Omit<Outage, 'timer'> = {}): void {
    const { clock, peers } = this.#context
    // While the peer is connected, a refusal concerns another process with its name.
    if (this.#isClosed || peers.has(peer)) return
    const outage = this.#outages.get(peer) ?? {
      timer: clock.setTimer(LOG_AFTER_MS, () => this.#log(peer)),
    }
    this.#outages.set(peer, { ...outage, ...facts })
  }

  #endOutage(peer: NodeId): void {
    this.#outages.get(peer)?.timer.cancel()
    this.#outages.delete(peer)
  }

  /** Also forgets a peer that has been removed. */
  #causeOf(peer: NodeId): string | undefined {
    const { refusal, dialFailure } = this.#outages.get(peer) ?? {}
    if (refusal === undefined && dialFailure === undefined) return undefined
    if (this.#context.transport.knowsPeer?.(peer) === false && !this.#isMember(peer)) {
      this.#endOutage(peer)
      return undefined
    }
    return refusal && dialFailure ? `${refusal}; ${dialFailure}` : (refusal ?? dialFailure)
  }

  #isMember(peer: NodeId): boolean {
    for (const replica of this.#context.replicas.values())
      if (membersOf(replica.consensus().membership).includes(peer)) return true
    return false
  }

  #log(peer: NodeId): void {
    const cause = this.#causeOf(peer)
    // The peer has been removed.
    if (cause === undefined && !this.#isMember(peer)) return void this.#outages.delete(peer)
    this.#note(peer, { isLogged: true })
    this.#context.logger.warn(
      { alarm: 'peer', peer },
      `no connection to peer ${peer} for ${LOG_AFTER_MS / 1_000} s: ${cause ?? 'check that it is running and has the address of this host'}`,
    )
  }
}

function isAmong(hosts: readonly NodeId[], peer: NodeId): boolean {
  return hosts.length === 0 || hosts.includes(peer)
}
