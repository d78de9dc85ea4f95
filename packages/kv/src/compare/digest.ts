// The digest of a replica's state at one position of the log, computed while commands are applied.
import { QuorateError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { murmur3 } from '@quorate/ring'
import type { ShardReplica } from '../replica/shard-replica.ts'
import type { DigestRequest } from '../protocol/compare.ts'

/** Blocks of a state, of 64 KiB each, that are read without a pause. */
const BLOCKS_AT_ONCE = 4
/** A replica that lags for longer is not compared: the shards after this one wait meanwhile. */
const LAG_MAX_MS = 15_000

/** Answers a request about a replica; the answer is empty but for a digest. */
export async function answerDigest(
  served: ShardReplica | undefined,
  request: DigestRequest,
  clock: Clock,
  timeoutMs: number,
): Promise<string> {
  if (served === undefined) {
    throw new QuorateError('UNAVAILABLE', `there is no replica of shard ${request.shard} here`)
  }
  const { machine, replica } = served
  switch (request.op) {
    case 'mark':
      machine.marks.keep(clock)
      return ''
    case 'refill':
      await replica.refill({ timeoutMs })
      return ''
    case 'digest': {
      await served.reached(request.revision, Math.min(timeoutMs, LAG_MAX_MS))
      const state = machine.marks.take(request.revision)
      if (state !== undefined) return digestOf(state, clock)
      throw new QuorateError('COMPACTED', 'the replica got this state from another one')
    }
  }
}

async function digestOf(state: AsyncIterable<Uint8Array>, clock: Clock): Promise<string> {
  let digest = 0
  let blocks = 0
  for await (const block of state) {
    digest = murmur3.hash(block, digest)
    if (++blocks % BLOCKS_AT_ONCE > 0) continue
    await new Promise<void>((resolve) => clock.defer(resolve))
  }
  return digest.toString(16).padStart(8, '0')
}
