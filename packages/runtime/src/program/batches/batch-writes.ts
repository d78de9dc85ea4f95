// Tracks the writes of a batch of commands. Each write changes the replica's state in place, so
// that later commands of the batch see it. The write is also recorded as steps, which are JSON
// descriptions of changes. All writes are undone before the steps are proposed to the log, because
// only committed steps may change the state permanently.
//
// If a command exceeds its time limit, the batch is interrupted at an arbitrary instruction, even
// in synchronous code. Each write is therefore added to the undo list before it is made, and
// undoing a write twice is safe.
import { deleteText, setText } from '../../json/changes.ts'
import { Draft } from '../../json/draft.ts'
import type { AddedKeys } from '../../json/draft.ts'
import { quickCopy } from '../../json/quick-copy.ts'
import { footprint, withoutPrototypes } from '../../json/values.ts'
import type { Container } from '../../json/values.ts'
import type { Scope } from '../store/command-context.ts'
import { lineOf } from '../state/entries.ts'
import type { ProgramMachine } from '../state/machine.ts'
import { RECORD_ENTRY_BYTES_MAX } from '../store/indexes/entry-sizes.ts'
import type { StoredRecord } from '../store/records/record.ts'
import type { Savepoint } from '../state/state-form.ts'

const STEPS_PER_LINE = 2_048
const RECORDS_PATH = '["state"]'

export class BatchWrites {
  /** The total length of the recorded steps, in characters. */
  length = 0
  /** How much the writes have changed the estimated size of the state and its indexes, in bytes. */
  growth = 0
  /** The estimated bytes of the index entries that replicas must encode to apply the writes. */
  entryBytes = 0
  readonly #machine: ProgramMachine
  readonly #steps: string[] = []
  readonly #writes: Pick<Draft, 'undo'>[] = []
  /** The key and the size change of each completed write, at the same index as in `#writes`. */
  readonly #growths: (readonly [key: string | undefined, bytes: number])[] = []
  readonly #added: AddedKeys = new Map()

  constructor(machine: ProgramMachine) {
    this.#machine = machine
  }

  /** The steps, split into lines that are short enough to apply quickly. */
  *lines(): Generator<string> {
    for (let at = 0; at < this.#steps.length; at += STEPS_PER_LINE)
      yield lineOf(this.#steps.slice(at, at + STEPS_PER_LINE))
  }

  /** Adds the JSON of a step. */
  add(step: string): void {
    this.#steps.push(step)
    this.length += step.length
  }

  /**
   * Calls `write` with a draft, which is a proxy that records changes. The draft covers the scope
   * of `key`. In a store with `perKey`, the scope is one record's state and timers. Otherwise it is
   * the whole shard. Returns whether anything changed. If this method throws, the caller must call
   * `rollBack`.
   *
   * @param key - selects the record in a store with `perKey`
   * @param guardsAssigned - whether `write` runs a function of the application; see {@link Draft}
   */
  change(
    key: string | undefined,
    write: (scope: Scope) => unknown,
    guardsAssigned: boolean = false,
  ): boolean {
    const { tree, form, entrySizes } = this.#machine
    // The draft starts at the scope instead of the root of the shard's JSON tree. This saves
    // creating two proxies for each command on a record.
    const scope = form.scopeOf(this.#machine, key) as Container
    const draft = new Draft(scope, this.#added, guardsAssigned, tree.index, form.positionOf(key))
    // `write` may call other records, whose writes then follow this one.
    const at = this.#writes.push(draft) - 1
    write(draft.root)
    const { changes, growth } = draft.finish()
    for (const change of changes) this.add(change)
    const state = scope['state'] as Container | undefined
    let entryGrowth = 0
    if (key !== undefined && entrySizes && draft.hasWritten(state, entrySizes.roots)) {
      const former = entrySizes.bytesOf(key, state, (object, name) =>
        draft.formerValue(object, name),
      )
      entryGrowth = this.#replaceEntries(former, entrySizes.bytesOf(key, state))
    }
    this.#grow(at, key, growth + entryGrowth)
    return changes.length > 0
  }

  /** Returns a read-only draft that sees the keys which this batch has added and deleted. */
  readOnlyDraft(): Draft {
    const draft = new Draft({}, this.#added, false, this.#machine.tree.index)
    draft.finish()
    return draft
  }

  /**
   * Stores a copy of `record`, which must be JSON. If `record` is `undefined`, deletes the key's
   * record.
   */
  putRecord(key: string, record: StoredRecord | undefined): void {
    const records = this.#machine.state
    const [before, wasInPlace] = [this.#machine.records.get(key), key in records]
    const text = record && JSON.stringify(record)
    const after: unknown = text && (quickCopy(record) ?? withoutPrototypes(JSON.parse(text)))
    // To delete a record, set its property to `undefined` instead of removing it. The property then
    // keeps its position, so an undo restores the original order of the keys.
    const count = this.#writes.push({
      undo: () => void (wasInPlace ? (records[key] = before) : delete records[key]),
    })
    records[key] = after
    this.add(text === undefined ? deleteText(RECORDS_PATH, key) : setText(RECORDS_PATH, key, text))
    const growth = footprint(records, key, after) - footprint(records, key, before)
    const sizeOf = (one: StoredRecord | undefined): number =>
      this.#machine.entrySizes?.bytesOf(key, one?.state) ?? 0
    this.#grow(count - 1, key, growth + this.#replaceEntries(sizeOf(before), sizeOf(record)))
  }

  /**
   * Throws if the writes since a savepoint have left a record too large for an index.
   *
   * @param namesKey - whether the caller may learn the record's key
   */
  checkEntries(before: Savepoint, namesKey: boolean): void {
    if (this.entryBytes - before.entryBytes <= RECORD_ENTRY_BYTES_MAX) return
    const { entrySizes, records } = this.#machine
    for (const key of this.growthsSince(before).keys()) {
      const subject = namesKey ? `the record ${JSON.stringify(key)}` : 'a record'
      if (key !== null) entrySizes?.check(key, records.get(key)?.state, subject)
    }
  }

  /**
   * Returns the size change of each record since a savepoint, in bytes. A store without `perKey`
   * has no records, so the size change of the whole shard is listed under the key `null`.
   */
  growthsSince({ writes }: Savepoint): ReadonlyMap<string | null, number> {
    const growths = new Map<string | null, number>()
    for (const [key = null, bytes] of this.#growths.slice(writes, this.#writes.length)) {
      const scope = this.#machine.program.form === 'perKey' ? key : null
      growths.set(scope, (growths.get(scope) ?? 0) + bytes)
    }
    return growths
  }

  savepoint(): Savepoint {
    const { length, growth, entryBytes } = this
    return { writes: this.#writes.length, steps: this.#steps.length, length, growth, entryBytes }
  }

  /** Undoes the writes since a savepoint, and drops their steps. */
  rollBack({ writes, steps, length, growth, entryBytes }: Savepoint): void {
    this.undo(writes)
    this.#steps.length = steps
    this.length = length
    this.growth = growth
    this.entryBytes = entryBytes
  }

  /** Undoes all but the first `kept` writes. The recorded steps are kept for the log. */
  undo(kept: number = 0): void {
    for (; this.#writes.length > kept; this.#writes.pop()) this.#writes.at(-1)?.undo()
  }

  /** Counts the change of a record's entries from one size to another, and returns their growth. */
  #replaceEntries(formerBytes: number, bytes: number): number {
    this.entryBytes += Math.max(formerBytes, bytes)
    return bytes - formerBytes
  }

  #grow(at: number, key: string | undefined, bytes: number): void {
    this.#growths[at] = [key, bytes]
    this.growth += bytes
  }
}
