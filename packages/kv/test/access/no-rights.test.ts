// A user without any right, such as that of a monitoring system: it sees the status, and writes nothing anywhere.
import { silentLogger, systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { Access } from '../../src/access/access.ts'
import { demandOf } from '../../src/access/demands.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import type { KvCommand } from '../../src/machine/command.ts'
import type { KvRequest } from '../../src/protocol/wire.ts'

const header = { shard: 0, epoch: 1, timeMs: 0 }
const step = { session: 1, seq: 1, floor: 1, comparisons: [], success: [], failure: [] }

test('a user without rights opens no sessions, which would end those of others', () => {
  const clock = systemClock()
  const access = new Access({ clock, logger: silentLogger, timeMs: () => 0 })
  const read = { prefix: '6b', rights: ['read'] } as const
  const users = [
    ['none', { grants: [], tokens: [] }],
    ['some', { grants: [read], tokens: [] }],
  ] as const
  access.install({ version: 1, users })
  access.confirm(1, clock.now())
  const codeOf = (user: string, request: KvRequest): string | undefined =>
    access.check({ user, address: '' }, demandOf(request))?.code
  const commands: readonly KvCommand[] = [
    { type: 'open', ...header },
    { type: 'transaction', ...header, ...step },
  ]
  for (const command of commands) {
    const request = { kind: 'command', timeoutMs: 1, payload: encodeCommand(command) } as const
    expect(codeOf('none', request)).toBe('UNAUTHORIZED')
    expect(codeOf('some', request)).toBeUndefined()
  }
  expect(codeOf('none', { kind: 'status', timeoutMs: 1 })).toBeUndefined()
})
