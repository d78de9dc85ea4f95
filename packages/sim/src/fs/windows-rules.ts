// The calls that Windows refuses because a file is open, although POSIX systems allow them.
import type { Inode } from './inode.ts'

/** A name in a directory, which need not exist. */
export interface Place {
  readonly directory: Inode
  readonly name: string
}

/** The open files of one process. Node opens files so that they can be renamed and deleted. */
export class OpenFiles {
  readonly #counts = new Map<Inode, number>()
  /** Files that were deleted while open. Their names stay taken until they are closed. */
  readonly #deleted = new Map<Inode, Place>()

  opened(file: Inode): void {
    this.#counts.set(file, (this.#counts.get(file) ?? 0) + 1)
  }

  closed(file: Inode): void {
    const count = this.#counts.get(file) ?? 0
    if (count > 1) return void this.#counts.set(file, count - 1)
    this.#counts.delete(file)
    this.#deleted.delete(file)
  }

  unlinked(file: Inode, place: Place): void {
    if (this.#counts.has(file)) this.#deleted.set(file, place)
  }

  /** Whether Windows refuses to create a file or directory under a name. */
  refusesName({ directory, name }: Place): boolean {
    return [...this.#deleted.values()].some(
      (place) => place.directory === directory && place.name === name,
    )
  }

  /** Whether Windows refuses a rename. */
  refusesRename(source: Inode, to: Place): boolean {
    const target = to.directory.entries.get(to.name)
    if (target !== undefined && target !== source)
      if (target.isDirectory || this.#counts.has(target)) return true
    return this.refusesName(to) || (source.isDirectory && this.#holdsOpenFile(source))
  }

  #holdsOpenFile(directory: Inode): boolean {
    if ([...this.#deleted.values()].some((place) => place.directory === directory)) return true
    return [...directory.entries.values()].some((inode) =>
      inode.isDirectory ? this.#holdsOpenFile(inode) : this.#counts.has(inode),
    )
  }
}
