// Tests the diagnostic messages that explain why a host has no connection to a peer.
import { describe, expect, test } from 'vitest'
import { dialFailure, loopbackHint } from '../src/peer-causes.ts'

test('the message for a failed dial omits credentials from the address and escapes control characters', () => {
  const url = 'ws://ada:password@b.example:7001/peers?token=secret'
  expect(dialFailure('a', 'b', url, 'getaddrinfo ENOTFOUND b.example\u001b')).toBe(
    'a cannot reach b at ws://b.example:7001/peers: the name does not resolve (getaddrinfo ENOTFOUND b.example\\u001b)',
  )
})

describe('the hint that a host listens only on loopback', () => {
  test.each([
    [
      'the host’s own configured address is not a loopback address',
      '127.0.0.1',
      'ws://a:7001/',
      '',
      'but its address is ws://a:7001',
    ],
    [
      'the host has no configured address and its peer has a non-loopback address',
      '::1',
      undefined,
      'ws://10.0.0.2:7001/',
      'which other machines cannot reach',
    ],
  ])('is given if %s', (_name, bound, own, peer, expected) => {
    expect(loopbackHint('a', bound, own, peer)).toContain(expected)
  })

  test.each([
    ['the host listens on all addresses', '0.0.0.0', 'ws://a:7001/', 'ws://b:7001/'],
    [
      'the host’s own configured address is localhost',
      '127.0.0.1',
      'ws://localhost:7001/',
      'ws://b:7001/',
    ],
    [
      'the host has no configured address and its peer has a loopback address',
      '127.0.0.1',
      undefined,
      'ws://[::1]:7002/',
    ],
    ['the host’s own configured address is empty', '127.0.0.1', '', 'ws://b:7001/'],
    ['the host does not listen', undefined, 'ws://a:7001/', 'ws://b:7001/'],
  ])('is not given if %s', (_name, bound, own, peer) => {
    expect(loopbackHint('a', bound, own, peer)).toBeUndefined()
  })
})
