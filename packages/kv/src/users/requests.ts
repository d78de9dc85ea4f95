// The requests between hosts and from admins by which users are kept: the administration of a store passes them
// on.
import type { NodeId, ShardId } from '@quorate/core'
import { overlappingGrants } from './rights.ts'
import type { KvGrant } from './rights.ts'
import type { KvToken, KvUserChange, NamedUser, UserRecord } from './users.ts'

/** A request about users. */
export type UserRequest =
  /** To the leader of the map: all users without their secrets. */
  | { readonly op: 'user-list' }
  | {
      readonly op: 'user-change'
      readonly change: KvUserChange
      /** Names the order, so that it is carried out once however often it is sent. */
      readonly operation: string
    }
  /** From a backup, to the leader of the map: the same response as `user-records`. */
  | { readonly op: 'user-export' }
  /** From a restore, to the leader of the map; see {@link UsersRestored}. */
  | {
      readonly op: 'user-restore'
      readonly users: readonly NamedUser[]
      readonly overwrite: boolean
    }
  /** Of a host, to the leader of the map: all that is stored of users. */
  | { readonly op: 'user-records' }
  /**
   * To any host: remembers that clients have to be checked, also after a restart, and answers once it has the
   * users in this version or a later one; 0: there are none yet.
   */
  | {
      readonly op: 'users-seen'
      readonly version: number
      /** Before a first user: the version without users. The removal that has led to it does not end the promise. */
      readonly after?: number | undefined
    }
  /** To any host: a user has opened a session with a shard. */
  | {
      readonly op: 'session-opened'
      readonly shard: ShardId
      readonly session: number
      readonly user: string
    }
  /** To any host: which user has opened it. */
  | { readonly op: 'session-owner'; readonly shard: ShardId; readonly session: number }
  /** To any host: all sessions that it knows the users of. */
  | { readonly op: 'session-owners' }

/** All users in one version, as hosts ask for them. */
export interface StoredUsers {
  /** Grows with each change. */
  readonly version: number
  readonly users: readonly (readonly [string, UserRecord])[]
}

/** The answer to `users-seen`. */
export interface UsersSeen {
  /** Whether the host checked its clients before it was asked. */
  readonly wasOn: boolean
}

/** One user in the result of `admin.users`. */
export interface KvUser {
  /** The name with which the user signs in. */
  readonly name: string
  /** The user's permissions, by key prefix. */
  readonly grants: readonly KvGrant[]
  /** Whether the user can sign in with a password. */
  readonly hasPassword: boolean
  /** The user's access tokens, without their hashes. */
  readonly tokens: readonly Omit<KvToken, 'hash'>[]
}

/** The result of `admin.changeUsers`. */
export interface UserChangeResult {
  /** Hosts that could not be reached, and may not enforce the change yet. */
  readonly behind: readonly NodeId[]
  /** After `revoke`: the user's grants that still allow some or all of that access. */
  readonly remainingGrants?: readonly KvGrant[] | undefined
  /** After `password`: the ids of the user's tokens, which stay valid; absent if there are none. */
  readonly remainingTokens?: readonly string[] | undefined
}

/** What still gives a user the access that a change has withdrawn. */
export function remainingAccess(
  users: StoredUsers['users'],
  change: KvUserChange,
  nowMs: number,
): Omit<UserChangeResult, 'behind'> {
  if (change.type !== 'revoke' && change.type !== 'password') return {}
  const { grants = [], tokens = [] } = users.find(([name]) => name === change.name)?.[1] ?? {}
  if (change.type === 'revoke') return { remainingGrants: overlappingGrants(grants, change) }
  const remainingTokens = tokens.filter(({ expiresMs }) => expiresMs > nowMs).map(({ id }) => id)
  return remainingTokens.length === 0 ? {} : { remainingTokens }
}

/** The response to `user-restore`. */
export interface UsersRestored extends UserChangeResult {
  /** The version of the users that the request has written. */
  readonly version: number
}
