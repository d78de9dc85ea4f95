// The administrative requests that this package adds to those of the cluster, and their checks.
import {
  CLUSTER_IDS_MAX,
  SECTION_CHECKS,
  field,
  isRangeJson,
  isRestoreChange,
  passesChecks,
} from '@quorate/cluster/internal'
import type { RequestChecks } from '@quorate/cluster/internal'
import { isId } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { UserRequest } from '../users/requests.ts'
import { isNamedUser, isUserChange } from '../users/users.ts'
import type { BackupRequest, FenceRequest } from './backup.ts'
import type { CaptureRequest } from './capture.ts'
import type { CompareRequest, DigestRequest } from './compare.ts'
import type { FeedRequest } from './range-feed.ts'

/** A request that the store adds to those of the cluster. */
export type StoreRequest =
  | BackupRequest
  | FenceRequest
  | CaptureRequest
  | CompareRequest
  | DigestRequest
  | FeedRequest
  | UserRequest
  /** To a shard's leader. */
  | { readonly op: 'asked'; readonly shard: ShardId }
  | { readonly op: 'fence'; readonly shard: ShardId; readonly epoch: number }

const BACKUP_CHECKS: RequestChecks<BackupRequest> = {
  inventory: {},
  'host-inventory': {},
  'backup-end': {},
  'restore-check': { data: field.bytes },
  'restore-origin': {
    ids: (ids) => Array.isArray(ids) && ids.length <= CLUSTER_IDS_MAX && ids.every(field.string),
  },
  'restore-state': { change: field.optional(isRestoreChange) },
  'restore-end': {},
  ...SECTION_CHECKS,
}

const USER_CHECKS: RequestChecks<UserRequest> = {
  'user-list': {},
  'user-change': { change: isUserChange, operation: isId },
  'user-export': {},
  'user-restore': {
    users: (value) => Array.isArray(value) && value.length > 0 && value.every(isNamedUser),
    overwrite: field.boolean,
  },
  'user-records': {},
  'users-seen': { version: field.whole, after: field.nullable(field.whole) },
  'session-opened': { shard: field.whole, session: field.whole, user: field.string },
  'session-owner': { shard: field.whole, session: field.whole },
  'session-owners': {},
}

const STORE_CHECKS: RequestChecks<StoreRequest> = {
  asked: { shard: field.whole },
  fence: { shard: field.whole, epoch: field.whole },
  'restore-settle': { shard: field.whole, pass: field.whole },
  'end-sessions': { shard: field.whole },
  'raise-revision': { shard: field.whole, above: field.whole },
  'raise-revision-once': { shard: field.whole, above: field.whole },
  capture: {
    shard: field.whole,
    start: field.optional((start) => isRangeJson({ start })),
    cut: field.integer,
    drainOnly: field.any,
    pauseMs: field.optional(field.integer),
    user: field.any,
  },
  captured: {
    shard: field.whole,
    capture: field.integer,
    range: isRangeJson,
    expiredBy: field.optional(field.integer),
    keep: field.any,
  },
  compare: { shard: field.whole, restore: field.boolean },
  mark: { shard: field.whole },
  digest: { shard: field.whole, revision: field.whole },
  refill: { shard: field.whole },
  'range-feed': {
    shard: field.integer,
    range: isRangeJson,
    unread: field.optional(isRangeJson),
    after: field.optional(field.string),
  },
  ...BACKUP_CHECKS,
  ...USER_CHECKS,
}

/** Whether a decoded value is a valid {@link StoreRequest}. */
export function isStoreRequest(value: object): boolean {
  return passesChecks(STORE_CHECKS, value)
}

/** Whether a decoded value is a valid {@link BackupRequest}. */
export function isBackupRequest(value: object): value is BackupRequest {
  return passesChecks(BACKUP_CHECKS, value)
}

/** Whether a decoded value is a valid {@link UserRequest}. */
export function isUserRequest(value: object): value is UserRequest {
  return passesChecks(USER_CHECKS, value)
}
