// One look at a cluster for `top`: the status of the store, and the metrics of each host that answers.
import type { CallOptions } from '@quorate/core'
import type { KvClient, KvStatus } from '@quorate/kv'
import type { HostCredentials } from '../../membership/ask-host.ts'
import { askHost } from '../../membership/ask-host.ts'
import type { Distribution } from './metrics-text.ts'
import { distributionOf, since, valueOf } from './metrics-text.ts'

/** What the metrics of a host say. */
export interface HostMetrics {
  readonly reads: Distribution
  readonly writes: Distribution
  readonly memoryBytes: number
  /** Processor seconds since its start. */
  readonly cpuSeconds: number
}

/** A look at a cluster. */
export interface Sample {
  /** On a clock that only grows, in milliseconds. */
  readonly atMs: number
  readonly status: KvStatus
  /** By host; missing where it does not answer, or its release measures less. */
  readonly metrics: ReadonlyMap<string, HostMetrics>
}

/** What happened at a host between two looks. */
export interface HostActivity {
  readonly reads: Distribution
  readonly writes: Distribution
  readonly memoryBytes: number
  /** Processor seconds in a second. */
  readonly cpu: number
}

/** Looks at a cluster. */
export async function takeSample(
  client: Pick<KvClient, 'status'>,
  credentials: HostCredentials,
  options: CallOptions,
): Promise<Sample> {
  const status = await client.status(options)
  const metrics = new Map<string, HostMetrics>()
  await Promise.all(
    status.hosts.map(async ({ id, address, reachable }) => {
      if (!reachable || address === undefined) return
      const answer = await askHost(address, 'GET', '/metrics', undefined, credentials).catch(
        () => undefined,
      )
      if (answer?.status === 200) metrics.set(id, metricsOf(answer.text))
    }),
  )
  return { atMs: performance.now(), status, metrics }
}

function metricsOf(text: string): HostMetrics {
  return {
    reads: distributionOf(text, 'kv_request_seconds', 'kind="read"'),
    writes: distributionOf(text, 'kv_request_seconds', 'kind="write"'),
    memoryBytes: valueOf(text, 'process_resident_memory_bytes'),
    cpuSeconds: valueOf(text, 'process_cpu_seconds_total'),
  }
}

/** What a host did between two looks; `undefined` where nothing is known of the second. */
export function activityOf(host: string, before: Sample, now: Sample): HostActivity | undefined {
  const [earlier, later] = [before.metrics.get(host), now.metrics.get(host)]
  if (later === undefined) return undefined
  const seconds = (now.atMs - before.atMs) / 1_000
  return {
    reads: since(later.reads, earlier?.reads),
    writes: since(later.writes, earlier?.writes),
    memoryBytes: later.memoryBytes,
    cpu: Math.max(0, later.cpuSeconds - (earlier?.cpuSeconds ?? 0)) / seconds,
  }
}

/** Commands and reads of each shard in a second; hosts that have started anew count from zero. */
export function ratesOf(before: Sample, now: Sample): ReadonlyMap<number, number> {
  const seconds = (now.atMs - before.atMs) / 1_000
  const earlier = new Map(before.status.shards.map((shard) => [shard.shard, shard.requests]))
  return new Map(
    now.status.shards.map(({ shard, requests }) => {
      const more = requests - (earlier.get(shard) ?? 0)
      return [shard, (more < 0 ? requests : more) / seconds]
    }),
  )
}
