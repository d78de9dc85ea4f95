// What probes and monitoring systems ask a host: whether it can serve, and its measurements in the format
// of Prometheus.
import type { Metrics } from '@quorate/core'
import type { HealthReason, Host, PrometheusMetrics } from '@quorate/runtime'
import { prometheusMetrics } from '@quorate/runtime'
import { LOG_NAME } from '../topics/names.ts'

/** Reasons of a host's health that keep it from serving; a full disk still serves reads. */
const OBSTACLES: readonly HealthReason['code'][] = [
  'NOT_OPEN',
  'REPLICA_FAILED',
  'NO_LEADER',
  'DRAINING',
]
const REASONS_MAX = 100

/** Why a host should get no requests. */
export interface Obstacle {
  readonly code: HealthReason['code'] | 'NO_QUORUM'
  /** The consensus group, which is a shard or the shard map. */
  readonly group?: string | undefined
  readonly message: string
}

/** The measurements of a host process. */
export interface HostMetrics {
  /** What the host reports to. */
  readonly metrics: Metrics
  text(host: Host): string
}

/** Why a host is not ready; empty if it is. */
export function obstaclesOf(host: Host): readonly Obstacle[] {
  const health = host.health().reasons.filter(({ code }) => OBSTACLES.includes(code))
  const lost = groupsWithoutQuorum(host).map((group): Obstacle => {
    const message = 'this host does not reach a majority of its voters'
    return { code: 'NO_QUORUM', group, message }
  })
  // Topics are turned on host by host: the first one has no quorum for them until the next is restarted.
  const matters = ({ code, group = '' }: Obstacle): boolean =>
    code === 'REPLICA_FAILED' || !group.startsWith(`${LOG_NAME}-`)
  return [...lost, ...health].filter(matters).slice(0, REASONS_MAX)
}

/** The groups of a host of which it reaches less than a majority of voters, itself included. */
function groupsWithoutQuorum(host: Host): readonly string[] {
  const isThere = (id: string): boolean => id === host.id || host.reachable(id)
  const isQuorum = (voters: readonly string[]): boolean =>
    voters.length === 0 || voters.filter(isThere).length > voters.length / 2
  return host
    .replicas()
    .filter((replica) => {
      const { voters, outgoing } = replica.consensus().membership
      return !isQuorum(voters) || !isQuorum(outgoing)
    })
    .map(({ group }) => group)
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
    'replicas here that do not reach a majority of their voters',
  )
  const ready = all.gauge('quorate_ready', '1 where the host is ready, as /readyz reports it')
  const memory = all.gauge('process_resident_memory_bytes', 'resident memory of the process')
  const cpu = all.counter('process_cpu_seconds_total', 'processor time of the process')
  all
    .gauge('process_start_time_seconds', 'start of the process since 1970')
    .set(Math.round(Date.now() / 1_000 - process.uptime()))
  let cpuSeconds = 0
  return {
    metrics,
    text(host) {
      quorum.set(groupsWithoutQuorum(host).length)
      ready.set(obstaclesOf(host).length === 0 ? 1 : 0)
      memory.set(process.memoryUsage.rss())
      const { user, system } = process.cpuUsage()
      cpu.add((user + system) / 1e6 - cpuSeconds)
      cpuSeconds = (user + system) / 1e6
      return all.text()
    },
  }
}
