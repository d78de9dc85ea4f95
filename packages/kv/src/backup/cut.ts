// The part of the key shards in the cut of a backup (ADR 88). Leaders first finish the transactions across shards, and only
// then pause all writes and capture.
import { CutLost, KeysInTransitError, forAll } from '@quorate/cluster/internal'
import type { Cut, CutPart } from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { CallOptions, Clock, ShardId } from '@quorate/core'
import { encodeAdmin } from '../protocol/admin.ts'
import type { RangeJson } from '../machine/key-range.ts'
import { retryIfKeysMoved } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { hexOf, keyOfHex } from '../machine/key-range.ts'
import { rangeHolds } from './captures.ts'
import type { CaptureRequest, CapturedState } from '../protocol/capture.ts'
import { ShardNotServing, askHashShard, hasKeys, untilKeysAreServed } from './replaced-shards.ts'

/** No key is in it. */
const EMPTY: RangeJson = { start: '', end: '00' }

/** A state that a host holds. */
export interface HeldShard extends CapturedState {
  readonly shard: ShardId
  readonly range: RangeJson
}

type Pause = Pick<CaptureRequest & { op: 'capture' }, 'cut' | 'drainOnly' | 'pauseMs'>

/** A hash shard, or the range that has a key. */
interface Wanted {
  readonly shard?: ShardId | undefined
  readonly start: string
}

export class KeysCut implements CutPart {
  readonly clock: Clock
  /** The captured states in key order. A reader removes each state that it takes over. */
  readonly unread: HeldShard[] = []
  readonly #router: Router
  readonly #options: CallOptions
  readonly #paused = new Set<ShardId>()
  #hashShards: readonly Wanted[] | undefined
  /** Whether the cut has more than one shard. A single capture is one moment by itself. */
  #mustPause = false

  constructor(router: Router, options: CallOptions) {
    this.clock = router.clock
    this.#router = router
    this.#options = options
  }

  async prepare({ id: cut, parts }: Cut): Promise<void> {
    const router = this.#router
    if (router.ranged) await router.relearn()
    this.#hashShards = router.ranged ? undefined : knownShards(router)
    this.#mustPause = parts.length > 1 || knownShards(router).length > 1
    // Plain writes continue while the backup waits for a leader or for an abandoned transaction.
    if (this.#mustPause)
      await this.#forAll(knownShards(router), async (wanted) => {
        await this.#hold(wanted, { cut, drainOnly: true })
      })
  }

  async capture({ id: cut, pauseMs }: Cut): Promise<void> {
    const { unread } = this
    const capture = async (wanted: Wanted): Promise<void> =>
      void unread.push(await this.#hold(wanted, this.#mustPause ? { cut, pauseMs } : { cut }))
    await this.#forAll(this.#hashShards ?? knownShards(this.#router), capture)
    unread.sort((a, b) => a.shard - b.shard)
    if (this.#router.ranged && !(await tiles(unread, capture))) throw new CutLost()
  }

  async verify({ id: cut, parts }: Cut): Promise<void> {
    if (parts.length > 1 || this.unread.length > 1) {
      await this.#forAll(this.unread, async (state) => {
        if (!(await isUndisturbed(this.#router, state, cut, this.#options))) throw new CutLost()
        this.#paused.delete(state.shard)
      })
    }
    this.#resume(cut)
  }

  keepAlive(): void {
    for (const held of this.unread)
      pageOf(this.#router, held, { range: EMPTY, keep: true }, {}).catch(() => {})
  }

  release({ id: cut }: Cut): void {
    this.#resume(cut)
    release(this.#router, this.unread.splice(0))
  }

  async #hold(wanted: Wanted, pause: Pause): Promise<HeldShard> {
    const state = await hold(this.#router, wanted, pause, this.#options)
    this.#paused.add(state.shard)
    return state
  }

  #resume(cut: number): void {
    for (const shard of this.#paused) resume(this.#router, shard, cut)
    this.#paused.clear()
  }

  async #forAll<T>(items: readonly T[], call: (item: T) => Promise<void>): Promise<void> {
    await forAll(items, call).catch((error: unknown) => {
      if (!(error instanceof ShardNotServing)) throw error
      throw new CutLost(undefined, () =>
        untilKeysAreServed(this.#router, error.shard, this.#options, 'backup'),
      )
    })
  }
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
  cut: number,
  options: CallOptions,
): Promise<HeldShard | undefined> {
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
  resume(router, state.shard, cut)
  const hasSameKeys =
    state.shard === lost.shard && state.range.start === start && state.range.end === end
  if (hasSameKeys && isAlike(router, lost, { ...state, written: state.changed })) return state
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
  try {
    const now = await router.query(state.shard, { type: 'cut', cut }, options, 'the backup')
    if (!isAlike(router, state, now)) return false
    // After a seal, the successors of the shard may have taken a write that a later capture depends on.
    const maySeal = !router.ranged && now.revision !== state.revision
    if (maySeal && !(await hasKeys(router, state.shard, options)))
      throw new ShardNotServing(state.shard)
    // Keys expire during a pause, and a write in another shard may have depended on that.
    if (now.changed > state.revision)
      await pageOf(router, state, { range: EMPTY, keep: true, expiredBy: now.changed }, options)
    return true
  } catch (error) {
    if (error instanceof ShardNotServing) throw error
    // The next capture reports any lasting failure.
    return false
  }
}

/** Whether the state `a` is still current at `b`. In another epoch, keys of a range may have been written elsewhere. */
function isAlike(
  router: Router,
  a: CapturedState,
  b: Pick<CapturedState, 'steps' | 'epoch'> & { readonly written: number },
): boolean {
  if (b.written > a.revision) return false
  return a.steps === b.steps && (!router.ranged || a.epoch === b.epoch)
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
    const held = JSON.parse(decodeUtf8(await asked)) as CapturedState
    const { range, epoch: own } = held
    if (range === undefined && !router.ranged) {
      resume(router, shard, pause.cut)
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
function release(router: Router, states: readonly HeldShard[]): void {
  for (const held of states) pageOf(router, held, { range: EMPTY }, {}).catch(() => {})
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
