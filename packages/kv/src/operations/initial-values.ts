// The initial values of a watch: a scan after its start revisions are fixed. A key that was written since is left
// to the changes, so no version is reported twice and no key goes back to an older value.
import type { ShardId } from '@quorate/core'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { retryIfKeysMoved, shardOf } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { rangeOf, successor } from './bounds.ts'
import { plainValues, relativeKey } from './entry.ts'
import type { ValueFormat } from './entry.ts'
import { readRange } from './read-range.ts'
import { floorOf, stepOf } from './watch-lineage.ts'
import { tokenOf } from './watch-token.ts'
import type { Positions } from './watch-token.ts'
import { eventOf } from './watching.ts'
import type { WatchEvent, Watched } from './watching.ts'

/** Where a watch starts. */
export interface WatchStart {
  readonly positions: Positions
  /** The shard that held a key at `positions`. */
  shardOf(key: Uint8Array): ShardId
}

/** A watch with initial values. */
export interface InitialContext<Out> extends WatchStart {
  readonly router: Router
  readonly watched: Watched
  readonly format: ValueFormat<never, Out>
  readonly signal: AbortSignal
  /** Called once every key of the scan has had an event. */
  onLoaded(token: string): void
}

/** The existing entries as puts, followed by `changes`. */
export async function* withInitialValues<Out>(
  context: InitialContext<Out>,
  changes: AsyncIterable<WatchEvent<Out>>,
): AsyncGenerator<WatchEvent<Out>> {
  const { router, watched, format, positions, signal } = context
  const { prefix, exact, only } = watched
  const range = rangeOf(plainValues, {
    prefix,
    end: exact === true ? successor(prefix) : undefined,
  })
  const skipped = new Set<RawKey>()
  // A reshard may replace the shard of a watched key at any time.
  const entries =
    only === undefined
      ? await readRange(router, range, { signal })
      : await retryIfKeysMoved(router, { signal }, 'scan', async (left) => {
          const query = { type: 'range', ...range } as const
          return (await router.query(shardOf(router, prefix), query, left, 'scan')).entries
        })
  for await (const { key, value, version } of entries) {
    if (signal.aborted) return
    const shard = context.shardOf(key)
    const start = positions.get(shard) ?? floorOf(stepOf(router.routes.layouts, 'to', shard)) ?? 0
    if (version > start) skipped.add(rawKey(relativeKey(format, key)))
    else yield eventOf(shard, { key, value, revision: version }, undefined, format)
  }
  let isLoaded = skipped.size === 0
  if (isLoaded) context.onLoaded(tokenOf(router, positions))
  for await (const event of changes) {
    if (!isLoaded) skipped.delete(rawKey(event.key))
    yield event
    if (isLoaded || skipped.size > 0 || event.token === undefined) continue
    isLoaded = true
    context.onLoaded(event.token)
  }
}
