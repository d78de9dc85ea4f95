// A host says when its users restrict only those who cannot reach the port for hosts.
import { silentLogger } from '@quorate/core'
import { expect, it } from 'vitest'
import { warnOfOpenHosts } from '../../../src/server/auth/access.ts'

it('warns once there are users, and only then', () => {
  const lines: string[] = []
  const logger = { ...silentLogger, warn: (_: object, text: string) => void lines.push(text) }
  const listeners = new Set<() => void>()
  const access = {
    isOn: false,
    onChange(listener: () => void) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
  }
  warnOfOpenHosts(access, logger)
  for (const listener of listeners) listener()
  expect(lines).toEqual([])
  access.isOn = true
  for (const listener of listeners) listener()
  for (const listener of listeners) listener()
  expect(lines).toEqual([expect.stringContaining('certificates or a shared secret')])
})
