// A store with records, for the tests of records on disk and for the processes that they start.

/** @param {Pick<typeof import('quorate'), 'defineStore'>} library - this release, or an earlier one */
export function notesOf({ defineStore }, name = 'notes') {
  return defineStore({
    name,
    shards: 2,
    snapshots: { everyEntries: 4, keepEntries: 1 },
    perKey: { text: '' },
    commands: {
      /** @type {(note: { text: string }, text: string, length?: number) => number} */
      write: (note, text, length = 0) => (note.text = text.padEnd(length)).length,
      remove() {
        this.delete()
      },
    },
    queries: { read: (note) => note.text.trimEnd() },
  })
}
