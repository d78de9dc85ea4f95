// The store's part in the readiness of its host: a host that cannot check its users refuses every client.
import type { Obstacle } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { KvAccess } from '../access/access.ts'

/** `undefined` if the store has no users, or this host knows them. */
export function usersObstacle(access: KvAccess): Obstacle | undefined {
  try {
    if (access.isOn) access.tokenOf('')
    return undefined
  } catch (error) {
    if (!isQuorateError(error, 'UNAVAILABLE')) throw error
    return { code: 'NO_QUORUM', message: 'users cannot be checked without the shard map' }
  }
}
