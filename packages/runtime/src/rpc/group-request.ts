// The request of services that ask a host about its replica of one group.
import type { GroupId } from '@quorate/core'
import { ByteReader, ByteWriter } from '@quorate/core'

/** The request about a group. */
export function encodeGroupRequest(group: GroupId): Uint8Array {
  const writer = new ByteWriter(64)
  writer.text(group)
  return writer.finish()
}

/** The group that a request is about. */
export function decodeGroupRequest(request: Uint8Array): GroupId {
  const reader = new ByteReader(request)
  const group = reader.text()
  reader.end()
  return group
}
