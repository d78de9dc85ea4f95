// Counts the bytes that each end user has added to a record, or to a shared state.
//
// Nobody knows whose bytes a change removes. They are taken from the charge of the user who made the change, and then
// from the largest charges. The charges never add up to more than the record, so deleting it releases them all.
import { QuorateError } from '@quorate/core'
import type { CallRequest } from '../../calls/messages.ts'
import type { CallerRows } from './caller-rows.ts'
import { rowId } from './caller-tables.ts'

/** The user of a command, timer or task. */
export type Payer = Pick<CallRequest, 'user' | 'bytesMax'>

/** @throws QuorateError `LIMIT_EXCEEDED` unless the user may add these bytes */
export function checkUserBytes(rows: CallerRows, { user, bytesMax }: Payer, bytes: number): void {
  if (bytesMax === undefined || bytes <= 0) return
  if (rows.bytesOf(user ?? null) + bytes <= bytesMax) return
  const message = `a user is limited to ${bytesMax} stored bytes in this part of the store; delete some data first`
  throw new QuorateError('LIMIT_EXCEEDED', message)
}

/**
 * Records a change of size. Callers without a limit share one row, so that deleting their own data does not reduce a user's
 * charge.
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
  for (const [id] of others.sort((a, b) => b[1] - a[1])) if (left < 0) book(id)
}
