// The wire format of administrative requests. They are rare and should be readable, so they are JSON.
import { decodeRequest, encodeRequest } from '@quorate/cluster/internal'
import type { PlacementRequest } from '@quorate/cluster/internal'
import type { ShardId } from '@quorate/core'
import { isUserRequest } from '../users/requests.ts'
import type { UserRequest } from '../users/requests.ts'
import { isBackupRequest } from './backup.ts'
import type { BackupRequest, FenceRequest } from './backup.ts'
import { isCaptureRequest } from './capture.ts'
import type { CaptureRequest } from './capture.ts'
import { isComparing } from './compare.ts'
import type { CompareRequest, DigestRequest } from './compare.ts'
import type { ShardMapChange } from './map-changes.ts'
import { isFeedRequest } from './range-feed.ts'
import type { FeedRequest } from './range-feed.ts'

/** An administrative request, for the host that can carry it out. */
export type AdminRequest =
  | BackupRequest
  | FenceRequest
  | CaptureRequest
  | CompareRequest
  | DigestRequest
  | FeedRequest
  | UserRequest
  | PlacementRequest<ShardMapChange>
  /** To a shard's leader. */
  | { readonly op: 'asked'; readonly shard: ShardId }
  | { readonly op: 'fence'; readonly shard: ShardId; readonly epoch: number }

export { encodeAnswerJson } from '@quorate/cluster/internal'

/** The bytes of a request. */
export function encodeAdmin(request: AdminRequest): Uint8Array {
  return encodeRequest(request)
}

/**
 * Reads a request.
 *
 * @throws QuorateError `MALFORMED`
 */
export function decodeAdmin(bytes: Uint8Array): AdminRequest {
  return decodeRequest(bytes, isStoreRequest)
}

/** Names the user in a request that begins a backup or restore, whose limits users share. Hosts before 0.3.0 ignore it. */
export function withUser(bytes: Uint8Array, user: string | undefined): Uint8Array {
  const request = decodeAdmin(bytes)
  return request.op === 'capture' || request.op === 'section-open'
    ? encodeAdmin({ ...request, user })
    : bytes
}

/** Whether this is one of the requests that the store adds to those of the cluster. */
export function isStoreRequest(value: object): boolean {
  const { op, shard, epoch, above } = value as Partial<Record<string, unknown>>
  const whole = (number: unknown): boolean => Number.isSafeInteger(number) && Number(number) >= 0
  return (
    (op === 'asked' && whole(shard)) ||
    (op === 'fence' && whole(shard) && whole(epoch)) ||
    (op === 'end-sessions' && whole(shard)) ||
    ((op === 'raise-revision' || op === 'raise-revision-once') && whole(shard) && whole(above)) ||
    isBackupRequest(value) ||
    isCaptureRequest(value) ||
    isComparing(value) ||
    isFeedRequest(value) ||
    isUserRequest(value)
  )
}
