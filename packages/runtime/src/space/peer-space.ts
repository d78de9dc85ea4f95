// Hosts tell each other when they are low on disk space. Followers accept all entries, so a leader with a larger disk
// would otherwise fill their disks, and they could not store a delete.
import type { Clock, Entry, HostStorage, Membership, NodeId } from '@quorate/core'
import { majority, membersOf, QuorateError } from '@quorate/core'
import { unwrapCommand } from '../lanes/envelope.ts'
import type { Calls } from '../rpc/calls.ts'
import { ignore } from '../time/waiting.ts'
import { innerMessage } from '../switchable/messages.ts'

/** The service that receives the notices. */
export const SPACE_SERVICE = 'quorate-space'

/** A notice expires unless it is repeated: its sender may have restarted on a larger disk. */
const NOTICE_MS = 5_000
/** Votes, heartbeats and snapshot offers are smaller. */
const BACKLOG_MESSAGE_BYTES = 65_536

/** What the notices need of their host. */
export interface PeerSpaceContext {
  readonly id: NodeId
  readonly clock: Clock
  readonly calls: Pick<Calls, 'call'>
  readonly storage: Pick<HostStorage, 'space' | 'spaceLow'>
  /** The connected hosts. */
  readonly peers: ReadonlySet<NodeId>
}

/** The refusal of a command that may grow the state. `details.quorum`: another leader would refuse it too. */
export function lowOnSpace(hosts: readonly NodeId[], quorum: boolean): QuorateError {
  const disks =
    hosts.length === 1
      ? `disk of host ${hosts.join()} is`
      : `disks of hosts ${hosts.join(', ')} are`
  return new QuorateError(
    'NO_SPACE',
    `the ${disks} full or nearly so; free space by deleting data or enlarging the volume, and writes resume automatically`,
    { details: { hosts, quorum } },
  )
}

/** Raft and Paxos send commands in `entries`. A message that cannot be inspected counts as growth. */
function carriesGrowth(message: unknown, mayGrow: (command: Uint8Array) => boolean): boolean {
  try {
    const { entries } = innerMessage(message) as { readonly entries?: readonly Entry[] }
    const grows = ({ kind, payload }: Entry): boolean =>
      kind === 'command' && mayGrow(unwrapCommand(undefined, payload).command)
    return entries?.some(grows) ?? true
  } catch {
    return true
  }
}

/** Which hosts are low on space. */
export class PeerSpace {
  readonly #context: PeerSpaceContext
  readonly #lowUntil = new Map<NodeId, number>()
  #wasLow = false

  constructor(context: PeerSpaceContext) {
    this.#context = context
  }

  /** Notifies the peers while this host is low on space, and once when that ends. */
  announce(): void {
    const { clock, calls, storage, peers } = this.#context
    for (const [peer, until] of this.#lowUntil)
      if (until <= clock.now()) this.#lowUntil.delete(peer)
    if (!storage.spaceLow && !this.#wasLow) return
    this.#wasLow = storage.spaceLow
    const notice = Uint8Array.of(Number(this.#wasLow))
    for (const peer of peers)
      calls.call(peer, SPACE_SERVICE, notice, { timeoutMs: NOTICE_MS }).catch(ignore)
  }

  /** Handles the notice of a peer. */
  receive(from: NodeId, notice: Uint8Array): Uint8Array {
    if (notice[0] === 1) this.#lowUntil.set(from, this.#context.clock.now() + NOTICE_MS)
    else this.#lowUntil.delete(from)
    return new Uint8Array(0)
  }

  /** Those of `hosts` that have announced low space. A host that is down does not count: it receives nothing. */
  lowAmong(hosts: readonly NodeId[]): readonly NodeId[] {
    const { id, storage } = this.#context
    return hosts.filter((host) => this.#isLow(host) && (host !== id || storage.space !== undefined))
  }

  /**
   * The members for whose sake every leader refuses growth.
   *
   * @param knowsGrowth - whether the group tells growth from deletes. Otherwise all commands are refused, so only hosts count
   * that a quorum needs.
   */
  blocking(membership: Membership, knowsGrowth: boolean): readonly NodeId[] | undefined {
    const { id, storage, peers } = this.#context
    if (this.#lowUntil.size === 0 && !storage.spaceLow) return undefined
    const members = knowsGrowth ? this.lowAmong(membersOf(membership)) : []
    if (members.length > 0) return members
    const { voters } = membership
    const present = voters.filter((voter) => voter === id || peers.has(voter))
    const low = present.filter((voter) => this.#isLow(voter))
    return low.length > 0 && present.length - low.length < majority(voters.length) ? low : undefined
  }

  /**
   * Whether a follower stops catching up, because half of its low-water mark is used. Leaders accept growth while a host is
   * down, so the backlog may not fit. A follower that its group needs for a quorum continues. Deletes may use
   * another quarter: puts stay refused until they have freed this disk.
   */
  defersBacklog(
    message: unknown,
    messageBytes: number,
    { voters, outgoing }: Membership,
    mayGrow: (command: Uint8Array) => boolean,
  ): boolean {
    const { storage, peers } = this.#context
    const { space } = storage
    if (messageBytes < BACKLOG_MESSAGE_BYTES || space === undefined || !storage.spaceLow)
      return false
    const others = voters.filter((voter) => peers.has(voter) && !this.#isLow(voter))
    if (outgoing.length > 0 || others.length < majority(voters.length)) return false
    return space.measure() < space.lowWaterBytes / (carriesGrowth(message, mayGrow) ? 2 : 4)
  }

  #isLow(host: NodeId): boolean {
    const { id, clock, storage, peers } = this.#context
    if (host === id) return storage.spaceLow
    return peers.has(host) && clock.now() < (this.#lowUntil.get(host) ?? -Infinity)
  }
}
