// Tests `bearerTokens`, which authenticates the clients of a listener with fixed tokens.
import type { IncomingMessage } from 'node:http'
import { expect, it } from 'vitest'
import { bearerTokens } from '../src/index.ts'

const [first, second] = ['0123456789abcdef', 'fedcba9876543210']

it('bearerTokens identifies a client by its exact token and refuses any other Authorization header', () => {
  const authenticate = bearerTokens({ operator: `${first}\n`, viewer: second })
  const identityOf = (authorization?: string) =>
    authenticate({ headers: { authorization } } as IncomingMessage)
  expect([`Bearer ${first}`, `bearer ${second}`].map(identityOf)).toEqual(['operator', 'viewer'])
  const wrong = [
    undefined,
    '',
    'Bearer ',
    'Bearer undefined',
    first,
    `Basic ${first}`,
    `Bearer ${first}0`,
  ]
  expect(wrong.filter((header) => identityOf(header) !== undefined)).toEqual([])
})

it.each([
  ['an undefined token', { operator: undefined }, 'got undefined'],
  ['an empty token', { operator: '' }, 'at least 16'],
  ['a short token', { operator: first.slice(1) }, 'at least 16'],
  ['two identities with the same token', { operator: first, viewer: first }, 'its own token'],
  ['an empty token map', {}, '{ operator: token }'],
  ['a string instead of a token map', first as never, '{ operator: token }'],
])('bearerTokens rejects %s with INVALID_OPTIONS', (_, tokens, text) => {
  expect(() => bearerTokens(tokens)).toThrow(
    expect.objectContaining({ code: 'INVALID_OPTIONS', message: expect.stringContaining(text) }),
  )
})
