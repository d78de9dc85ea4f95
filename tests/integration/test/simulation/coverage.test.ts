// How assertions on coverage behave with fixed and with new seeds.
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { expect, onTestFinished, test, vi } from 'vitest'

const missed = (): void => expect(0, 'crashes').toBeGreaterThan(0)

test('a coverage gap fails with the fixed seeds, and is only printed with new seeds', () => {
  const print = vi.spyOn(console, 'log').mockReturnValue()
  onTestFinished(() => {
    print.mockRestore()
    vi.unstubAllEnvs()
  })
  vi.stubEnv('SOAK_SEED', undefined)
  expect(() => expectCoverage(missed)).toThrow('crashes')
  vi.stubEnv('SOAK_SEED', '7')
  expectCoverage(missed)
  expect(print.mock.calls).toEqual([[expect.stringMatching(/^coverage gap: .*crashes/)]])
})
