// Refuses clients of release 0.5.0 or earlier once a reshard has begun, because they would send keys to sealed shards.
// They retry a refused handshake silently, so the handshake succeeds and each request fails.
import { QuorateError } from '@quorate/core'
import { FOLLOWS_RESHARDS, eachRecord, readRequestRecord } from '../client/frames.ts'
import type { ClusterMap } from '../routing/routes.ts'

/** Whether the first frame of a client says that it can follow a reshard. */
export function followsReshards(frame: Uint8Array): boolean {
  const records: Uint8Array[] = []
  eachRecord(frame, (record) => void records.push(record))
  return records[1] !== undefined && readRequestRecord(records[1]).id === FOLLOWS_RESHARDS
}

/** A map that such a client can read. It leads to one host, which has the refusal even after the shards are retired. */
export function mapForOldClient(map: ClusterMap, host: string): ClusterMap {
  const { version, addresses, reshards: [first] = [] } = map
  if (first === undefined) return map
  const shard = { epoch: 1, leader: host, members: [host] }
  return { version, addresses, shards: Array.from({ length: first.from.shards }, () => shard) }
}

export function oldClientError(store: string): QuorateError {
  const message = `store "${store}" has been resharded, which clients of release 0.5.0 or earlier cannot follow: upgrade this client`
  return new QuorateError('WIRE_VERSION_MISMATCH', message)
}
