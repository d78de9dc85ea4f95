// Lets a backup or restore follow a reshard. A hash shard has all of its keys or none, and a seal is permanent, so a shard that
// has keys now has served them without a break since it was opened.
import { KeysMovedError } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import type { Router } from '../routing/router.ts'

const DEFAULT_TIMEOUT_MS = 10_000

/** A hash shard that the routes name has no keys, because it is sealed or not open yet. */
export class ShardNotServing extends Error {
  readonly shard: ShardId

  constructor(shard: ShardId) {
    super(`shard ${shard} serves no keys`)
    this.shard = shard
  }
}

/** Whether a hash shard serves its keys, according to a quorum of its replicas. */
export async function hasKeys(
  router: Router,
  shard: ShardId,
  options: CallOptions,
): Promise<boolean> {
  try {
    const { ownership } = await router.query(shard, { type: 'info' }, options, `shard ${shard}`)
    return ownership.owned !== undefined
  } catch (error) {
    if (error instanceof KeysMovedError) return false
    throw error
  }
}

/**
 * Sends an admin request to a hash shard.
 *
 * @throws ShardNotServing if the routes show meanwhile that the shard has been replaced
 */
export function askHashShard(
  router: Router,
  shard: ShardId,
  payload: Uint8Array,
  options: CallOptions,
  what: string,
): Promise<Uint8Array> {
  const stays = (): boolean => router.routes.serves(shard)
  return router
    .admin(router.routes.route(shard), payload, { ...options, stays }, what)
    .catch((error: unknown) => {
      throw error instanceof KeysMovedError ? new ShardNotServing(shard) : error
    })
}

/**
 * Waits until the routes name the successors of a shard, or the shard has been opened.
 *
 * @throws QuorateError `TIMEOUT`
 */
export async function untilKeysAreServed(
  router: Router,
  shard: ShardId,
  options: CallOptions,
  what: 'backup' | 'restore',
): Promise<void> {
  const { clock, routes } = router
  const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  const untilMs = clock.now() + timeoutMs
  for (let polls = 0; clock.now() < untilMs; polls++) {
    await sleep(clock, backoffMs(polls, 5, 200), signal)
    await router.relearn()
    if (!routes.serves(shard) || (await hasKeys(router, shard, options))) return
  }
  const message = `the ${what} has waited ${timeoutMs} ms for a reshard to move the keys of shard ${shard}: check "quorate status", and retry when the reshard continues`
  throw new QuorateError('TIMEOUT', message, { details: { shard } })
}
