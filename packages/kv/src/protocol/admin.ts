// The wire format of administrative requests. They are rare and should be readable, so they are JSON.
import { decodeRequest, encodeRequest } from '@quorate/cluster/internal'
import type { PlacementRequest } from '@quorate/cluster/internal'
import type { ShardMapChange } from './map-changes.ts'
import { isStoreRequest } from './request-checks.ts'
import type { StoreRequest } from './request-checks.ts'

/** An administrative request, for the host that can carry it out. */
export type AdminRequest = PlacementRequest<ShardMapChange> | StoreRequest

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

/** Names the user in a request that begins a backup or restore, whose limits users share. */
export function withUser(bytes: Uint8Array, user: string | undefined): Uint8Array {
  const request = decodeAdmin(bytes)
  return request.op === 'capture' || request.op === 'section-open'
    ? encodeAdmin({ ...request, user })
    : bytes
}
