// The order and the timeouts of the pages in which remote queries reach a shard.
import { QuorateError, encodeUtf8, systemClock } from '@quorate/core'
import { linesOf } from '@quorate/runtime/internal'
import { expect, test } from 'vitest'
import { QueryQueue } from '../src/store/queries/query-queue.ts'

test('users take turns when each page serves only one slow query', async () => {
  const served: string[] = []
  const queue = new QueryQueue(systemClock(), async (request) => {
    served.push(linesOf(request.subarray(1))[0]!)
    return encodeUtf8('{}')
  })
  await Promise.all(['a1', 'a2', 'a3', 'b1'].map((query) => queue.run(query.charAt(0), query)))
  expect(served).toEqual(['a1', 'b1', 'a2', 'a3'])
})

test('the timeout of a page doubles after a failure', async () => {
  const queue = new QueryQueue(systemClock(), (_, { timeoutMs }) =>
    Promise.reject(new QuorateError('TIMEOUT', `${timeoutMs}`)),
  )
  for (const timeout of ['4000', '8000']) await expect(queue.run('', '{}')).rejects.toThrow(timeout)
})
