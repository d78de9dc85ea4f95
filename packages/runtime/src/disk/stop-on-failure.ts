// Stops a replica whose database has failed. A replica stops only when it fails to apply a command, and an idle shard may
// get none for a long time. Its leader would keep leading without being able to read.
import type { Replica } from '@quorate/core'
import { includingProvisional } from '../replica/leadership-listener.ts'

/**
 * Returns the listener for a failure of the database.
 *
 * @param command - a command that changes nothing on the other replicas
 */
export function stopOnFailure(replica: Replica, command: () => Uint8Array): () => void {
  let hasFailed = false
  let pending = 0
  const ended = (): void => void pending--
  const propose = (): void => {
    pending++
    replica.propose(command(), { forward: true }).then(ended, ended)
  }
  // A proposal fails while there is no leader, so it is repeated when the leadership changes.
  replica.on(
    'leadership',
    includingProvisional(() => hasFailed && propose()),
  )
  return () => {
    hasFailed = true
    if (pending === 0) propose()
  }
}
