// Captures all shards at one moment (ADR 88). Leaders first finish the transactions across shards, then pause all writes and
// capture. If no shard was written between its capture and the last capture, the states are those of that moment.
import { KeysInTransitError } from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { encodeAdmin } from '../protocol/admin.ts'
import type { RangeJson } from '../machine/key-range.ts'
import { retryIfKeysMoved } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { hexOf, keyOfHex } from '../machine/key-range.ts'
import { rangeHolds } from './captures.ts'
import type { CaptureRequest, HeldState } from '../protocol/capture.ts'
import { ShardNotServing, askHashShard, hasKeys } from './replaced-shards.ts'

/** No key is in it. */
const EMPTY: RangeJson = { start: '', end: '00' }
/** Requests to so many shards are in flight at a time. Each further wave lengthens the pause of the first. */
const REQUESTS_MAX = 4_096

/** A state that a host holds. */
export interface HeldShard extends HeldState {
  readonly shard: ShardId
  readonly range: RangeJson
  /** Whether writes may have continued, because a host runs 0.2.0 or earlier. Transactions are still whole. */
  isLoose?: boolean | undefined
}

type Pause = Pick<CaptureRequest & { op: 'capture' }, 'cut' | 'drainOnly' | 'pauseMs'>

/** A hash shard, or the range that has a key. */
interface Wanted {
  readonly shard?: ShardId | undefined
  readonly start: string
}

/**
 * The states of all shards, in order; `undefined` if a write, split or merge came between them.
 *
 * @param pauseMs - how long a leader may hold writes
 * @throws ShardNotServing if a step of a reshard came before or between them
 */
export async function captureCut(
  router: Router,
  pauseMs: number,
  options: CallOptions,
): Promise<HeldShard[] | undefined> {
  const cut = newCut(router)
  const held: HeldShard[] = []
  const paused = new Set<ShardId>()
  const pause = async (wanted: Wanted, how: Pause): Promise<HeldShard> => {
    const state = await hold(router, wanted, { ...how, cut }, options)
    if (state.steps !== undefined) paused.add(state.shard)
    return state
  }
  let isWhole = false
  try {
    if (router.ranged) await router.relearn()
    const hashShards = router.ranged ? undefined : knownShards(router)
    const isSharded = knownShards(router).length > 1
    // Plain writes continue while the backup waits for a leader or for an abandoned transaction.
    if (isSharded) {
      await forAll(knownShards(router), async (wanted) => {
        const state = await pause(wanted, { drainOnly: true })
        if (state.capture !== 0) release(router, [state])
      })
    }
    const capture = async (wanted: Wanted): Promise<void> =>
      void held.push(await pause(wanted, isSharded ? { pauseMs } : {}))
    await forAll(hashShards ?? knownShards(router), capture)
    held.sort((a, b) => a.shard - b.shard)
    isWhole = !router.ranged || (await tiles(held, capture))
    if (isWhole && held.length > 1) {
      await forAll(held, async (state) => {
        if (await isUndisturbed(router, state, cut, options)) paused.delete(state.shard)
        else isWhole = false
      })
    }
  } finally {
    for (const shard of paused) resume(router, shard, cut)
    if (!isWhole) release(router, held)
  }
  return isWhole ? held : undefined
}

function knownShards({ ranged, routes }: Router): readonly Wanted[] {
  return ranged
    ? routes.sorted.map(({ range }) => ({ start: hexOf(range?.start ?? '') }))
    : routes.serving.map(({ shard }) => ({ shard, start: '' }))
}

/** Ends the pause of a shard, even for an aborted backup. After a failure, the pause expires. */
function resume(router: Router, shard: ShardId, cut: number): void {
  router.query(shard, { type: 'prepared', cut }, {}, 'the backup').catch(() => {})
}

/** Captures the ranges that the routes lacked, and sorts all; `false` if two overlap. */
async function tiles(
  held: HeldShard[],
  capture: (wanted: Wanted) => Promise<void>,
): Promise<boolean> {
  let count = 0
  for (let next: string | undefined = ''; next !== undefined; count++) {
    const start: string = next
    const startsHere = ({ range }: HeldShard): boolean => range.start === start
    if (!held.some(startsHere)) await capture({ start })
    const state = held.find(startsHere)
    if (state === undefined) return false
    next = state.range.end
  }
  held.sort((a, b) => (a.range.start < b.range.start ? -1 : 1))
  return count === held.length
}

/** A new state in place of a lost one; `undefined` if it no longer fits the other states of the cut. */
export async function recapture(
  router: Router,
  lost: HeldShard,
  options: CallOptions,
): Promise<HeldShard | undefined> {
  const cut = newCut(router)
  const { start, end } = lost.range
  const state = await hold(
    router,
    { shard: router.ranged ? undefined : lost.shard, start },
    { cut },
    options,
  ).catch((error: unknown) => {
    if (!(error instanceof ShardNotServing)) throw error
  })
  if (state === undefined) return undefined
  if (state.steps !== undefined) resume(router, state.shard, cut)
  const hasSameKeys =
    state.shard === lost.shard && state.range.start === start && state.range.end === end
  const isLoose =
    lost.isLoose === true ||
    (state.changed === undefined &&
      state.revision !== lost.revision &&
      knownShards(router).length > 1)
  if (hasSameKeys && isAlike(router, lost, { ...state, written: state.changed }))
    return { ...state, isLoose }
  release(router, [state])
  return undefined
}

/** Ends the pause of a shard, and checks that it has held. */
async function isUndisturbed(
  router: Router,
  state: HeldShard,
  cut: number,
  options: CallOptions,
): Promise<boolean> {
  state.isLoose = true
  // There are no transactions across shards while a host runs a release before 0.2.0.
  if (state.steps === undefined) return true
  for (const type of state.changed === undefined
    ? (['prepared'] as const)
    : (['cut', 'prepared'] as const)) {
    try {
      const now = await router.query(state.shard, { type, cut }, options, 'the backup')
      if (!isAlike(router, state, now)) return false
      // After a seal, the successors of the shard may have taken a write that a later capture depends on.
      const maySeal = !router.ranged && now.revision !== state.revision
      if (maySeal && !(await hasKeys(router, state.shard, options)))
        throw new ShardNotServing(state.shard)
      state.isLoose = now.type !== 'cut' && now.revision !== state.revision
      // Keys expire during a pause, and a write in another shard may have depended on that.
      if (now.type === 'cut' && now.changed > state.revision)
        await pageOf(router, state, { range: EMPTY, keep: true, expiredBy: now.changed }, options)
      return true
    } catch (error) {
      if (error instanceof ShardNotServing) throw error
      // A host before 0.3.0 may lead by now, or check the request. The next capture reports any other failure.
      if (!isQuorateError(error, 'NOT_SUPPORTED') && !isQuorateError(error, 'MALFORMED'))
        return false
    }
  }
  return state.steps === 0
}

/** Whether the state `a` is still current at `b`. In another epoch, keys of a range may have been written elsewhere. */
function isAlike(
  router: Router,
  a: HeldState,
  b: Pick<HeldState, 'steps' | 'epoch'> & { readonly written?: number | undefined },
): boolean {
  if ((b.written ?? 0) > a.revision) return false
  return (a.steps ?? 0) === (b.steps ?? 0) && (!router.ranged || a.epoch === b.epoch)
}

/** Two backups with the same number end each other's pause, which causes only a retry. */
function newCut({ clock }: Router): number {
  return 1 + Math.abs(Math.floor(clock.now() * 1_000))
}

/** Throws the first failure once no call is in flight. */
async function forAll<T>(items: readonly T[], call: (item: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += REQUESTS_MAX) {
    const outcomes = await Promise.allSettled(items.slice(at, at + REQUESTS_MAX).map(call))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }
}

async function hold(
  router: Router,
  wanted: Wanted,
  pause: Pause,
  options: CallOptions,
): Promise<HeldShard> {
  return retryIfKeysMoved(router, options, 'the backup', async (left) => {
    const shard = wanted.shard ?? router.routes.locate(keyOfHex(wanted.start))?.shard
    if (shard === undefined) throw new KeysInTransitError()
    const payload = encodeAdmin({ op: 'capture', shard, start: wanted.start, ...pause })
    const what = `the backup of shard ${shard}`
    const route = router.routes.route(shard)
    // Read before the request: only a shard that a forced recovery has set back can answer with an older epoch.
    const { epoch, range: routed } = route
    // A range that was merged into another has no replicas in the end, and none can report that.
    const stays = (): boolean => route.members.length > 0
    const asked = router.ranged
      ? router.admin(route, payload, { ...left, stays }, what)
      : askHashShard(router, shard, payload, left, what)
    const answer = await asked.catch((error: unknown) => {
      if (!isQuorateError(error, 'MALFORMED')) throw error
      const message =
        'the hosts run a version that cannot be backed up: install this one there first'
      throw new QuorateError('NOT_SUPPORTED', message, { cause: error })
    })
    const held = JSON.parse(decodeUtf8(answer)) as HeldState
    const { range, epoch: own = Number.POSITIVE_INFINITY } = held
    if (range === undefined && !router.ranged) {
      if (pause.cut !== undefined) resume(router, shard, pause.cut)
      throw new ShardNotServing(shard)
    }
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
export function release(router: Router, states: readonly HeldShard[]): void {
  for (const held of states) pageOf(router, held, { range: EMPTY }, {}).catch(() => {})
}

/** Keeps hosts from releasing states as idle. A failure shows when the state is read. */
export function keepAlive(router: Router, states: readonly HeldShard[]): void {
  // Hosts of 0.1.0 ignore `keep`.
  for (const held of states.filter(({ steps }) => steps !== undefined)) {
    pageOf(router, held, { range: EMPTY, keep: true }, {}).catch(() => {})
  }
}

/** The first page of a range of a state. */
export function pageOf(
  router: Router,
  { shard, capture, host }: HeldShard,
  page: { readonly range: RangeJson; readonly keep?: boolean; readonly expiredBy?: number },
  options: CallOptions,
): Promise<Uint8Array> {
  // Only this host has it, even if another one leads now.
  const route = { shard, epoch: 0, leader: host, members: [host] }
  const payload = encodeAdmin({ op: 'captured', shard, capture, ...page })
  return router.admin(route, payload, options, `the backup of shard ${shard}`)
}
