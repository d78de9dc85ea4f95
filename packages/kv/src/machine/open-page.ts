// The newest page of a watch history. Changes are encoded as they arrive: objects that outlive their command cost the
// garbage collector more than encoding them does. They are decoded only for watches, and once for all of them.
import { ByteWriter } from '@quorate/core'
import { writeChange } from './change.ts'
import type { Change } from './change.ts'
import { groupsOf } from './packed-history.ts'
import type { HistoryPage } from './packed-history.ts'
import { valueLength } from './stored.ts'

/** A page that is being filled. Its fields are those of a {@link HistoryPage}. */
export class OpenPage {
  after = 0
  last = 0
  changes = 0
  oldBytes = 0
  readonly #writer = new ByteWriter(0)
  #decoded: (readonly Change[])[] = []
  #decodedBytes = 0

  /** Its size in bytes. */
  get length(): number {
    return this.#writer.length
  }

  /** Empties it, for the changes after a revision. */
  reset(after: number): void {
    this.after = this.last = after
    this.changes = this.oldBytes = this.#decodedBytes = 0
    this.#decoded = []
    this.#writer.reset()
  }

  /** Appends the changes of one command. */
  add(group: readonly Change[]): void {
    for (const change of group) {
      writeChange(this.#writer, change, true)
      this.oldBytes += valueLength(change.before)
      this.last = change.revision
    }
    this.changes += group.length
  }

  /** Its changes by command. Their values stay valid after a reset. */
  groups(): readonly (readonly Change[])[] {
    if (this.#decodedBytes < this.length) {
      this.#decoded.push(...groupsOf({ bytes: this.#writer.view().slice(this.#decodedBytes) }))
      this.#decodedBytes = this.length
    }
    return this.#decoded
  }

  copy(): HistoryPage {
    const { after, last, changes, oldBytes } = this
    return { after, last, changes, bytes: this.#writer.finish(), oldBytes }
  }
}
