// The users of a store as a backup section: permissions, and the hashes of passwords and tokens.
// A restore changes or brings back only the users that its caller names, so that it revives no revoked credential.
import type { BackupSection } from '@quorate/cluster'
import { Discards, fromJson, toJson } from '@quorate/cluster/internal'
import type { BackupJob } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { AdminRequest } from '../protocol/admin.ts'
import type { Router } from '../routing/router.ts'
import type { StoredUsers, UsersRestored } from '../users/requests.ts'
import { RIGHTS_VALID_MS } from '../users/rights.ts'
import { isKeeper, isNamedUser, restoreUsers } from '../users/users.ts'
import type { NamedUser, UserRecord, UserTable } from '../users/users.ts'
import { askHosts } from './cluster-sections.ts'

/** Allows for the interval at which a host checks whether its users are outdated. */
const MARGIN_MS = 5_000

/** The users of a cluster before a restore. */
interface Target {
  readonly users: UserTable
  /** Whether it has never had a user, and so gets all users without their being named. */
  readonly addsUsers: boolean
  restores(name: string): boolean
}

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
  const isNamed = (name: string): boolean => job.users.includes(name) || job.users.includes('*')
  async function readTarget(): Promise<Target> {
    const stored = (await askMap({ op: 'user-export' })) as StoredUsers
    const users = new Map(stored.users)
    const addsUsers = stored.version === 0
    return {
      users,
      addsUsers,
      restores: (name) => addsUsers || isNamed(name),
    }
  }
  /** Read once, so that the import and its retries do what the preview has shown. */
  let target: Promise<Target> | undefined
  /** The existing users that differ from the backup. */
  const changed = new Set<string>()
  return {
    name: 'users',
    async *export() {
      const { users } = (await askMap({ op: 'user-export' })) as StoredUsers
      // Admins come first, so that an interrupted restore leaves a user who can repeat it.
      yield* users.toSorted(([, a], [, b]) => Number(isKeeper(b)) - Number(isKeeper(a))).map(toJson)
      return { counts: { users: users.length }, manifest: users.map(([name]) => name) }
    },
    async previewImport(records) {
      const before = await (target ??= readTarget())
      const table = new Map(before.users)
      const discards = new Discards('users', {
        users: 'users whose password, tokens or permissions differ from the backup',
        removals: 'removals of users that the backup brings back',
      })
      function includes([name, record]: NamedUser): boolean {
        const current = before.users.get(name)
        if (current !== undefined && contentOf(current) !== contentOf(record)) changed.add(name)
        return before.restores(name)
      }
      for await (const batch of batches(records, commandBytesMax / 2, includes)) {
        for (const [name, record] of restoreUsers(table, batch, true) as NamedUser[]) {
          if (changed.has(name)) discards.add('users', 1, name)
          if (!table.has(name) && !before.addsUsers) discards.add('removals', 1, name)
          table.set(name, record)
        }
      }
      if (!before.addsUsers && table.size > 0 && ![...table.values()].some(isKeeper)) {
        const message =
          'the restore would leave no admin with a password: name one in users (--users)'
        throw new QuorateError('INVALID_ARGUMENT', message)
      }
      return discards.list()
    },
    async check({ manifest }) {
      const before = await (target ??= readTarget())
      const names = Array.isArray(manifest) ? (manifest as string[]) : []
      const omitted = names.filter((name) => !before.restores(name))
      const kept = omitted.filter((name) => changed.has(name)).join(', ')
      const absent = omitted.filter((name) => !before.users.has(name)).join(', ')
      if (kept !== '') job.warn(`existing users keep their credentials and permissions: ${kept}`)
      if (absent !== '')
        job.warn(
          `a cluster that has had users gets these only if users (--users) names them: ${absent}`,
        )
    },
    async import(records, { signal }) {
      const before = await (target ??= readTarget())
      const overwrite = job.users.length > 0
      let isHostBehind = false
      const includes = ([name]: NamedUser): boolean => before.restores(name)
      for await (const users of batches(records, commandBytesMax / 2, includes)) {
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
  includes: (user: NamedUser) => boolean,
): AsyncGenerator<NamedUser[]> {
  const batch: NamedUser[] = []
  let bytes = 0
  for await (const record of records) {
    const user = parseUser(record)
    if (!includes(user)) continue
    if (batch.length > 0 && bytes + record.length > bytesMax) {
      yield batch.splice(0)
      bytes = 0
    }
    batch.push(user)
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
