// Hosts tell each other when they are low on disk space. Followers accept all entries, so a leader with a larger disk
// would otherwise fill the disks of a majority, which then could not commit a delete.
import type { Clock, HostStorage, NodeId } from '@quorate/core'
import { majority, QuorateError } from '@quorate/core'
import type { Calls } from '../rpc/calls.ts'
import { ignore } from '../time/waiting.ts'

/** The service that receives the notices. Release 0.1.0 refuses the call and sends none. */
export const SPACE_SERVICE = 'quorate-space'

/** A notice expires unless it is repeated: its sender may have restarted on a larger disk. */
const NOTICE_MS = 5_000

/** What the notices need of their host. */
export interface PeerSpaceContext {
  readonly id: NodeId
  readonly clock: Clock
  readonly calls: Pick<Calls, 'call'>
  readonly storage: Pick<HostStorage, 'spaceLow'>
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

  /** The voters that are low on space, if no quorum can be formed without them. */
  blocking(voters: readonly NodeId[]): readonly NodeId[] | undefined {
    const { id, clock, storage, peers } = this.#context
    if (this.#lowUntil.size === 0 && !storage.spaceLow) return undefined
    const present = voters.filter((voter) => voter === id || peers.has(voter))
    const low = present.filter((voter) =>
      voter === id ? storage.spaceLow : clock.now() < (this.#lowUntil.get(voter) ?? -Infinity),
    )
    return low.length > 0 && present.length - low.length < majority(voters.length) ? low : undefined
  }
}
