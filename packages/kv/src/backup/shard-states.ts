// Reads every shard of a store at one position of its log each, one after the other. If a host
// becomes unreachable meanwhile, its shard is read again from another one.
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { encodeAdmin } from '../protocol/admin.ts'
import type { RangeJson } from '../machine/key-range.ts'
import { following } from '../routing/following.ts'
import { KeysInTransitError } from '../routing/routed-call.ts'
import type { Router } from '../routing/router.ts'
import { hexOf, keyOfHex } from '../machine/key-range.ts'
import { afterKey, rangeHolds, readEntries } from './captures.ts'
import type { HeldState } from '../protocol/capture.ts'

const ATTEMPTS_MAX = 8

type HeldShard = HeldState & { readonly shard: ShardId }

/** What comes of reading the shards, in order. */
type StatePart =
  /** A state begins; an earlier one without an end does not count. */
  | {
      readonly type: 'begin'
      readonly shard: ShardId
      readonly revision: number
      /** How many of the last complete states do not count either: their keys are read again. */
      readonly replaced: number
    }
  /** Entries as `readEntries` takes them. */
  | { readonly type: 'entries'; readonly bytes: Uint8Array }
  | { readonly type: 'end' }

export async function* shardStates(
  router: Router,
  options: CallOptions,
): AsyncGenerator<StatePart> {
  if (!router.ranged) {
    for (const { shard } of router.routes.all) yield* stateOf(router, () => shard, [''], options)
    return
  }
  // Not by a key: the first range may begin before any that there can be.
  const locate = (start: string): ShardId => {
    const route = router.routes.locate(keyOfHex(start))
    if (route === undefined) throw new KeysInTransitError()
    return route.shard
  }
  // Ranges may be split and merged meanwhile: the next one begins at the end of the last one.
  const starts = ['']
  for (;;) {
    const end = yield* stateOf(router, locate, starts, options)
    if (end === undefined) return
    starts.push(end)
  }
}

/**
 * Reads one state; returns where its keys end, in digits.
 *
 * @param starts - where the states that count begin, with this one as the last; fewer after it where ranges
 * were merged
 */
async function* stateOf(
  router: Router,
  locate: (start: string) => ShardId,
  starts: string[],
  options: CallOptions,
): AsyncGenerator<StatePart, string | undefined> {
  let replaced = 0
  for (let attempt = 1; ;) {
    const start = starts.at(-1) as string
    const held = await hold(router, () => locate(start), { start }, options)
    const { start: from, end } = held.range
    if (from < start) {
      // The range has keys that were read before it had them all: a transaction may have written to both
      // since then, and would be in the backup by half.
      const at = starts.findLastIndex((one) => one <= from)
      replaced += starts.length - 1 - at
      starts.length = at + 1
      if (starts[at] !== from) {
        await release(router, held, options)
        continue
      }
    }
    const { shard, revision } = held
    yield { type: 'begin', shard, revision, replaced }
    replaced = 0
    try {
      const range = { start: starts.at(-1) as string, ...(end !== undefined && { end }) }
      for await (const bytes of pagesOf(router, held, range, options))
        yield { type: 'entries', bytes }
      yield { type: 'end' }
      return end
    } catch (error) {
      if (!isQuorateError(error) || !isLost(error) || attempt++ === ATTEMPTS_MAX) throw error
    }
  }
}

/** Whether the host of a state is unreachable, or has released it. */
function isLost({ code, retryable }: QuorateError): boolean {
  return retryable || ['COMPACTED', 'TIMEOUT', 'UNAVAILABLE', 'OUTCOME_UNKNOWN'].includes(code)
}

async function hold(
  router: Router,
  locate: () => ShardId,
  wanted: RangeJson,
  options: CallOptions,
): Promise<HeldShard & { readonly range: RangeJson }> {
  return following(router, options, 'the backup', async (left) => {
    const shard = locate()
    const payload = encodeAdmin({ op: 'capture', shard, start: wanted.start })
    const what = `the backup of shard ${shard}`
    const route = router.routes.route(shard)
    // Read before the request: only a shard that a forced recovery has set back can answer with an older epoch.
    const { epoch, range: routed } = route
    // A range that was merged into another has no replicas in the end, and none can report that.
    const stays = router.ranged ? (): boolean => route.members.length > 0 : undefined
    const answer = await router
      .admin(route, payload, { ...left, stays }, what)
      .catch((error: unknown) => {
        if (!isQuorateError(error, 'MALFORMED')) throw error
        const message =
          'the hosts run a version that cannot be backed up: install this one there first'
        throw new QuorateError('NOT_SUPPORTED', message, { cause: error })
      })
    const held = JSON.parse(decodeUtf8(answer)) as HeldState
    const { range, epoch: own = Number.POSITIVE_INFINITY } = held
    if (range === undefined || !rangeHolds(range, wanted.start)) {
      // With a newer epoch, the keys have moved to another shard since the request.
      throw own < epoch ? lacksKeys(shard, wanted.start) : new KeysInTransitError()
    }
    // A shard that has missed a split still has old values of keys that another shard serves.
    const end = routed?.end === undefined ? undefined : hexOf(routed.end)
    const isWider = own <= epoch && end !== undefined && rangeHolds(range, end)
    return { ...held, shard, range: isWider ? { start: range.start, end } : range }
  })
}

function lacksKeys(shard: ShardId, start: string): QuorateError {
  const message = `shard ${shard} has missed a split or merge and lacks its keys from 0x${start} on: copy the other keys with scans`
  return new QuorateError('CONFLICT', message, { details: { shard, start } })
}

/** A host releases a state with the last page of any range, or else once it is idle. */
async function release(router: Router, held: HeldShard, options: CallOptions): Promise<void> {
  await pageOf(router, held, { start: '', end: '00' }, options).catch(() => {})
}

function pageOf(
  router: Router,
  { shard, capture, host }: HeldShard,
  range: RangeJson,
  options: CallOptions,
): Promise<Uint8Array> {
  // Only this host has it, even if another one leads now.
  const route = { shard, epoch: 0, leader: host, members: [host] }
  const payload = encodeAdmin({ op: 'captured', shard, capture, range })
  return router.admin(route, payload, options, `the backup of shard ${shard}`)
}

async function* pagesOf(
  router: Router,
  held: HeldShard,
  all: RangeJson,
  options: CallOptions,
): AsyncGenerator<Uint8Array> {
  const page = (range: RangeJson): Promise<Uint8Array> => pageOf(router, held, range, options)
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
