// What hosts tell each other for the console. A report reads only local state, so it wakes no hibernating shard.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { Activity } from '../monitor/activity.ts'
import type { History, ProcessView } from './view.ts'

const SERVICE = 'playground-process'
const WITH_HISTORY = 1
const TIMEOUT_MS = 1_000

/** One host's account of itself. */
export interface HostReport extends ProcessView {
  /** Changes when the host restarts, which resets its counters. */
  readonly startedMs: number
  readonly activity: Activity
  /** The shards of which it is a voter. */
  readonly holds: readonly number[]
  readonly leads: readonly number[]
  readonly history?: History | undefined
}

/** Requests a report; resolves with `undefined` if the host does not respond. */
export type AskReport = (id: string, withHistory?: boolean) => Promise<HostReport | undefined>

/** Serves this host's report, and returns the function that requests any host's. */
export function serveReports(
  host: Host,
  store: string,
  activity: Activity,
  history: () => History,
): AskReport {
  const startedMs = host.clock.wallNow()
  host.serve(SERVICE, (request) => {
    const report: HostReport = {
      pid: process.pid,
      upSeconds: Math.round(process.uptime()),
      memoryBytes: process.memoryUsage.rss(),
      startedMs,
      activity,
      ...shardsOf(host, `${store}-`),
      history: request[0] === WITH_HISTORY ? history() : undefined,
    }
    return encodeUtf8(JSON.stringify(report))
  })
  return async (id, withHistory = false) => {
    if (!host.reachable(id)) return undefined
    try {
      const request = Uint8Array.from(withHistory ? [WITH_HISTORY] : [])
      return JSON.parse(
        decodeUtf8(await host.call(id, SERVICE, request, { timeoutMs: TIMEOUT_MS })),
      ) as HostReport
    } catch {
      // The host has just failed, or serves no console.
      return undefined
    }
  }
}

function shardsOf(host: Host, prefix: string): Record<'holds' | 'leads', readonly number[]> {
  const [holds, leads]: [number[], number[]] = [[], []]
  for (const replica of host.replicas()) {
    const shard = Number(replica.group.slice(prefix.length))
    if (!replica.group.startsWith(prefix) || !Number.isInteger(shard)) continue
    const { role, membership } = replica.consensus()
    if (membership.voters.includes(host.id)) holds.push(shard)
    if (role === 'leader') leads.push(shard)
  }
  return { holds, leads }
}
