// Addresses in messages.
import { expect, test } from 'vitest'
import { shownAddress, wildcardWarning } from '../src/addresses.ts'
import { checkId } from '../src/index.ts'

test('shownAddress hides the credentials of valid and mistyped addresses', () => {
  const expected = {
    'ws://ada:secret@b:7001/peers': 'ws://***@b:7001/peers',
    'ws://secret@b:7001': 'ws://***@b:7001',
    'ws://b:7001/?token=secret&x=1': 'ws://b:7001/?***',
    'ws://b:7001/?token=a@secret': 'ws://***',
    'ws://ada:se/c#r?e t@,x@b:70o1': 'ws://***@b:70o1',
    'ws:/ada:secret@b': 'ws:/***@b',
    'ws//ada:secret@b': 'ws//***@b',
    'ws:ada:secret@b': '***@b',
    'ada:secret@b:7001': '***@b:7001',
    'a=ws://ada:secret@a,b=ws://b?t=secret,c=ws://c': 'a=ws://***@a,b=ws://b?***,c=ws://c',
    'a=ws://a,b=ws//ada:secret@b': 'a=ws://a,b=ws//***@b',
    'ws://ada:sec,ws/ret@b': 'ws://***@b',
    'ws://[::1]:7001/client': 'ws://[::1]:7001/client',
    'C:\\app\\@scope\\stores.mjs': 'C:\\app\\@scope\\stores.mjs',
  }
  const shown = Object.keys(expected).map((address) => [address, shownAddress(address)])
  expect(Object.fromEntries(shown)).toEqual(expected)
})

test('if an address is passed as an ID, the error message hides its password', () => {
  expect(() => checkId('ws://ada:secret@b', 'a peer')).toThrow('got "ws://***@b"')
})

test('wildcardWarning warns only about wildcard addresses', () => {
  const wildcards = ['0.0.0.0', '::', '::0', '[::]', 'ws://0.0.0.0:1/x', 'wss://u:p@[::]:1']
  const others = ['', '::1', '10.0.0.0', '0.0.0.0.example', 'ws://[::1]:1', 'ws://b/0.0.0.0']
  const warned = [...wildcards, ...others].filter((one) => wildcardWarning('advertise', one))
  expect(warned).toEqual(wildcards)
})
