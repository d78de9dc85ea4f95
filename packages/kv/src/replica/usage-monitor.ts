// Tells operators how much of its quota a host uses, by metrics and by a log line at each change of level.
import { WARNING_RATIO, mebibytes, quotaMeters } from '@quorate/cluster/internal'
import type { QuotaMeters } from '@quorate/cluster/internal'
import type { Gauge, NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { dataBytes } from '../machine/growth.ts'
import type { ShardInfo } from '../machine/query.ts'
import { QUOTA_EXCEEDED } from '../protocol/quota-error.ts'

/** A level ends only this far below its start, so that usage at a threshold does not flood the log. */
const HYSTERESIS_RATIO = 0.05
const LEVELS = ['info', 'warn', 'error'] as const

/** The data of a host and its quota, in bytes. */
export interface Usage {
  readonly host: NodeId
  readonly usedBytes: number
  /** The part of `usedBytes` that custom stores hold. */
  readonly storeBytes: number
  readonly quotaBytes: number
}

/** Describes the usage of a host, with the remedy if it is high. */
export function quotaMessage({ host, usedBytes, storeBytes, quotaBytes }: Usage): string {
  const holds = `host ${host} holds ${mebibytes(usedBytes)} of its ${mebibytes(quotaBytes)} quota`
  if (usedBytes < quotaBytes * WARNING_RATIO) return holds
  const state = usedBytes < quotaBytes ? 'quota nearly reached: ' : QUOTA_EXCEEDED
  if (2 * storeBytes > usedBytes)
    return `${state}${holds}, mostly in custom stores; delete data, keep records on disk (--records disk), add hosts, or restart the host with more memory and a larger heap (--max-old-space-size), and raise quotaBytes (--quota-bytes) if it is set`
  return `${state}${holds}; delete keys, add hosts, or restart the host with more memory and a higher quotaBytes (--quota-bytes); a host with keys on disk (--state disk) has no quota once that option is removed`
}

function levelOf(ratio: number): number {
  return [WARNING_RATIO, 1].filter((start) => ratio >= start).length
}

/** The metrics and log lines about the data of one store on a host. */
export class UsageMonitor {
  readonly #host: Host
  readonly #store: string
  readonly #gauges: Readonly<Record<'keys' | 'data', Gauge>>
  readonly #quota: QuotaMeters
  #level = 0

  constructor(host: Host, store: string) {
    const { metrics } = host
    this.#host = host
    this.#store = store
    this.#gauges = {
      keys: metrics.gauge('kv_keys', 'keys in the replicas on this host', { store }),
      data: metrics.gauge('kv_data_bytes', 'bytes of keys and values on this host', { store }),
    }
    this.#quota = quotaMeters(metrics, store)
  }

  refused(): void {
    this.#quota.countRefusal()
  }

  /** Records the sizes of this host's replicas, and returns the bytes that count against its quota. */
  update(shards: readonly ShardInfo[], storeBytes: number, quotaBytes: number): number {
    const keys = shards.reduce((sum, shard) => sum + shard.keys, 0)
    const bytes = shards.reduce((sum, shard) => sum + shard.bytes, 0)
    const usedBytes = dataBytes({ keys, bytes }) + storeBytes
    this.#gauges.keys.set(keys)
    this.#gauges.data.set(bytes)
    this.#quota.set(usedBytes, quotaBytes)
    const ratio = usedBytes / quotaBytes
    if (levelOf(ratio) > this.#level || levelOf(ratio + HYSTERESIS_RATIO) < this.#level) {
      this.#level = levelOf(ratio)
      const message = quotaMessage({ host: this.#host.id, usedBytes, storeBytes, quotaBytes })
      this.#host.logger[LEVELS[this.#level] ?? 'error'](
        { alarm: 'quota', store: this.#store, usedBytes, quotaBytes },
        message,
      )
    }
    return usedBytes
  }
}
