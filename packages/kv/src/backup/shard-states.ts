// Reads the states of a cut one after the other. If a host loses one meanwhile, that shard is captured again, or all shards
// if it was written since.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { RangeJson } from '../machine/key-range.ts'
import { WRITE_PAUSE_MS_MAX } from '../protocol/capture.ts'
import type { Router } from '../routing/router.ts'
import { afterKey, readEntries } from './captures.ts'
import { captureCut, keepAlive, pageOf, recapture, release } from './cut.ts'
import type { HeldShard } from './cut.ts'
import { ShardNotServing, untilKeysAreServed } from './replaced-shards.ts'

const ATTEMPTS_MAX = 8
/** Doubles with each cut that a write has disturbed, as on a slow link. */
const FIRST_PAUSE_MS = 500
const KEEP_ALIVE_MS = 15_000

/** What comes of reading the shards, in order. */
type StatePart =
  /** A state begins; an earlier one without an end does not count. */
  | {
      readonly type: 'begin'
      readonly shard: ShardId
      readonly revision: number
      /** How many of the last complete states do not count either: their keys are read again. */
      readonly replaced: number
      /** Whether the state may be of another moment than the others. */
      readonly isLoose: boolean
    }
  /** Entries as `readEntries` takes them. */
  | { readonly type: 'entries'; readonly bytes: Uint8Array }
  | { readonly type: 'end' }

export async function* shardStates(
  router: Router,
  options: CallOptions,
): AsyncGenerator<StatePart> {
  let replaced = 0
  let pauseMs = FIRST_PAUSE_MS
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const unread = await cutBetweenSteps(router, pauseMs, options)
    if (unread === undefined) {
      pauseMs = Math.min(2 * pauseMs, WRITE_PAUSE_MS_MAX)
      continue
    }
    let [complete, failures, keptMs] = [0, 0, router.clock.now()]
    let held = unread.shift()
    try {
      while (held !== undefined) {
        const { shard, revision, isLoose = false } = held
        yield { type: 'begin', shard, revision, replaced, isLoose }
        replaced = 0
        try {
          for await (const bytes of pagesOf(router, held, held.range, options)) {
            yield { type: 'entries', bytes }
            if (router.clock.now() - keptMs < KEEP_ALIVE_MS) continue
            keptMs = router.clock.now()
            keepAlive(router, unread)
          }
        } catch (error) {
          if (!isQuorateError(error) || !isLost(error) || ++failures === ATTEMPTS_MAX) throw error
          held = await recapture(router, held, options)
          continue
        }
        yield { type: 'end' }
        if (unread.length === 0) return
        ;[held, complete, failures] = [unread.shift(), complete + 1, 0]
      }
    } finally {
      release(router, unread)
    }
    replaced = complete
  }
  const message = `the backup was interrupted ${ATTEMPTS_MAX} times by changes of leaders or ranges, or because a capture of all shards took over ${WRITE_PAUSE_MS_MAX} ms; retry when the cluster is stable, over a fast link`
  throw new QuorateError('UNAVAILABLE', message)
}

/** A reshard has a finite number of steps, so waiting for one does not count as an attempt. */
async function cutBetweenSteps(
  router: Router,
  pauseMs: number,
  options: CallOptions,
): Promise<HeldShard[] | undefined> {
  for (;;) {
    try {
      return await captureCut(router, pauseMs, options)
    } catch (error) {
      if (!(error instanceof ShardNotServing)) throw error
      await untilKeysAreServed(router, error.shard, options, 'backup')
    }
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
