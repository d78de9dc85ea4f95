// Large values as files, one each. LevelDB would write such a value to its log, to a table, and again at each
// compaction; a file is written once, and its space returns when it is deleted.
import { readFileSync } from 'node:fs'
import { mkdir, open, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

/** Leaves threads of Node's pool to other work. */
const WRITERS = 3
const DISCARDED = '.deleted'

/** Files by database key. Keys that differ only after their last slash share a directory. */
export class ValueFiles {
  readonly #root: string

  constructor(root: string) {
    this.#root = root
  }

  /** Reads a value; `undefined` if its file is missing. */
  read(key: string): Uint8Array | undefined {
    try {
      return readFileSync(this.#path(key))
    } catch (error) {
      return unlessMissing(error)
    }
  }

  /** Resolves once the files and their names are durable. */
  async write(
    files: readonly { readonly key: string; readonly value: Uint8Array }[],
  ): Promise<void> {
    const directories = this.#directories(files.map(({ key }) => key))
    for (const directory of directories) {
      if ((await mkdir(directory, { recursive: true })) !== undefined)
        await syncDirectory(this.#root)
    }
    const queue = files.values()
    const writer = async (): Promise<void> => {
      for (const { key, value } of queue) await writeFile(this.#path(key), value, { flush: true })
    }
    for (const result of await Promise.allSettled(Array.from({ length: WRITERS }, writer))) {
      if (result.status === 'rejected') throw result.reason
    }
    for (const directory of directories) await syncDirectory(directory)
  }

  /** Durably deletes the files that exist of these keys. */
  async remove(keys: readonly string[]): Promise<void> {
    for (const key of keys) await rm(this.#path(key), { force: true })
    for (const directory of this.#directories(keys))
      await syncDirectory(directory).catch(unlessMissing)
  }

  /** Marks the directories whose keys are all in a range for {@link removeDiscarded}. Returns whether there are any. */
  async discard(gte: string, lt: string): Promise<boolean> {
    const names = (await readdir(this.#root)).filter((name) => {
      const prefix = `${name.replaceAll('+', '/')}/`
      return !name.endsWith(DISCARDED) && prefix >= gte && `${prefix}~` <= lt
    })
    for (const name of names)
      await rename(join(this.#root, name), join(this.#root, name + DISCARDED))
    if (names.length > 0) await syncDirectory(this.#root)
    return names.length > 0
  }

  /** Deletes the discarded directories. */
  async removeDiscarded(): Promise<void> {
    for (const name of await readdir(this.#root))
      if (name.endsWith(DISCARDED))
        await rm(join(this.#root, name), { recursive: true, force: true })
  }

  #directories(keys: readonly string[]): Set<string> {
    return new Set(keys.map((key) => dirname(this.#path(key))))
  }

  #path(key: string): string {
    const cut = key.lastIndexOf('/')
    return join(this.#root, key.slice(0, cut).replaceAll('/', '+'), key.slice(cut + 1))
  }
}

/** Makes the names in a directory durable. Windows cannot sync a directory. */
export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const handle = await open(path, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

function unlessMissing(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
  throw error
}
