// An asynchronous database in memory that can fail and lose power. Its backend asserts what the adapter promises.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import type { HostStorage } from '@quorate/core'
import { QuorateError, assert } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'
import { snapshotFiles } from '../../src/files.ts'
import type { LogBackend } from '../../src/index.ts'
import { backendStorage } from '../../src/index.ts'

export class MemoryDatabase {
  /** The directory of the snapshot files. */
  readonly directory: string = mkdtempSync(join(tmpdir(), 'quorate-adapter-'))
  /** States by key, and entries by `group/index`. */
  rows = new Map<string, Uint8Array>()
  commits = 0
  owner: object | undefined
  /** Runs before each commit, and may delay or fail it. */
  beforeCommit: ((rows: Map<string, Uint8Array>) => Promise<void> | void) | undefined
  readonly #storages: HostStorage[] = []

  storage(overrides: Partial<LogBackend> = {}): HostStorage {
    const log = { ...this.#backend(), ...overrides }
    const storage = backendStorage({ log, snapshots: snapshotFiles(this.directory) })
    this.#storages.push(storage)
    return storage
  }

  async close(): Promise<void> {
    await closeAll(this.#storages)
    rmSync(this.directory, { recursive: true })
  }

  #backend(): LogBackend {
    const self = {}
    let staged: Map<string, Uint8Array> | undefined
    const keys = (group: string, first: number, last: number): string[] =>
      Array.from({ length: last + 1 - first }, (_, at) => `${group}/${first + at}`)
    return {
      open: async () => {
        if (this.owner !== undefined) throw new QuorateError('STORAGE_LOCKED', 'in use')
        this.owner = self
      },
      readStates: async () => [...this.rows].filter(([key]) => !key.includes('/')),
      read: async (group, first, last) => {
        await setImmediate()
        assert(staged === undefined, 'reads are outside transactions')
        return keys(group, first, last).flatMap((key) => this.rows.get(key) ?? [])
      },
      transaction: async (write) => {
        assert(staged === undefined, 'transactions do not overlap')
        staged = new Map(this.rows)
        try {
          await write()
          await setImmediate()
          await this.beforeCommit?.(staged)
          assert(this.owner === self, 'the power is on')
          this.rows = staged
          this.commits++
        } finally {
          staged = undefined
        }
      },
      append: async (group, first, entries) => {
        for (const [at, entry] of entries.entries()) {
          assert(staged?.has(`${group}/${first + at}`) === false, 'an appended index is free')
          staged.set(`${group}/${first + at}`, entry)
        }
      },
      truncate: async (group, first, last) => {
        for (const key of keys(group, first, last))
          assert(
            this.rows.has(key) && staged?.delete(key) === true,
            'a truncated entry is committed',
          )
      },
      writeState: async (key, state) => {
        assert(staged !== undefined, 'writes are inside transactions')
        if (state === undefined) staged.delete(key)
        else staged.set(key, state)
      },
      close: async () => {
        if (this.owner === self) this.owner = undefined
      },
    }
  }
}
