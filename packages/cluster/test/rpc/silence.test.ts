// How a client detects unresponsive hosts.
import { expect, test } from 'vitest'
import { Silence } from '../../src/rpc/silence.ts'

test('a host counts as unresponsive 2.5 s after its first pending request, until it responds or 10 s pass', () => {
  const silence = new Silence('own')
  for (const host of ['own', 'a', 'b']) silence.asked(host, 0)
  silence.asked('a', 2_000)
  silence.answered('b')
  const at = (...times: number[]): boolean[] => times.map((now) => silence.isSilent('a', now))
  expect(at(2_499, 2_500, 10_000, 10_001)).toEqual([false, true, true, false])
  expect(['own', 'b'].map((host) => silence.isSilent(host, 3_000))).toEqual([false, false])
  silence.asked('a', 20_000)
  expect(at(22_499, 22_500)).toEqual([false, true])
})
