// Recognizes a LevelDB directory that has lost the files which list its tables. LevelDB would take such a directory for
// a new database, and delete the tables as obsolete.
import { QuorateError } from '@quorate/core'

const DATA_FILE = /^\d+\.(ldb|sst|log)$/

interface NodeProcess {
  getBuiltinModule(name: 'fs'): { readdirSync(path: string): readonly string[] }
}

/**
 * Checks a directory before LevelDB opens it, or explains why LevelDB could not.
 *
 * @throws QuorateError `STORAGE_CORRUPT` if the directory has data, but lacks `CURRENT` or a manifest
 */
export function checkDatabaseFiles(directory: string): void {
  const files = filesIn(directory)
  if (!files.some((file) => DATA_FILE.test(file))) return
  const missing = ['CURRENT', 'MANIFEST'].find(
    (name) => !files.some((file) => file.split('-')[0] === name),
  )
  if (missing === undefined) return
  throw new QuorateError(
    'STORAGE_CORRUPT',
    `the database in ${directory} lacks its ${missing} file: put back a complete copy of the directory, or follow docs/troubleshoot/lost-disk.md`,
    { details: { database: 'corrupt' } },
  )
}

function filesIn(directory: string): readonly string[] {
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    const node = Reflect.get(globalThis, 'process') as NodeProcess
    return node.getBuiltinModule('fs').readdirSync(directory)
  } catch {
    // The database is new, or LevelDB will report why the directory cannot be read.
    return []
  }
}
