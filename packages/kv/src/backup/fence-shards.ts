// Fences every shard for a restore, so that no version is issued twice and no batch of a failed restore arrives late.
import { KeysInTransitError, fromJson } from '@quorate/cluster/internal'
import type { CallOptions, ShardId } from '@quorate/core'
import { keyOfHex } from '../machine/key-range.ts'
import { encodeAdmin } from '../protocol/admin.ts'
import type { FenceOrder, Fenced } from '../protocol/backup.ts'
import { retryIfKeysMoved } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import type { Route } from '../routing/routes.ts'
import { rangeHolds } from './captures.ts'
import { ShardNotServing, askHashShard, untilKeysAreServed } from './replaced-shards.ts'

/** Resolves once the shards of all keys have applied the order. */
export async function fenceShards(
  router: Router,
  order: FenceOrder,
  options: CallOptions,
): Promise<void> {
  async function fence(route: Route, call: CallOptions): Promise<Fenced> {
    const payload = encodeAdmin({ ...order, shard: route.shard })
    const stays = (): boolean => route.members.length > 0
    return fromJson(
      await router.admin(route, payload, { ...call, stays }, `the restore of shard ${route.shard}`),
    ) as Fenced
  }
  function fenceRange(start: string): Promise<string | undefined> {
    return retryIfKeysMoved(router, options, 'the restore', async (left) => {
      const route = router.routes.locate(keyOfHex(start))
      const range = route && (await fence(route, left)).range
      if (range === undefined || !rangeHolds(range, start)) throw new KeysInTransitError()
      return range.end
    })
  }
  if (router.ranged) {
    // Splits and merges carry the revision along with the keys, so one pass over the key space is enough.
    for (let start: string | undefined = ''; start !== undefined;) start = await fenceRange(start)
  } else {
    await fenceHashShards(router, order, options)
  }
}

/** New shards continue above the revision of a seal, so a fence counts only if it came before the seal. */
async function fenceHashShards(
  router: Router,
  order: FenceOrder,
  options: CallOptions,
): Promise<void> {
  const fenced = new Set<ShardId>()
  for (;;) {
    const { shard } = router.routes.serving.find((route) => !fenced.has(route.shard)) ?? {}
    if (shard === undefined) return
    const [payload, what] = [encodeAdmin({ ...order, shard }), `the restore of shard ${shard}`]
    const { range } = await askHashShard(router, shard, payload, options, what).then(
      (response) => fromJson(response) as Fenced,
      (error: unknown): Fenced => {
        if (error instanceof ShardNotServing) return { range: undefined }
        throw error
      },
    )
    if (range === undefined) await untilKeysAreServed(router, shard, options, 'restore')
    else fenced.add(shard)
  }
}
