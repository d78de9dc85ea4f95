// Reports the expiry of a host's certificates in its log, metrics, status and readiness.
// Open connections outlive a certificate, so the host would otherwise look healthy until a restart locks it out.
import type { Obstacle } from '@quorate/cluster/internal'
import { warningStart } from '@quorate/cluster/internal'
import type { Closeable, Metrics } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { serviceAccess } from '@quorate/kv/internal'
import type { Host } from '@quorate/runtime'
import { shownName } from '../../tls/chain.ts'
import type { Certificates } from '../../tls/credentials.ts'
import { expiryOf, hostChain } from '../../tls/host-certificate.ts'
import { readinessOf } from './readiness.ts'

const CHECK_MS = 10_000
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** As in the alert rules. A CA takes longer to replace. */
const NOTICE_MS = 14 * DAY_MS
const CA_NOTICE_MS = 30 * DAY_MS

/** One certificate of the host's chain. */
interface Deadline {
  readonly name: string
  readonly warnFromMs: number
  readonly expiresMs: number
}

/** Follows the expiry of the certificates in use. */
export interface CertificateWatch extends Pick<Closeable, 'close'> {
  /** Switches to renewed certificates. */
  replace(tls: Certificates): void
}

/** Warns daily before the expiry. Afterwards the host is not ready, and logs an error every hour. */
export function watchCertificates(
  { clock, logger }: Pick<Host, 'clock' | 'logger'>,
  kv: HostedKv,
  first: Certificates,
): CertificateWatch {
  let deadlines: readonly Deadline[] = []
  let logged = { message: '', atMs: 0 }
  const obstacle = (): Obstacle | undefined => {
    const [next] = deadlines
    if (next === undefined || clock.wallNow() < next.expiresMs) return undefined
    const message = `${next.name} expired on ${new Date(next.expiresMs).toJSON()}: no client or peer can connect until it is renewed`
    return { code: 'CERTIFICATE_EXPIRED', message }
  }
  const log = (level: 'warn' | 'error', message: string, intervalMs: number): void => {
    if (message === logged.message && clock.now() - logged.atMs < intervalMs) return
    logged = { message, atMs: clock.now() }
    // The default logger prints only warnings that are alarms.
    logger[level]({ alarm: 'certificate' }, message)
  }
  const check = (): void => {
    const expired = obstacle()
    if (expired !== undefined) return log('error', expired.message, HOUR_MS)
    const due = deadlines.find(({ warnFromMs }) => clock.wallNow() >= warnFromMs)
    if (due === undefined) return
    log('warn', `${due.name} expires on ${new Date(due.expiresMs).toJSON()}: renew it`, DAY_MS)
  }
  const replace = (tls: Certificates): void => {
    deadlines = deadlinesOf(tls)
    serviceAccess(kv)?.reportCertificate?.(deadlines[0]?.expiresMs)
    check()
  }
  replace(first)
  const unregister = readinessOf(kv).add(obstacle)
  // One long timer would miss a step of the wall clock.
  let timer = clock.setTimer(CHECK_MS, function again() {
    timer = clock.setTimer(CHECK_MS, again)
    check()
  })
  return {
    replace,
    async close() {
      timer.cancel()
      unregister()
    },
  }
}

/** Registers the gauges of the certificate alerts, and returns a function that sets them. */
export function certificateGauges(metrics: Metrics): (tls: Certificates | undefined) => void {
  const cert = metrics.gauge(
    'quorate_tls_cert_expiry_timestamp_seconds',
    'Unix time at which the first certificate in tls-cert expires; +Inf without TLS',
  )
  const ca = metrics.gauge(
    'quorate_tls_ca_expiry_timestamp_seconds',
    'Unix time at which the first CA above tls-cert expires; +Inf without TLS',
  )
  return (tls) => {
    const { certMs, caMs } = expiryOf(tls ?? { cert: '', ca: '' })
    cert.set(certMs / 1_000)
    ca.set(caMs / 1_000)
  }
}

/** The earliest first. A CA precedes a certificate that ends with it, because renewing that certificate would not help. */
function deadlinesOf(tls: Certificates): readonly Deadline[] {
  const chain = hostChain(tls)
  return chain
    .map(({ subject, validFrom, validTo, fingerprint256 }) => {
      const isOwn = fingerprint256 === chain[0]?.fingerprint256
      const expiresMs = Date.parse(validTo)
      return {
        name: isOwn ? "this host's certificate" : `the CA certificate ${shownName(subject)}`,
        warnFromMs: warningStart(
          Date.parse(validFrom),
          expiresMs,
          isOwn ? NOTICE_MS : CA_NOTICE_MS,
        ),
        expiresMs,
      }
    })
    .toReversed()
    .toSorted((a, b) => a.expiresMs - b.expiresMs)
}
