// The policies of `serveStores` and `serveLog`: which results allow a request.
import type { Connection } from '@quorate/core'
import { expect, test } from 'vitest'
import { serveStores } from '../src/index.ts'
import { policyCheck } from '../src/rpc/server/policy.ts'

const checkOf = (options: object) => {
  const check = policyCheck('serve', options, 'allow')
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

test.each([
  ['authorize', 'allow'],
  ['authorizeAdmin', 'allowAdmin'],
  ['authorizeRecords', 'allowRecords'],
])('serveStores refuses the option %s, and names %s', async (option, replacement) => {
  await expect(serveStores({ [option]() {} } as never)).rejects.toMatchObject({
    code: 'INVALID_OPTIONS',
    message: expect.stringContaining(`move its checks into ${replacement},`),
  })
})

test('the option authorize is also refused as a method of a class', () => {
  class Options {
    authorize(): void {
      throw new Error('no')
    }
  }
  expect(() => checkOf(new Options())).toThrow(
    'got a function; remove it, and move its checks into allow,',
  )
})

test('a policy that is no function is refused', () => {
  expect(() => checkOf({ allow: true })).toThrow('allow of serve must be a function, got boolean')
})
