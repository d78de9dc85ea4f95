// Tests that error messages hide the password when they quote an address.
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { webSocketDialer, webSockets } from '../src/index.ts'

const MISTYPED = ['wss://ada:hunter2@b:7001', 'ws://ada:hunter2@b:70o1', 'ada:hunter2@b:7001']

test.each(MISTYPED)('the error for the invalid peer address %s hides the password', (b) => {
  expect(() => webSockets({ peers: { b } })).toThrow(/got "(wss?:\/\/)?\*\*\*@b:70.1"$/)
})

test('a dialer’s error for an unparsable address hides the password in both the message and the cause', async () => {
  const handlers = { onFrame() {}, onClose() {} }
  const error = await webSocketDialer()
    .dial('ws://ada:hunter2@127.0.0.1:70o1', handlers)
    .catch((thrown: unknown) => inspect(thrown))
  expect(error).toContain('not the address of a host: ws://***@127.0.0.1:70o1')
  expect(error).not.toContain('hunter2')
})
