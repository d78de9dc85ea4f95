// Reads the states of a cut one after the other. If a host loses one meanwhile, that shard is captured again, or all shards
// if it was written since.
import { CutLost } from '@quorate/cluster/internal'
import type { Cut } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { CallOptions, QuorateError, ShardId } from '@quorate/core'
import type { RangeJson } from '../machine/key-range.ts'
import type { Router } from '../routing/router.ts'
import { afterKey, readEntries } from './captures.ts'
import { pageOf, recapture } from './cut.ts'
import type { HeldShard } from './cut.ts'

const ATTEMPTS_MAX = 8

/** What comes of reading the shards, in order. */
export type StatePart =
  /** A state begins; an earlier one without an end does not count. */
  | {
      readonly type: 'begin'
      readonly shard: ShardId
      readonly revision: number
    }
  /** Entries as `readEntries` takes them. */
  | { readonly type: 'entries'; readonly bytes: Uint8Array }
  | { readonly type: 'end' }

/**
 * Reads the states, and removes each from `unread`.
 *
 * @throws CutLost if a state is lost, and its shard has changed since the cut
 */
export async function* shardStates(
  router: Router,
  unread: HeldShard[],
  cut: Cut,
  options: CallOptions,
): AsyncGenerator<StatePart> {
  for (let held: HeldShard | undefined, failures = 0; (held ??= unread.shift()) !== undefined;) {
    yield { type: 'begin', shard: held.shard, revision: held.revision }
    try {
      for await (const bytes of pagesOf(router, held, held.range, options)) {
        yield { type: 'entries', bytes }
        cut.keepAlive()
      }
    } catch (error) {
      if (!isQuorateError(error) || !isLost(error) || ++failures === ATTEMPTS_MAX) throw error
      held = await recapture(router, held, cut.id, options)
      if (held === undefined) throw new CutLost()
      continue
    }
    yield { type: 'end' }
    held = undefined
    failures = 0
  }
}

/** Whether the host of a state is unreachable, or has released it. */
function isLost({ code, retryable }: QuorateError): boolean {
  return retryable || ['COMPACTED', 'TIMEOUT', 'UNAVAILABLE', 'OUTCOME_UNKNOWN'].includes(code)
}

async function* pagesOf(
  router: Router,
  held: HeldShard,
  all: RangeJson,
  options: CallOptions,
): AsyncGenerator<Uint8Array> {
  const page = (range: RangeJson): Promise<Uint8Array> => pageOf(router, held, { range }, options)
  let next: Promise<Uint8Array> | undefined = page(all)
  while (next !== undefined) {
    const bytes: Uint8Array = await next
    const last = readEntries(bytes, 1).at(-1)
    // The next page is on its way while this one is written.
    next = bytes.at(-1) === 1 && last !== undefined ? page(afterKey(all, last.key)) : undefined
    next?.catch(() => {})
    if (bytes.length > 1) yield bytes.subarray(0, -1)
  }
}
