// Each program that ends by itself prints what its README shows.
import { readFileSync } from 'node:fs'
import { expect, it, vi } from 'vitest'

it.each([
  'orders',
  'leaderless',
  'sharded-counters',
  'sqlite',
  'consensus-core',
  'cache',
  'wide-column',
  'map-reduce',
])('%s', async (name) => {
  using log = vi.spyOn(console, 'log').mockImplementation(() => {})
  await import(`../${name}/main.ts`)
  const readme = readFileSync(new URL(`../${name}/README.md`, import.meta.url), 'utf8')
  expect(log.mock.calls.join('\n')).toBe(/```text\n(.*?)\n```/s.exec(readme)?.[1])
})
