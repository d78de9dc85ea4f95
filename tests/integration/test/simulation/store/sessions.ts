// A client of a simulated store that reads at the level `session`, and must never see an older version than it has
// written or read. Its keys are never deleted; one lies between those of other clients, so that splits move it.
import { isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import type { SimClient, SimCluster } from '@quorate/sim'

const KEYS = ['session', '{c}~']
const THINK_MS = 40

/** Writes and reads until a time; resolves with the number of reads that had a version to keep up with. */
export async function readSessions(
  cluster: SimCluster,
  { name, clock, random }: SimClient,
  kv: KvClient,
  untilMs: number,
): Promise<number> {
  const seen = new Map<string, number>()
  let judged = 0
  while (cluster.nowMs < untilMs) {
    await new Promise<void>((resolve) => clock.setTimer(THINK_MS * random.fraction(), resolve))
    const key = KEYS[random.below(KEYS.length)] as string
    const before = seen.get(key) ?? 0
    const isRead = random.fraction() < 0.7
    try {
      const entry = await (isRead
        ? kv.get(key, { consistency: 'session', timeoutMs: 1_000 })
        : kv.put(key, name, { timeoutMs: 1_000 }))
      const version = entry?.version ?? 0
      if (version < before) throw new Error(`${name} saw ${key} at ${version} after ${before}`)
      seen.set(key, version)
      if (isRead && before > 0) judged++
    } catch (error) {
      if (!isQuorateError(error)) throw error
    }
  }
  return judged
}
