// Tests that a client with the wrong TLS options gets an error that explains how to fix them.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { defaultLimits, noMetrics, silentLogger, systemClock } from '@quorate/core'
import { webSocketDialer, webSocketListener } from '../src/index.ts'
import { authority } from './certificates.ts'
import { Caller } from './rig.ts'

let listener: ReturnType<typeof webSocketListener>

beforeAll(async () => {
  const ca = await authority('a CA')
  listener = webSocketListener({ tls: await ca.issue({ dns: 'localhost' }) })
  const context = {
    clock: systemClock(),
    limits: defaultLimits,
    logger: silentLogger,
    metrics: noMetrics,
  }
  await listener.start(context, () => new Caller())
})
afterAll(() => listener.close())

test.each<[string, string, object | undefined, string]>([
  ['over ws:// fails with a hint to use wss://', 'ws', undefined, 'connect with wss://'],
  [
    'without its CA certificate fails with a hint to supply that certificate',
    'wss',
    undefined,
    "needs the certificate of the host's CA",
  ],
  [
    'with a path in tls.caFile fails with a hint to pass the file contents',
    'wss',
    { caFile: 'ca.crt' },
    'not their paths',
  ],
  [
    'with a path in tls.ca fails with a hint to pass the file contents',
    'wss',
    { ca: 'ca.crt' },
    'not their paths',
  ],
  [
    'with paths in tls.cert and tls.key fails with a hint to pass the file contents',
    'wss',
    { cert: 'ada.crt', key: 'ada.key' },
    'not their paths',
  ],
])('dialing a TLS listener %s', async (_name, scheme, tls, remedy) => {
  const address = `${scheme}://127.0.0.1:${listener.port}`
  await expect(webSocketDialer({ tls }).dial(address, new Caller())).rejects.toThrow(remedy)
})
