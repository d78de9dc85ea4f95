// The work of creating a topic, counted in bytes, as topics accumulate.
import { expect, test, vi } from 'vitest'
import { simulated } from './support/sim-log.ts'

test('a new topic does not make the host read the existing topics again', () =>
  simulated({ hosts: ['a'], isManaged: true }, async ({ log }) => {
    const costs: number[] = []
    for (let at = 0; at < 40; at++) {
      using parse = vi.spyOn(JSON, 'parse')
      await log.createTopic(`t${at}`)
      await log.append(`t${at}`, [{ value: 'x' }])
      costs.push(parse.mock.calls.reduce((sum, [text]) => sum + text.length, 0))
    }
    // The minimum leaves out periodic work.
    expect(Math.min(...costs.slice(-5))).toBeLessThan(1.2 * Math.min(...costs.slice(2, 7)))
  }))
