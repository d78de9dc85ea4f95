// A host's certificate before and after its expiry: log, status and readiness.
import { expect, it, onTestFinished } from 'vitest'
import type { Clock } from '@quorate/core'
import { silentLogger, systemClock } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import { statusLines } from '../../src/cli/cluster/status.ts'
import { openStore } from '../../src/index.ts'
import { watchCertificates } from '../../src/server/monitor/expiry.ts'
import type { Certificates } from '../../src/tls/credentials.ts'
import { expiryOf } from '../../src/tls/host-certificate.ts'
import { createCa, issue } from '../../src/tls/issue.ts'
import { DAY_MS } from './dated.ts'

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
