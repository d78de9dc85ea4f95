// The checks of state machines that keep their state on disk. Such a state is not built again from the log, so neither a
// missing command nor a wrong entry below its index would ever be seen by the checks of applied entries.
import type {
  Effects,
  Entry,
  Input,
  LogIndex,
  NodeId,
  ReadReady,
  SnapshotMeta,
} from '@quorate/core'
import type { History } from './history.ts'
import { entryAt } from './log-image.ts'
import type { ReplicaModel } from './replica-model.ts'
import { hold } from './violation.ts'

/** Watches the kept states of one group. */
export class KeptJudge<M> {
  readonly #history: History
  /** The reads that have passed at a replica, and wait for its state. */
  readonly #reads = new Map<NodeId, readonly ReadReady[]>()
  readonly #withheld = new WeakSet<Entry>()

  /** For the group with this history. */
  constructor(history: History) {
    this.#history = history
  }

  /** Whether a replica has every command up to its applied index, or up to an earlier one. */
  hasCommands(replica: ReplicaModel<M>, index: LogIndex = replica.appliedIndex): boolean {
    return (replica.kept?.commandsUpTo() ?? 0) >= this.#history.commandsUpTo(index)
  }

  /** Whether a read has passed at a replica whose state has not reached it. */
  hasWaitingRead(id: NodeId): boolean {
    return (this.#reads.get(id)?.length ?? 0) > 0
  }

  /** A core has stopped, and its reads with it. */
  crashed(id: NodeId): void {
    this.#reads.delete(id)
  }

  /** A core has made a step. A read is served as soon as the state has reached its index. */
  stepped(replica: ReplicaModel<M>, input: Input<M>, effects: Effects<M>): void {
    const { id, appliedIndex } = replica
    const snapshot = effects.persist?.snapshot
    if (snapshot !== undefined) this.#history.checkPosition(id, snapshot)
    for (const entry of effects.apply) {
      const stored = entryAt(replica.written, entry.index)
      if (entry.kind === 'noop' && stored?.kind === 'command') this.#withheld.add(entry)
    }
    if (input.type === 'read' && input.mode === 'local') return
    if (effects.reads.length === 0 && !this.hasWaitingRead(id)) return
    const reads = [...(this.#reads.get(id) ?? []), ...effects.reads]
    for (const read of reads) {
      hold(
        read.index > appliedIndex || this.hasCommands(replica, read.index),
        'read-freshness',
        () =>
          `read ${read.id} at ${id} is served by a state that lacks commands up to ${read.index}`,
      )
    }
    this.#reads.set(
      id,
      reads.filter(({ index }) => index > appliedIndex),
    )
  }

  /** Whether a core has delivered a no-op for a command of its log, since its state may lack earlier ones. */
  isWithheld(entry: Entry): boolean {
    return this.#withheld.has(entry)
  }

  /** A state has applied an entry that the history knows. */
  applied(replica: ReplicaModel<M>, { kind, index }: Entry): void {
    hold(
      kind !== 'command' || this.hasCommands(replica),
      'state-machine-safety',
      () => `${replica.id} applied command ${index} to a state that lacks earlier ones`,
    )
  }

  /** A state was replaced by the snapshot of another replica. */
  installed(replica: ReplicaModel<M>, { index }: SnapshotMeta): void {
    hold(
      this.hasCommands(replica),
      'snapshot-content',
      () => `${replica.id} installs a snapshot at ${index} that lacks commands`,
    )
  }

  /** A replica has no more work: what it newly takes for committed, and will not apply again, must be so. */
  settled(replica: ReplicaModel<M>): void {
    const { id, seen, written, kept } = replica
    const known = Math.min(kept?.startIndex ?? 0, this.#history.length)
    if (seen.commitIndex >= known) return
    const { commitIndex, epoch } = replica.running.status()
    const first = Math.max(seen.commitIndex, written.snapshot?.index ?? 0) + 1
    for (let index = first; index <= Math.min(commitIndex, known); index++) {
      const entry = entryAt(written, index)
      if (entry !== undefined) this.#history.applied(id, entry, epoch)
    }
  }
}
