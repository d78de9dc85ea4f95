// Decides whether the groups of a host have a quorum. That a replica knows no leader does not prove
// a loss: on a slow link, the heartbeats of a working leader wait behind megabytes of entries, and
// overloaded hosts miss their election deadlines. So the host asks the other voters for their roles.
import type { GroupId, NodeId, Replica, Unsubscribe } from '@quorate/core'
import { decodeUtf8, encodeUtf8, majority } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { isAvailable, reachesQuorum } from '../hosts/availability.ts'

/** Responds with a JSON array of the host's groups, each with its {@link QuorumRole}. */
const SERVICE = 'quorate-roles'
/** The response waits behind the same entries as the heartbeats: 150 MB at 4 Mbit/s. */
const RESPONSE_TIMEOUT_MS = 300_000

/**
 * - `led`: the group has a leader.
 * - `leaderless`: it has none, although a majority of its voters responds and has its data.
 * - `lost`: there is no such majority.
 * - `unknown`: a response is still on its way, the group has just committed entries, or only a peer hears its leader.
 */
export type GroupState = 'led' | 'leaderless' | 'lost' | 'unknown'

/** A `follower` knows a leader, and a `member` does not. `none`: the replica has failed or has lost its data. */
type QuorumRole = 'leader' | 'follower' | 'member' | 'none'

/** A peer that was asked for its roles. */
interface Peer {
  /** Its last response; `undefined` before the first. */
  roles: ReadonlyMap<GroupId, QuorumRole> | undefined
  isAwaited: boolean
  /** What it had sent by the previous observation. */
  receivedBytes: number | undefined
}

/** The replicas that knew no leader when they were last observed, although their group seemed to work. */
const lagging = new WeakSet<Replica>()

/** Whether a replica's group is unavailable, by the local state and the last responses of its voters. */
export function isGroupUnavailable(host: Host, replica: Replica): boolean {
  return !isAvailable(host, replica) && !lagging.has(replica)
}

/** Observes the quorums of one host's groups. It sends no request while all of them have a leader. */
export class QuorumCheck {
  readonly #host: Host
  readonly #stopServing: Unsubscribe
  readonly #closed = new AbortController()
  readonly #peers = new Map<NodeId, Peer>()
  readonly #commitIndexes = new WeakMap<Replica, number>()

  constructor(host: Host) {
    this.#host = host
    this.#stopServing = host.serve(SERVICE, () =>
      encodeUtf8(JSON.stringify(host.replicas().map((each) => [each.group, roleOf(host, each)]))),
    )
  }

  /** Returns the state of each group, and requests the roles for the next call. */
  observe(): readonly (readonly [GroupId, GroupState])[] {
    const toAsk = new Set<NodeId>()
    const states = this.#host
      .replicas()
      .map((replica) => [replica.group, this.#stateOf(replica, toAsk)] as const)
    for (const id of toAsk) this.#ask(id)
    for (const [id, peer] of this.#peers) {
      if (peer.isAwaited) peer.receivedBytes = this.#host.receivedBytes(id)
      else this.#peers.delete(id)
    }
    return states
  }

  close(): void {
    this.#stopServing()
    this.#closed.abort()
  }

  #stateOf(replica: Replica, toAsk: Set<NodeId>): GroupState {
    const host = this.#host
    const { commitIndex, membership } = replica.consensus()
    const hasCommitted = commitIndex > (this.#commitIndexes.get(replica) ?? commitIndex)
    this.#commitIndexes.set(replica, commitIndex)
    lagging.delete(replica)
    if (isAvailable(host, replica)) return 'led'
    if (replica.status !== 'open' || !reachesQuorum(host, replica)) return 'lost'
    const quorums = [membership.voters, membership.outgoing].filter((ids) => ids.length > 0)
    // An empty replica does not know its voters yet.
    if (quorums.length === 0) quorums.push([host.id, ...host.reachablePeers()])
    for (const id of quorums.flat()) if (id !== host.id) toAsk.add(id)
    const roles = quorums.map((ids) => ids.map((id) => this.#roleAt(id, replica)))
    const state = stateByRoles(roles, hasCommitted)
    if (state === 'led' || state === 'unknown') lagging.add(replica)
    return state
  }

  /**
   * Only a peer whose frames keep arriving gets time to respond. A frozen host keeps its connection
   * for a while, and waiting for it would delay the report of a real loss.
   */
  #roleAt(id: NodeId, replica: Replica): QuorumRole | undefined {
    if (id === this.#host.id) return roleOf(this.#host, replica)
    const peer = this.#peers.get(id)
    if (peer === undefined || peer.receivedBytes === this.#host.receivedBytes(id)) return 'none'
    return peer.roles && (peer.roles.get(replica.group) ?? 'none')
  }

  #ask(id: NodeId): void {
    const peer = this.#peers.get(id) ?? { roles: undefined, isAwaited: false, receivedBytes: 0 }
    this.#peers.set(id, peer)
    if (peer.isAwaited) return
    peer.isAwaited = true
    const record = (roles: readonly [GroupId, QuorumRole][]): void => {
      peer.roles = new Map(roles)
      peer.isAwaited = false
    }
    const options = { timeoutMs: RESPONSE_TIMEOUT_MS, signal: this.#closed.signal }
    this.#host
      .call(id, SERVICE, new Uint8Array(0), options)
      .then((response) => record(JSON.parse(decodeUtf8(response)) as [GroupId, QuorumRole][]))
      // The peer is unreachable, or does not run the service.
      .catch(() => record([]))
  }
}

/** @param quorums - the roles of each set of voters; `undefined` until a voter responds */
function stateByRoles(
  quorums: readonly (QuorumRole | undefined)[][],
  hasCommitted: boolean,
): GroupState {
  const roles = new Set(quorums.flat())
  if (roles.has('leader')) return 'led'
  if (hasCommitted || roles.has(undefined)) return 'unknown'
  const hasMajority = quorums.every(
    (all) => all.filter((role) => role !== 'none').length >= majority(all.length),
  )
  if (hasMajority) return 'leaderless'
  // Peers share this host's link, so the entries from one peer can make the leader look silent.
  return roles.has('follower') ? 'unknown' : 'lost'
}

function roleOf(host: Host, replica: Replica): QuorumRole {
  const { role, isJoining, membership } = replica.consensus()
  if (replica.status !== 'open' || isJoining === true || membership.voters.length === 0)
    return 'none'
  if (!isAvailable(host, replica)) return 'member'
  return role === 'leader' ? 'leader' : 'follower'
}
