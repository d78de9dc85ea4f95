// Remembers the disks that peers have replaced, in a host record. Such a disk lacks the votes and writes of its successor (ADR 103).
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Logger, NodeId } from '@quorate/core'
import type { GuardHandle } from '../api/guard.ts'

/** The name of the host record. */
export const PEER_DISKS = 'quorate-disks'
/** A container without a volume has a new disk at every start. Its first disk is always remembered. */
const REPLACED_MAX = 64

interface DisksContext extends Pick<GuardHandle, 'read' | 'write'> {
  readonly logger: Logger
  /** Whether the host runs groups that rely on this record. A store has its own. */
  readonly isNeeded: () => boolean
}

interface Disks {
  readonly current?: string | undefined
  readonly replaced: readonly string[]
}

interface DisksRecord {
  readonly format: number
  readonly peers: readonly (readonly [NodeId, Disks])[]
}

export class PeerDisks {
  readonly #context: DisksContext
  readonly #peers = new Map<NodeId, Disks>()
  /** The peers that have changed their disk, or were refused, since this host started. */
  readonly #noticed = new Set<NodeId>()
  #saving: Promise<void> = Promise.resolve()
  #isChanged = false
  #isClosed = false

  constructor(context: DisksContext) {
    this.#context = context
  }

  /** Other hosts remember the disks too, so an unreadable record does not prevent a start. */
  async load(): Promise<void> {
    try {
      const bytes = await this.#context.read()
      if (bytes === undefined) return
      const { format, peers } = JSON.parse(decodeUtf8(bytes)) as DisksRecord
      for (const [peer, { current, replaced }] of format === 1 ? peers : [])
        this.#peers.set(peer, { current, replaced: [...replaced] })
    } catch (error) {
      this.#context.logger.warn({ error }, 'the disks of peers could not be read')
    }
  }

  /** A storage without an ID can replace a disk, but is not recognised when it returns. */
  onAccepted(peer: NodeId, disk: string | undefined): void {
    const { current, replaced: earlier = [] } = this.#peers.get(peer) ?? {}
    if (disk === current) return
    if (current !== undefined) this.#noticed.add(peer)
    const replaced = [...earlier, current ?? []].flat().filter((each) => each !== disk)
    if (replaced.length > REPLACED_MAX) replaced.splice(1, 1)
    this.#peers.set(peer, { current: disk, replaced })
    this.#onChanged()
  }

  faultOf(peer: NodeId, disk: string | undefined): string | undefined {
    if (disk === undefined || !this.#peers.get(peer)?.replaced.includes(disk)) return undefined
    this.#noticed.add(peer)
    return 'its disk was replaced: start it on the newer disk or an empty one; if the newer disk never voted, call setPeer for it on its peers'
  }

  /**
   * `setPeer` lets a disconnected peer return with any disk. Many programs also call it for every peer at each start,
   * so it counts only as a response to what this run has seen.
   */
  allowAny(peer: NodeId): void {
    if (!this.#noticed.delete(peer)) return
    this.#peers.set(peer, { current: this.#peers.get(peer)?.current, replaced: [] })
    this.#onChanged()
  }

  /** The operator has removed the peer. */
  forget(peer: NodeId): void {
    this.#noticed.delete(peer)
    if (this.#peers.delete(peer)) this.#onChanged()
  }

  /** Stores the changes, if the record is needed by now. */
  save(): void {
    if (this.#isChanged && !this.#isClosed && this.#context.isNeeded())
      this.#saving = this.#saving.then(() => this.#write())
  }

  /** Resolves once the pending writes have ended. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.#saving
  }

  #onChanged(): void {
    this.#isChanged = true
    this.save()
  }

  async #write(): Promise<void> {
    if (!this.#isChanged) return
    this.#isChanged = false
    const record: DisksRecord = { format: 1, peers: [...this.#peers] }
    try {
      await this.#context.write(encodeUtf8(JSON.stringify(record)))
    } catch (error) {
      this.#isChanged = true
      this.#context.logger.warn({ error }, 'the disks of peers could not be stored')
    }
  }
}
