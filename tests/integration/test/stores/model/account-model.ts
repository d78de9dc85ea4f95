// What the accounts of a hash tag may hold at one moment: each transfer completely, or not at all.
import { assert } from 'vitest'
import { sequelOf } from './account-store.ts'
import type { Account, Transfer } from './account-store.ts'

export type Audit = ReadonlyMap<string, Account>

export function isRefused({ plan }: Transfer): boolean {
  return plan.endsWith('throws')
}

export function hasSequel({ plan }: Transfer): boolean {
  return plan === 'timer' || plan === 'task'
}

/** @param required - the transfers that were acknowledged before the audit began */
export function checkAudit(
  audit: Audit,
  transfers: ReadonlyMap<string, Transfer>,
  required: readonly Transfer[],
): void {
  const booked = legsById(audit)
  for (const [id, legs] of booked) {
    const transfer = transfers.get(id)
    assert.isDefined(transfer, `the timer or task of a command that threw has run: ${id}`)
    assert.deepEqual(legs, legsOf(transfer), `the legs of ${JSON.stringify(transfer)}`)
  }
  for (const [key, { balance, legs }] of audit)
    assert.equal(balance, sum(Object.values(legs)), `the balance of ${key}`)
  assert.equal(sum([...audit.values()].map(({ balance }) => balance)), 0, 'the total')
  const lost = required.filter(({ id, from }) => audit.has(from) && !booked.has(id))
  assert.deepEqual(lost, [], 'transfers were lost')
}

/** The transfers that a timer or task has yet to make. */
export function pendingOf(audit: Audit, transfers: ReadonlyMap<string, Transfer>): Transfer[] {
  const booked = legsById(audit)
  const sequels = [...booked.keys()]
    .map((id) => transfers.get(id)!)
    .filter(hasSequel)
    .map(sequelOf)
  return sequels.filter(({ id }) => !booked.has(id))
}

function legsOf(transfer: Transfer): Record<string, number> {
  const { plan, from, to, via, cents } = transfer
  if (isRefused(transfer)) return {}
  return { [from]: -cents, [to]: cents, ...(plan === 'chain' && { [via]: 0 }) }
}

function legsById(audit: Audit): Map<string, Record<string, number>> {
  const byId = new Map<string, Record<string, number>>()
  for (const [key, { legs }] of audit)
    for (const [id, cents] of Object.entries(legs)) byId.set(id, { ...byId.get(id), [key]: cents })
  return byId
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
