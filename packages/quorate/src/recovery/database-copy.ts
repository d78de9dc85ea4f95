// A disposable copy of a stopped host's database, so that a report can replay uncommitted entries without changing
// the host. Tables and value files are immutable, so they are hard links and take no space.
import { copyFile, link, mkdir, readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { KvDatabase } from '@quorate/kv'
import { CheckedDatabase, checkDatabaseFiles } from '@quorate/runtime/internal'
import { loadLevel } from '../host/state.ts'
import { LevelDatabase, hasLevelDatabase } from '../state/level-database.ts'

/** Runs `work` on an open copy of the database in `directory`, or without one if the host has no such database. */
export async function withDatabaseCopy<T>(
  directory: string,
  work: (database: KvDatabase | undefined) => Promise<T>,
): Promise<T> {
  if (!hasLevelDatabase(directory)) return work(undefined)
  checkDatabaseFiles(join(directory, 'keys'))
  // After a crash, the next start of the host removes a directory of this name.
  const copy = `${directory}.deleted`
  const database = new LevelDatabase(copy, await loadLevel())
  await rm(copy, { recursive: true, force: true })
  try {
    await mkdir(copy)
    for (const path of (await readdir(directory, { recursive: true })).sort()) {
      const [from, to] = [join(directory, path), join(copy, path)]
      if ((await stat(from)).isDirectory()) await mkdir(to)
      else if (/^values|\.ldb$/.test(path)) await link(from, to).catch(() => copyFile(from, to))
      else await copyFile(from, to)
    }
    await new CheckedDatabase(database).open()
    return await work(database)
  } finally {
    await database.close()
    await rm(copy, { recursive: true, force: true })
  }
}
