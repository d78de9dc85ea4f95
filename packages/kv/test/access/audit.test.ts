// The audit log: what it says of a change that was allowed elsewhere, and how much room a client can take in it.
import { silentLogger, systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { Access } from '../../src/access/access.ts'
import { demandOfAdmin } from '../../src/access/demands.ts'
import type { ShardMapChange } from '../../src/protocol/map-changes.ts'

const root = { user: 'root', address: '10.0.0.9' }

function accessWithLog(): { readonly access: Access; readonly lines: object[] } {
  const lines: object[] = []
  const logger = { ...silentLogger, warn: (fields: object) => void lines.push(fields) }
  const access = new Access({ clock: systemClock(), logger, timeMs: () => 0 })
  return { access, lines }
}

test('a change of the hosts is noted once there are users', () => {
  const { access, lines } = accessWithLog()
  access.allowed(root, 'host-join', 'd')
  expect(lines).toEqual([])
  access.turnOn()
  access.allowed(root, 'host-join', 'd')
  expect(lines).toEqual([{ audit: 'allowed', ...root, operation: 'host-join', subject: 'd' }])
})

test('a refused request takes little room, whatever is in it', () => {
  const { access, lines } = accessWithLog()
  access.install({ version: 1, users: [['eve', { grants: [], tokens: [] }]] })
  access.confirm(1, systemClock().now())
  const long = 'x'.repeat(1_000_000)
  const command = { type: long, id: long } as unknown as ShardMapChange
  const demand = demandOfAdmin({ op: 'change', command })
  expect(access.check({ user: 'eve', address: '' }, demand)?.code).toBe('UNAUTHORIZED')
  expect(lines).toHaveLength(1)
  expect(JSON.stringify(lines).length).toBeLessThan(500)
})

test('a change that did not apply is not noted as made', () => {
  const { access, lines } = accessWithLog()
  access.turnOn()
  const demand = demandOfAdmin({ op: 'change', command: { type: 'host', id: 'd', state: 'gone' } })
  const answer = (result: object): Uint8Array => new TextEncoder().encode(JSON.stringify(result))
  access.note(root, demand, answer({ ok: false, message: 'it has replicas' }))
  expect(lines).toEqual([])
  access.note(root, demand, answer({ ok: true, version: 2 }))
  expect(lines).toMatchObject([
    { audit: 'allowed', operation: 'placement-host', subject: 'd gone' },
  ])
})
