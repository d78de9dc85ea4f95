// The users of a store as a backup section: permissions, and the hashes of passwords and tokens.
import type { BackupSection } from '@quorate/cluster'
import { Discards, fromJson, toJson } from '@quorate/cluster/internal'
import type { BackupJob } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { AdminRequest } from '../protocol/admin.ts'
import type { Router } from '../routing/router.ts'
import type { KvUser, StoredUsers, UsersRestored } from '../users/requests.ts'
import { RIGHTS_VALID_MS } from '../users/rights.ts'
import { isKeeper, isNamedUser, restoreUsers } from '../users/users.ts'
import type { NamedUser, UserRecord } from '../users/users.ts'
import { askHosts } from './cluster-sections.ts'

/** Allows for the interval at which a host checks whether its users are outdated. */
const MARGIN_MS = 5_000

/** The `users` section of a managed store. */
export function usersSection(
  router: Router,
  job: BackupJob,
  commandBytesMax: number,
): BackupSection {
  async function askMap(request: AdminRequest): Promise<unknown> {
    const voters = fromJson(await askHosts(router, { op: 'where' }, job.call)) as NodeId[]
    // An early retry would lose the response that keeps this connection signed in.
    const isLong = request.op === 'user-restore'
    return fromJson(await askHosts(router, request, { ...job.call, isLong }, voters))
  }
  return {
    name: 'users',
    async *export() {
      const { users } = (await askMap({ op: 'user-export' })) as StoredUsers
      // Admins come first, so that an interrupted restore leaves a user who can repeat it.
      yield* users.toSorted(([, a], [, b]) => Number(isKeeper(b)) - Number(isKeeper(a))).map(toJson)
      return { counts: { users: users.length }, manifest: users.map(([name]) => name) }
    },
    async previewImport(records, { overwrite }) {
      const { users } = (await askMap({ op: 'user-export' })) as StoredUsers
      const table = new Map(users)
      const discards = new Discards('users', {
        users: 'users whose password, tokens or permissions differ from the backup',
        removals: 'removals of users that the backup brings back',
      })
      for await (const batch of batches(records, commandBytesMax / 2)) {
        for (const [name, record] of restoreUsers(table, batch, overwrite) as NamedUser[]) {
          const current = table.get(name)
          if (current !== undefined && contentOf(current) !== contentOf(record))
            discards.add('users', 1, name)
          if (current === undefined && overwrite && users.length > 0)
            discards.add('removals', 1, name)
          table.set(name, record)
        }
      }
      return discards.list()
    },
    async check({ manifest }, { overwrite }) {
      const existing = (await askMap({ op: 'user-list' })) as KvUser[]
      const names = new Set(Array.isArray(manifest) ? manifest : [])
      const kept = existing.map(({ name }) => name).filter((name) => names.has(name))
      if (overwrite || kept.length === 0) return
      job.warn(`existing users keep their credentials and permissions: ${kept.join(', ')}`)
    },
    async import(records, { overwrite, signal }) {
      let isHostBehind = false
      for await (const users of batches(records, commandBytesMax / 2)) {
        const { behind } = (await askMap({ op: 'user-restore', users, overwrite })) as UsersRestored
        isHostBehind = behind.length > 0
      }
      // A host that missed the users accepts any client until its own knowledge expires.
      if (isHostBehind) await sleep(router.clock, RIGHTS_VALID_MS + MARGIN_MS, signal)
    },
  }
}

function contentOf({ grants, password, tokens }: UserRecord): string {
  return JSON.stringify([grants, password, tokens])
}

async function* batches(
  records: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<NamedUser[]> {
  const batch: NamedUser[] = []
  let bytes = 0
  for await (const record of records) {
    if (batch.length > 0 && bytes + record.length > bytesMax) {
      yield batch.splice(0)
      bytes = 0
    }
    batch.push(parseUser(record))
    bytes += record.length
  }
  if (batch.length > 0) yield batch
}

function parseUser(record: Uint8Array): NamedUser {
  try {
    const user = fromJson(record)
    if (isNamedUser(user)) return user
  } catch {
    // The parser's message could quote a password hash.
  }
  throw new QuorateError('STORAGE_CORRUPT', 'the backup has an invalid user record')
}
