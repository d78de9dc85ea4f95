// All access to the disk goes through this interface, so that tests can supply files with a crash model.
import { blocksOf, contentOf, damaged, makeBlock } from '../wire/batch.ts'
import { pack, unpack } from '../wire/message.ts'

const CHUNK_BYTES = 131_072

/** A file that is open for writing. */
export interface FileWriter {
  write(bytes: Uint8Array, position: number): Promise<void>
  sync(): Promise<void>
  close(): Promise<void>
}

/** A file system. Its calls fail with `NO_SPACE` or `STORAGE_FAILED`. */
export interface Files {
  /** Opens or creates a file, and truncates it to `size`. */
  open(path: string, size: number): Promise<FileWriter>
  /** Up to `length` bytes; none at the end of the file. */
  read(path: string, position: number, length: number): Promise<Uint8Array>
  size(path: string): Promise<number>
  rename(from: string, to: string): Promise<void>
  /** Removes a file or a directory of files, if it exists. */
  remove(path: string): Promise<void>
  list(directory: string): Promise<readonly string[]>
  /** Creates a directory and its parents, durably. */
  makeDirectory(directory: string): Promise<void>
  syncDirectory(directory: string): Promise<void>
}

/** The verified blocks between two positions of a file. */
export function readBlocks(
  files: Files,
  path: string,
  from: number,
  to: number,
): AsyncGenerator<Uint8Array> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let at = from; at < to;) {
      const chunk = await files.read(path, at, Math.min(CHUNK_BYTES, to - at))
      if (chunk.length === 0) throw damaged(path)
      at += chunk.length
      yield chunk
    }
  }
  return blocksOf(chunks(), path)
}

/** Replaces a small file atomically. The names of all other files in the directory are durable before it. */
export async function saveDocument(
  files: Files,
  directory: string,
  name: string,
  value: object,
  version?: number,
): Promise<void> {
  const path = `${directory}/${name}`
  const file = await files.open(`${path}.new`, 0)
  try {
    await file.write(makeBlock(pack(value, undefined, version)), 0)
    await file.sync()
  } finally {
    await file.close()
  }
  await files.syncDirectory(directory)
  await files.rename(`${path}.new`, path)
  await files.syncDirectory(directory)
}

/** Reads a file of {@link saveDocument}, and creates the directory if it is missing. */
export async function loadDocument<T>(
  files: Files,
  directory: string,
  name: string,
  versionMax?: number,
): Promise<T | undefined> {
  await files.makeDirectory(directory)
  if (!(await files.list(directory)).includes(name)) return undefined
  // The process that renamed it may have been killed before its sync.
  await files.syncDirectory(directory)
  const path = `${directory}/${name}`
  const first = await readBlocks(files, path, 0, await files.size(path)).next()
  if (first.done === true) throw damaged(path)
  return unpack<T>(contentOf(first.value), 'STORAGE_VERSION_MISMATCH', versionMax).head
}
