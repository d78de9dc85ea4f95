// The metrics of a host process, in the format of Prometheus.
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { reachesQuorum } from '@quorate/cluster/internal'
import type { Metrics } from '@quorate/core'
import type { EmbeddedKv } from '@quorate/kv'
import type { Host, PrometheusMetrics } from '@quorate/runtime'
import { prometheusMetrics } from '@quorate/runtime'
import type { HostDirectory } from '../../membership/host-directory.ts'
import type { Certificates } from '../../tls/credentials.ts'
import { expiryOf } from '../../tls/host-certificate.ts'
import type { Activity } from './activity.ts'
import { tapActivity } from './activity.ts'
import { peersOf } from './availability.ts'
import { expiringTokens } from './expiry.ts'
import { isGroupUnavailable } from './quorum-check.ts'
import { readinessOf } from './readiness.ts'

/** The measurements of a host process. */
export interface HostMetrics {
  /** What the host reports to. */
  readonly metrics: Metrics
  /** The figures that the console charts. */
  readonly activity: Activity
  /** Records when the certificates in use expire. */
  setCertificates(tls: Certificates | undefined): void
  text(host: Host, kv: EmbeddedKv, directory?: Pick<HostDirectory, 'hosts'>): string
}

/** Makes the measurements of a host, with those of its process. */
export function hostMetrics(): HostMetrics {
  const all: PrometheusMetrics = prometheusMetrics()
  // The store has some gauges under two names; the older ones end like parts of a histogram.
  const unused = prometheusMetrics()
  const metrics: Metrics = {
    counter: (...args) => all.counter(...args),
    gauge: (name, ...rest) => (name.endsWith('_count') ? unused : all).gauge(name, ...rest),
    histogram: (...args) => all.histogram(...args),
  }
  const quorum = all.gauge(
    'quorate_groups_without_quorum',
    'local replicas that do not reach a majority of their voters',
  )
  const unavailable = all.gauge(
    'quorate_groups_unavailable',
    'local replicas that have failed, or whose group has no leader or no quorum',
  )
  const unreachable = all.gauge('quorate_peers_unreachable', 'peers without a connection')
  const certExpiry = all.gauge(
    'quorate_tls_cert_expiry_timestamp_seconds',
    'Unix time at which the first certificate in tls-cert expires; +Inf without TLS',
  )
  const caExpiry = all.gauge(
    'quorate_tls_ca_expiry_timestamp_seconds',
    'Unix time at which the first CA above tls-cert expires; +Inf without TLS',
  )
  const tokens = all.gauge(
    'quorate_tokens_expiring',
    'tokens with less than 14 days and less than a quarter of their validity left',
  )
  const ready = all.gauge('quorate_ready', '1 while /readyz returns 200')
  const memory = all.gauge('process_resident_memory_bytes', 'resident memory of the process')
  const allocated = all.gauge(
    'quorate_memory_used_bytes',
    'resident memory without mapped files, which the system can reclaim',
  )
  const heap = all.gauge('quorate_heap_used_bytes', 'used part of the JavaScript heap')
  all
    .gauge('quorate_heap_limit_bytes', 'limit of the JavaScript heap')
    .set(getHeapStatistics().heap_size_limit)
  all
    .gauge('quorate_memory_limit_bytes', 'memory of the container or machine')
    .set(Math.min(totalmem(), process.constrainedMemory() || Infinity))
  const cpu = all.counter('process_cpu_seconds_total', 'CPU time of the process')
  all
    .gauge('process_start_time_seconds', 'Unix time at which the process started')
    .set(Math.round(Date.now() / 1_000 - process.uptime()))
  let cpuSeconds = 0
  return {
    ...tapActivity(metrics),
    setCertificates(tls) {
      const { certMs, caMs } = expiryOf(tls ?? { cert: '', ca: '' })
      certExpiry.set(certMs / 1_000)
      caExpiry.set(caMs / 1_000)
    },
    text(host, kv, directory) {
      const replicas = host.replicas()
      quorum.set(replicas.filter((replica) => !reachesQuorum(host, replica)).length)
      unavailable.set(replicas.filter((replica) => isGroupUnavailable(host, replica)).length)
      unreachable.set(peersOf(host, directory).filter((id) => !host.reachable(id)).length)
      tokens.set(expiringTokens(kv.access, host.clock.wallNow()))
      ready.set(readinessOf(kv).evaluate().ready ? 1 : 0)
      heap.set(getHeapStatistics().used_heap_size)
      memory.set(process.memoryUsage.rss())
      allocated.set(process.memoryUsage.rss() - mappedBytes())
      const { user, system } = process.cpuUsage()
      cpu.add((user + system) / 1e6 - cpuSeconds)
      cpuSeconds = (user + system) / 1e6
      return all.text()
    },
  }
}

/** Reports every measurement to several collectors. */
export function fanOutMetrics(...all: readonly Metrics[]): Metrics {
  return {
    counter(...args) {
      const counters = all.map((metrics) => metrics.counter(...args))
      return { add: (by) => counters.forEach((counter) => counter.add(by)) }
    },
    gauge(...args) {
      const gauges = all.map((metrics) => metrics.gauge(...args))
      return { set: (value) => gauges.forEach((gauge) => gauge.set(value)) }
    },
    histogram(...args) {
      const histograms = all.map((metrics) => metrics.histogram(...args))
      return { record: (value) => histograms.forEach((histogram) => histogram.record(value)) }
    },
  }
}

/** The resident pages of mapped files, such as those of on-disk state. Only Linux reports them. */
function mappedBytes(): number {
  try {
    return (
      1_024 * Number(/RssFile:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? 0)
    )
  } catch {
    return 0
  }
}
