// The policies of `serveStores` and `serveLog`: which results allow a request.
import { silentLogger } from '@quorate/core'
import type { Connection, Logger } from '@quorate/core'
import { expect, test, vi } from 'vitest'
import { policyCheck } from '../src/rpc/server/policy.ts'

const checkOf = (options: object, logger = silentLogger) => {
  const check = policyCheck('serve', options, ['allow', 'authorize'], logger)
  return async () => check?.({ operation: 'command' }, {} as Connection)
}

test.each([false, undefined, null, 1, 'true', {}])(
  'allow refuses the result %j',
  async (result) => {
    for (const allow of [() => result, async () => result])
      await expect(checkOf({ allow })()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  },
)

test('allow accepts true, and passes on the error that it throws', async () => {
  await checkOf({ allow: () => true })()
  await checkOf({ allow: async () => true })()
  await expect(checkOf({ allow: () => Promise.reject(new Error('no')) })()).rejects.toThrow('no')
})

test('authorize allows a request when it returns false, and logs one error', async () => {
  for (const authorize of [() => false, async () => false]) {
    const error = vi.fn<Logger['error']>()
    await checkOf({ authorize() {} }, { ...silentLogger, error })()
    expect(error).not.toHaveBeenCalled()
    const check = checkOf({ authorize }, { ...silentLogger, error })
    await Promise.all([check(), check()])
    expect(error.mock.calls).toEqual([
      [{ operation: 'command' }, expect.stringContaining('use allow')],
    ])
  }
})

test('a policy that is no function, or is given under both names, is refused', () => {
  expect(() => checkOf({ allow: true })).toThrow('allow of serve must be a function, got boolean')
  expect(() => checkOf({ allow() {}, authorize() {} })).toThrow('remove authorize')
})
