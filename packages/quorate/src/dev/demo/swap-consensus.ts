// Follows a change of the demo's consensus algorithm until every group has completed it.
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { consensusText } from '../../membership/consensus.ts'

const POLL_MS = 200
/** The demo runs no other action meanwhile, such as the restart of a host that the change waits for. */
const TIMEOUT_MS = 60_000

/**
 * Waits until every group runs the algorithm, and reports the progress.
 *
 * @throws QuorateError `TIMEOUT`, after which the cluster still continues the change
 */
export async function untilConsensus(
  kv: KvClient,
  name: string,
  onStep: (step: string) => void,
): Promise<void> {
  const deadline = performance.now() + TIMEOUT_MS
  let progress = `changing to ${name}`
  for (; performance.now() < deadline; await sleep(POLL_MS)) {
    const { consensus } = await kv.status()
    // The responding host may not know of the change yet.
    if (consensus?.algorithm !== name) continue
    if (consensus.pending === 0) return
    progress = consensusText(consensus)
    onStep(`The cluster is ${progress}`)
  }
  throw new QuorateError('TIMEOUT', `the cluster is still ${progress}; it continues by itself`)
}
