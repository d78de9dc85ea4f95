// A host's certificate before and after its expiry: log, status and readiness.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { json } from 'node:stream/consumers'
import { expect, it, onTestFinished } from 'vitest'
import type { Clock } from '@quorate/core'
import { silentLogger, systemClock } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketDialer } from '@quorate/transport-ws'
import { statusLines } from '../../src/cli/cluster/status.ts'
import { connect, openStore } from '../../src/index.ts'
import { askHost } from '../../src/membership/ask-host.ts'
import { watchCertificates } from '../../src/server/monitor/expiry.ts'
import type { Certificates } from '../../src/tls/credentials.ts'
import { expiryOf } from '../../src/tls/host-certificate.ts'
import { createCa, issue } from '../../src/tls/issue.ts'
import { DAY_MS, daysAgo } from './dated.ts'

const SUBJECT = { name: 'a', host: { cluster: 'playground', addresses: ['127.0.0.1'] } }

async function certificates(days: number, caDays: number): Promise<Certificates> {
  const ca = await createCa(caDays)
  return { ...(await issue(ca, SUBJECT, days)), ca: ca.cert }
}

it.each([
  { name: "this host's certificate", days: 365, caDays: 900, noticeDays: 14 },
  { name: "this host's certificate", days: 8, caDays: 900, noticeDays: 2 },
  { name: 'the CA certificate', days: 365, caDays: 200, noticeDays: 30 },
])(
  '$name is announced $noticeDays days ahead, and ends readiness until it is renewed',
  async ({ name, days, caDays, noticeDays }) => {
    const tls = await certificates(days, caDays)
    const expiresMs = expiryOf(tls).certMs
    await using store = await openStore({ storage: memoryStorage(), shards: 1 })
    let nowMs = Date.now()
    let fire: (() => void) | undefined
    const clock: Clock = {
      ...systemClock(),
      now: () => nowMs,
      wallNow: () => nowMs,
      setTimer(_delayMs, callback) {
        fire = callback
        return { cancel() {} }
      },
    }
    const lines: string[] = []
    const log = (level: string) => (_fields: object, message: string) =>
      void lines.push(`${level} ${message}`)
    const loggedOn = (day: number): string => {
      nowMs = expiresMs + day * DAY_MS
      fire?.()
      return lines.splice(0).join()
    }
    const logger = { ...silentLogger, warn: log('warn'), error: log('error') }
    const watch = watchCertificates({ clock, logger }, store.kv, tls)
    onTestFinished(() => watch.close())
    const date = new Date(expiresMs).toISOString()

    expect(loggedOn(-noticeDays - 0.25)).toBe('')
    expect(loggedOn(-noticeDays)).toMatch(new RegExp(`^warn ${name} .*expires on ${date}`))
    expect(loggedOn(-noticeDays + 0.5)).toBe('')
    expect(loggedOn(-0.01)).toMatch(/^warn/)
    await store.ready()
    expect(statusLines(await store.kv.status()).join()).toContain(
      `certificate expires ${date.slice(0, 10)}`,
    )

    expect(loggedOn(0)).toMatch(new RegExp(`^error ${name} .*expired on ${date}`))
    expect(loggedOn(0.01)).toBe('')
    await expect(store.ready({ timeoutMs: 1 })).rejects.toThrow(`expired on ${date}`)

    watch.replace(await certificates(800, 900))
    await store.ready()
    expect(loggedOn(2)).toBe('')
  },
)

it('a store with an expired certificate fails its probe and tells clients, until a reload', async () => {
  const ca = await daysAgo(9, () => createCa(100))
  const expired = { ...(await daysAgo(3, () => issue(ca, SUBJECT, 1))), ca: ca.cert }
  const tls = { ...(await issue(ca, SUBJECT, 50)), ca: ca.cert }
  await using store = await openStore({
    id: 'a',
    storage: memoryStorage(),
    shards: 1,
    tls: expired,
    http: true,
    clients: 0,
    host: { cluster: 'playground', logger: silentLogger },
  })
  const address = store.clientAddress ?? ''
  // Like a Kubernetes probe, this request does not verify the host.
  const probe = get(`${store.httpAddress}/readyz`, { rejectUnauthorized: false, agent: false })
  probe.on('error', () => {})
  const [response] = (await once(probe, 'response')) as [IncomingMessage]
  expect(await json(response)).toMatchObject({
    ready: false,
    reasons: expect.arrayContaining([
      expect.objectContaining({ code: 'CERTIFICATE_EXPIRED' }),
    ]) as unknown,
  })
  expect(statusLines(await store.kv.status()).join()).toContain('certificate expired')
  await expect(
    webSocketDialer({ tls }).dial(address, { onFrame() {}, onClose() {} }),
  ).rejects.toThrow("renew the host's certificate")

  await store.reload({ tls })
  await store.ready()
  expect((await askHost(address, 'GET', '/readyz', undefined, tls)).status).toBe(200)
  await using client = await connect(address, { tls })
  expect((await client.status()).hosts[0]?.certificateExpiresMs).toBe(expiryOf(tls).certMs)
  await expect(connect(address, { tls: expired })).rejects.toThrow(
    'the client certificate expired on',
  )
})
