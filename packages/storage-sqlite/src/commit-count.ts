// Keeps the number of commits in a file beside the database. SQLite silently ignores a deleted write-ahead log, and
// everything after a damaged frame in it; the host would forget its votes and acknowledged writes.
//
// The file is written after each commit and never synced, so it may lag behind the database but is never ahead.
// After a power failure, it may therefore not reveal damage to the latest commits.
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs'
import { QuorateError } from '@quorate/core'
import { REPLACE_DATA } from './driver.ts'

/** A lower bound on the commits of one database. */
export class CommitCount {
  readonly #path: string
  readonly #file: number
  readonly #bytes = Buffer.alloc(8)

  constructor(databasePath: string) {
    this.#path = databasePath
    this.#file = openSync(`${databasePath}-commits`, constants.O_RDWR | constants.O_CREAT, 0o600)
  }

  /** @throws QuorateError `STORAGE_CORRUPT` if the database once had more commits than these */
  check(commits: number): void {
    readSync(this.#file, this.#bytes, 0, 8, 0)
    const recorded = this.#bytes.readBigUInt64LE()
    if (commits >= recorded) return
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `${this.#path} has only ${commits} of ${recorded} commits, so it or its -wal file was damaged or deleted; ${REPLACE_DATA}`,
    )
  }

  /** Records a durable commit. */
  record(commits: number): void {
    this.#bytes.writeBigUInt64LE(BigInt(commits))
    try {
      writeSync(this.#file, this.#bytes, 0, 8, 0)
    } catch {
      // The commit has succeeded, and the previous count is still a lower bound.
    }
  }

  close(): void {
    closeSync(this.#file)
  }
}
