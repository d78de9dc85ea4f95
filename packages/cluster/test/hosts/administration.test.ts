// Requests that reach a store before it has read the shard map.
import { expect, test } from 'vitest'
import { StartingAdministration } from '../../src/hosts/administration.ts'

test('a starting store redirects shard map requests, and handles them once started', async () => {
  const starting = new StartingAdministration('a')
  const calls: string[] = []
  await expect(starting.answer(Uint8Array.of(1), 100)).rejects.toMatchObject({
    code: 'NOT_LEADER',
    message: 'host a is still starting',
  })
  starting.refresh()
  await starting.beforeMap()
  starting.start({
    answer: (payload, timeoutMs) => {
      calls.push(`answer ${timeoutMs}`)
      return Promise.resolve(payload)
    },
    refresh: () => void calls.push('refresh'),
    beforeMap: () => {
      calls.push('map')
      return Promise.resolve()
    },
  })
  expect(await starting.answer(Uint8Array.of(2), 200)).toEqual(Uint8Array.of(2))
  starting.refresh()
  await starting.beforeMap()
  expect(calls).toEqual(['answer 200', 'refresh', 'map'])
})
