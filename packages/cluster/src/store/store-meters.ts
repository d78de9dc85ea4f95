// The metrics of one custom store on a host.
import type { Counter, Gauge, Histogram, Metrics } from '@quorate/core'

/** What caused a function of the store to run. The metrics use it as their `kind` label. */
export type RunKind = 'command' | 'query' | 'timer' | 'task'

type Gauges =
  | 'bytes'
  | 'limit'
  | 'replicas'
  | 'leaders'
  | 'codeVersion'
  | 'stateVersion'
  | 'pendingTimers'
  | 'failedTimers'
  | 'pendingTasks'
  | 'failedTasks'
  | 'failedMigrations'

export interface StoreMeters extends Readonly<Record<Gauges, Gauge>> {
  readonly runs: Readonly<Record<RunKind, Readonly<Record<'calls' | 'errors', Counter>>>>
  readonly seconds: Readonly<Record<'command' | 'query', Histogram>>
  readonly requestErrors: Counter
  readonly refusals: Counter
  /**
   * Sets the disk gauges. They are created on first use, so that only a store with records on disk
   * exports them.
   */
  setDisk(bytes: number, freeBytes: number): void
}

export function storeMeters(metrics: Metrics, store: string): StoreMeters {
  const gauge = (name: string, help: string): Gauge => metrics.gauge(name, help, { store })
  const counter = (name: string, help: string, labels = {}): Counter =>
    metrics.counter(name, help, { store, ...labels })
  const runs = (kind: RunKind): StoreMeters['runs'][RunKind] => ({
    calls: counter(
      'quorate_store_calls_total',
      'functions that this host has run, by kind: command, query, timer or task',
      { kind },
    ),
    errors: counter(
      'quorate_store_call_errors_total',
      'calls that threw or were refused, by kind',
      { kind },
    ),
  })
  const seconds = (kind: RunKind): Histogram =>
    metrics.histogram(
      'quorate_store_request_seconds',
      'server-side latency of a query or a batch of commands, by kind',
      { store, kind },
    )
  return {
    runs: {
      command: runs('command'),
      query: runs('query'),
      timer: runs('timer'),
      task: runs('task'),
    },
    seconds: { command: seconds('command'), query: seconds('query') },
    requestErrors: counter(
      'quorate_store_request_errors_total',
      'requests that a shard of this host could not serve',
    ),
    refusals: counter(
      'quorate_store_quota_refusals_total',
      'commands and migrations refused for a quota',
    ),
    bytes: gauge('quorate_store_bytes', 'estimated heap of the replicas on this host'),
    setDisk(bytes, freeBytes) {
      gauge(
        'quorate_store_offloaded_bytes',
        'estimated heap that the records on disk would take in memory',
      ).set(bytes)
      if (freeBytes < Infinity)
        gauge('quorate_store_disk_free_bytes', 'free space on the volume of the database').set(
          freeBytes,
        )
    },
    limit: metrics.gauge(
      'quorate_store_limit_bytes',
      'the limit for all custom stores on this host; 0 if it has none',
    ),
    replicas: gauge('quorate_store_replicas', 'running replicas on this host'),
    leaders: gauge('quorate_store_leaders', 'shards that this host leads'),
    pendingTimers: gauge(
      'quorate_store_pending_timers',
      'waiting timers of the shards that this host leads',
    ),
    failedTimers: gauge(
      'quorate_store_failed_timers',
      'failed timers of the shards that this host leads',
    ),
    pendingTasks: gauge(
      'quorate_store_pending_tasks',
      'waiting and running tasks of the shards that this host leads',
    ),
    failedTasks: gauge(
      'quorate_store_failed_tasks',
      'failed tasks of the shards that this host leads',
    ),
    codeVersion: gauge('quorate_store_code_version', 'the version that this host runs'),
    stateVersion: gauge(
      'quorate_store_state_version',
      'the lowest version of the used replicas on this host; 0 if there is none',
    ),
    failedMigrations: gauge(
      'quorate_store_failed_migrations',
      'shards whose last migration on this host has failed',
    ),
  }
}
