// The estimate of the remaining time, at a steady pace and after pauses and restarts.
import { expect, test } from 'vitest'
import { RemainingTime } from '../src/remaining-time.ts'

/** Observes one percentage each second, and returns the estimate in seconds after each. */
function estimates(percentages: readonly (number | undefined)[]): (number | undefined)[] {
  const time = new RemainingTime()
  return percentages.map((percent, second) => {
    time.observe(1_000 * second, percent && percent / 100)
    const ms = time.estimate(1_000 * second)
    return ms && ms / 1_000
  })
}

const stay = (percent: number, seconds: number): number[] => Array(seconds).fill(percent)
const UNKNOWN = [undefined, undefined, undefined]

test('the remaining time of resumed work is estimated from its current pace, not from earlier progress', () => {
  expect(estimates([80, 81, 82, 83, 84])).toEqual([...UNKNOWN, 17, 16])
})

test('the remaining time is unknown while work is paused, and later estimates ignore the pause', () => {
  const all = estimates([0, 1, 2, 3, ...stay(3, 60), 5, 7, 9])
  expect(all[3]).toBe(97)
  expect(new Set(all.slice(9, -1))).toEqual(new Set([undefined]))
  expect(all.at(-1)).toBe(45.5)
})

test('a pause before the first estimate does not affect the remaining time', () => {
  expect(estimates([0, 1, ...stay(2, 60), 3, 4, 5]).slice(-3)).toEqual([undefined, undefined, 95])
})

test.each([
  ['drops to zero', 0],
  ['becomes unknown', undefined],
])('the remaining time is estimated afresh when the reported progress %s', (_, percent) => {
  const all = estimates([10, 20, 30, 40, percent, 1, 1, 2, 3, 4])
  expect(all.slice(3, 8)).toEqual([6, ...UNKNOWN, undefined])
  expect(all.at(-1)).toBeGreaterThanOrEqual(96)
})

test('the remaining time is still estimated between infrequent progress updates', () => {
  const steps = [10, 20, 30, 40].flatMap((percent) => stay(percent, 60))
  expect(estimates(steps).at(-1)).toBe(360)
})

test('the estimate of the remaining time follows a change of pace', () => {
  const slow = Array.from({ length: 61 }, (_, second) => 50 + second / 10)
  expect(estimates([0, 10, 20, 30, 40, ...slow]).at(-1)).toBe(440)
})

test('the remaining time is no longer estimated once the work is complete', () => {
  expect(estimates([20, 40, 60, 80, 100]).slice(-2)).toEqual([1, undefined])
})
