// Tracks how many bytes each end user has added to a record or, in a store with `initial`, to a
// shard's state. That number is the user's charge, and it counts toward the user's storage limit.
//
// When data shrinks, the store cannot tell which user had added the removed bytes. It first reduces
// the charge of the user who made the change. If that charge is too small, it reduces the other
// charges, largest first. A record's size includes its index entries, and deleting the record
// clears all its charges.
import { QuorateError, compareIds } from '@quorate/core'
import type { CallRequest } from '../../calls/messages.ts'
import type { CallerRows } from './caller-rows.ts'
import { rowId } from './caller-tables.ts'

/** The user who is charged for a command, timer or task, and that user's storage limit, if any. */
export type Payer = Pick<CallRequest, 'user' | 'bytesMax'>

/** @throws QuorateError `LIMIT_EXCEEDED` if adding `bytes` would exceed the user's storage limit */
export function checkUserBytes(rows: CallerRows, { user, bytesMax }: Payer, bytes: number): void {
  if (bytesMax === undefined || bytes <= 0) return
  if (rows.bytesOf(user ?? null) + bytes <= bytesMax) return
  const message = `a user is limited to ${bytesMax} stored bytes in this part of the store; delete some data first`
  throw new QuorateError('LIMIT_EXCEEDED', message)
}

/** Returns the bytes that a user is charged for one record. */
export function chargedBytes(
  rows: CallerRows,
  key: string | null,
  user: string | undefined,
): number {
  return (rows.get('charges', rowId(key, user ?? null)) ?? 0) as number
}

/**
 * Returns how much a user's charges grow if records change by `growths`. The sum of the growths can
 * be less, because a record can shrink by bytes that other users have added.
 */
export function chargedGrowth(
  rows: CallerRows,
  user: string | undefined,
  growths: ReadonlyMap<string | null, number>,
): number {
  let sum = 0
  for (const [key, growth] of growths)
    sum += growth >= 0 ? growth : Math.max(growth, -chargedBytes(rows, key, user))
  return sum
}

/**
 * Updates the charges of `key` after its data has grown by `growth` bytes, which may be negative.
 *
 * A payer gets a separate charge only if the payer has a storage limit, or already has a charge on
 * `key`. All other payers share one charge, which belongs to no user. When those payers delete
 * their data, the shared charge shrinks, and the separate charges stay the same.
 */
export function charge(rows: CallerRows, key: string | null, payer: Payer, growth: number): void {
  const isLimited = payer.bytesMax !== undefined
  if (growth === 0 || !(isLimited || rows.hasChargesOn(key))) return
  const bytesOf = (id: string): number => (rows.get('charges', id) ?? 0) as number
  let left = growth
  const book = (id: string): void => {
    const change = Math.max(left, -bytesOf(id))
    if (change !== 0) rows.put('charges', id, bytesOf(id) + change || null)
    left -= change
  }
  const own = rowId(key, payer.user ?? null)
  book(isLimited || bytesOf(own) > 0 ? own : rowId(key, null))
  if (left === 0) return
  const others = rows.chargesOn(key).map((id) => [id, bytesOf(id)] as const)
  others.sort((a, b) => b[1] - a[1] || compareIds(a[0], b[0]))
  for (const [id] of others) if (left < 0) book(id)
}
