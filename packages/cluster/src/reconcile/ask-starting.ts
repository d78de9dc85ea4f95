// Asks a host that is about to join. It may ask to be added just before it can answer questions itself.
import { isQuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { askJson } from '../hosts/placed-store.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { PlacementRequest } from '../protocol/admin.ts'

const RETRY_MS = 25
/** A host that takes longer may be waiting to be added. */
const WAIT_MS = 500

/** Like `askJson`, but repeats the request for a short time while the host is still starting. */
export async function askStarting<T>(
  store: PlacedStore,
  to: NodeId,
  request: PlacementRequest,
  timeoutMs: number,
): Promise<T> {
  const { clock } = store.host
  const untilMs = clock.now() + Math.min(WAIT_MS, timeoutMs)
  for (;;) {
    try {
      return await askJson<T>(store, to, request, timeoutMs)
    } catch (error) {
      if (!isQuorateError(error, 'NOT_LEADER') || clock.now() >= untilMs) throw error
    }
    await sleep(clock, RETRY_MS)
  }
}
