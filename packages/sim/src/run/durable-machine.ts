// Wraps a durable state machine under test, which starts from its files and may crash in the middle of any call.
import type { Command, DurableStateMachine, LogIndex } from '@quorate/core'
import type { OnApplied } from './machine.ts'
import { WatchedMachine } from './machine.ts'

/**
 * The commands of one group, applied to a state machine in memory before any replica applies them: a replica may make a
 * command durable and crash before it returns the result.
 */
export class Reference {
  readonly #machine: WatchedMachine
  readonly #indexes: LogIndex[] = []
  #applied: Promise<unknown> = Promise.resolve()

  constructor(machine: WatchedMachine) {
    this.#machine = machine
  }

  /** Applies those of the commands that are new. */
  async apply(commands: readonly Command[]): Promise<void> {
    const fresh = commands.filter(({ index }) => index > (this.#indexes.at(-1) ?? 0))
    this.#indexes.push(...fresh.map(({ index }) => index))
    if (fresh.length > 0) this.#applied = this.#applied.then(() => this.#machine.apply(fresh))
    await this.#applied
  }

  /** The index of the last command up to `index`. */
  commandAt(index: LogIndex): LogIndex {
    return this.#indexes.findLast((each) => each <= index) ?? 0
  }
}

/** A durable state machine whose results and answers carry their index. */
export class WatchedDurableMachine extends WatchedMachine implements DurableStateMachine {
  readonly snapshots = 'on-demand'
  readonly appliedIndex: LogIndex
  readonly #inner: DurableStateMachine
  readonly #reference: Reference
  #last: Promise<unknown> = Promise.resolve()

  constructor(inner: DurableStateMachine, reference: Reference, onApplied: OnApplied) {
    super(inner, onApplied, reference.commandAt(inner.appliedIndex))
    this.appliedIndex = inner.appliedIndex
    this.#inner = inner
    this.#reference = reference
  }

  override apply(commands: readonly Command[]): Promise<readonly Uint8Array[]> {
    return this.#inTurn(async () => {
      await this.#reference.apply(commands)
      return super.apply(commands)
    })
  }

  override query(query: Uint8Array): Promise<Uint8Array> {
    return this.#inTurn(() => super.query(query))
  }

  override restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#inTurn(() => super.restore(chunks))
  }

  async flush(index: LogIndex): Promise<void> {
    await this.#inner.flush(index)
  }

  /** A query that overlaps a change would have no known index. */
  #inTurn<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#last.then(job, job)
    this.#last = result
    return result
  }
}
