// The recent changes of a shard as records. A shard in memory gets them back by replaying its log after a restart; one
// on disk replays almost nothing, and its watches could not resume.
import type { ByteReader, ByteWriter } from '@quorate/core'
import type { History } from '../machine/history.ts'
import type { HistoryPage } from '../machine/packed-history.ts'
import type { Records } from './records.ts'

/** The records of the pages of a history. Each page is written once. */
export class SavedHistory {
  readonly #records: Records
  #ids = new Map<string, number>()

  constructor(records: Records) {
    this.#records = records
  }

  /** Adds records for new pages, frees those of dropped ones, and appends the list. */
  write(writer: ByteWriter, history: History): void {
    const before = this.#ids
    const pages = [...history.capture((page) => before.has(nameOf(page)))]
    this.#ids = new Map()
    writer.varint(pages.length)
    for (const page of pages) {
      const name = nameOf(page)
      // After a restart the empty page of the newest changes comes twice.
      const id = before.get(name) ?? this.#ids.get(name) ?? this.#records.add(page.bytes)
      before.delete(name)
      this.#ids.set(name, id)
      for (const field of [page.after, page.last, page.changes, id]) writer.varint(field)
    }
    for (const id of before.values()) this.#records.free(id)
  }

  /** Reads the list and its pages. */
  read(reader: ByteReader): HistoryPage[] {
    return Array.from({ length: reader.count(4) }, () => {
      const [after, last, changes] = [reader.varint(), reader.varint(), reader.varint()]
      const id = reader.varint()
      const page = { after, last, changes, bytes: this.#records.read(id), oldBytes: 0 }
      this.#ids.set(nameOf(page), id)
      return page
    })
  }

  /** Its records have gone with a state that was replaced. */
  forget(): void {
    this.#ids.clear()
  }
}

function nameOf({ after, last, changes }: HistoryPage): string {
  return `${after}-${last}-${changes}`
}
