// The permits of a semaphore: one key for each, so that no two holders ever have the same.
import { encodeUtf8 } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import type { Router } from '../routing/router.ts'
import { keyInShard } from './holders.ts'
import { holderKey } from './records.ts'

/** Most permits of a semaphore. */
const PERMITS_MAX = 1_000

/** Throws unless a semaphore may have so many permits. */
export function checkPermits(permits: number): void {
  checkInteger('permits', permits, 1, PERMITS_MAX)
}

/** The keys of the permits, in order. They are the same for all callers, and share a hash slot. */
export function permitKeys(router: Router, keys: string, permits: number): readonly string[] {
  const prefix = permitPrefix(keys)
  const shard = router.shardOf(encodeUtf8(`${prefix}0`))
  return Array.from({ length: permits }, (_, permit) =>
    keyInShard(router, shard, (attempt) =>
      attempt === 0 ? `${prefix}${permit}` : `${prefix}${permit}.${attempt}`,
    ),
  )
}

/** What the keys of all permits begin with. */
export function permitPrefix(keys: string): string {
  return `${holderKey(keys)}/`
}
