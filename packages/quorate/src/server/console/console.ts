// The read-only routes behind the console, below /api/console/.
import { groupPeers } from '@quorate/cluster/internal'
import { randomUUID } from 'node:crypto'
import type { Closeable } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import type { Log } from '@quorate/log'
import type { Host } from '@quorate/runtime'
import { entryAsJson } from '../../json/entry-json.ts'
import { readOverview } from '../../membership/overview.ts'
import { checkAdmin } from '../auth/access.ts'
import type { Call } from '../http/call.ts'
import type { HttpContext } from '../http/http.ts'
import { listRecords } from '../http/records.ts'
import { listTimers } from '../http/timers.ts'
import type { Activity } from '../monitor/activity.ts'
import { clusterViewOf } from './cluster-view.ts'
import type { Member } from './events.ts'
import { serveReports } from './host-reports.ts'
import { listBlobs, listKeys, listLocks, listTopics } from './listings.ts'
import { Pacer } from './pacer.ts'
import { Recorder } from './recorder.ts'
import { storeViews } from './store-views.ts'
import type { ClusterView, ConsoleState, Listing, Session } from './view.ts'

const TIMEOUT_MS = 1_000
const VIEW_MS_MIN = 1_000
/** After an event, views are not reused for this long: its consequences are still to come. */
const SETTLE_MS = 4_000

interface ConsoleContext extends Pick<ClusterView, 'consensus' | 'storage'> {
  readonly host: Host
  readonly kv: HostedKv
  readonly topics: Log | undefined
  readonly activity: Activity
  /** The option of this host, if it was given. */
  readonly replaceAfterMs?: number | undefined
}

type Read = (call: Call) => Promise<object>

/** Starts to record the history, and returns the console's part of the HTTP server. */
export function openConsole(
  context: ConsoleContext,
): Pick<HttpContext, 'view' | 'consoleRoutes'> &
  Pick<Closeable, 'close'> & { readonly recorder: Recorder } {
  const { host, kv, topics, activity, consensus, storage, replaceAfterMs } = context
  const recorder: Recorder = new Recorder({
    id: host.id,
    clock: host.clock,
    ask: serveReports(host, kv.name, activity, () => recorder.history()),
    members: () => membersOf(host, kv),
    onError: (error) => host.logger.warn({ error }, 'the console could not record a sample'),
  })
  const unsubscribe = kv.on('leadership', () => recorder.wake())
  const storesOf = storeViews()
  const view = async (): Promise<ClusterView> => {
    const [read, reports] = await Promise.all([readOverview(kv, TIMEOUT_MS), recorder.collect()])
    return clusterViewOf(
      read,
      reports,
      { consensus, storage, replaceAfterMs },
      storesOf(read.status, host.clock.now()),
    )
  }
  const routes: Readonly<Record<string, Read>> = {
    state: stateRoute(host, recorder, view),
    async admin({ access, caller }): Promise<Session> {
      checkAdmin(access, caller, 'demo-control')
      // A restart may erase this host's record of users, so only a quorum can tell that there are none.
      if (caller === undefined && ['memory', 'custom'].includes(storage)) {
        const { users } = await kv.admin.placement({ timeoutMs: TIMEOUT_MS })
        if (users !== undefined)
          throw new QuorateError('UNAVAILABLE', 'this host has not loaded the users yet: retry')
      }
      return { user: caller?.user }
    },
    async key(call) {
      const key = call.query.bytes('key') ?? new Uint8Array(0)
      const entry = await call.kv.get(key, { lifetimes: true, timeoutMs: 4_000 })
      return { shard: kv.shardOf(key), entry: entry && entryAsJson(entry) }
    },
    keys: paced(listKeys),
    topics: paced((call) => listTopics(call, topics)),
    blobs: paced(listBlobs),
    timers: paced(listTimers),
    records: paced(listRecords),
    locks: paced(listLocks),
  }
  return {
    view,
    recorder,
    consoleRoutes: new Map(
      Object.entries(routes).map(([name, read]) => [`/api/console/${name}`, read]),
    ),
    close() {
      unsubscribe()
      return recorder.close()
    },
  }
}

function membersOf(host: Host, kv: HostedKv): readonly Member[] {
  const all =
    kv.cluster?.view().hosts ??
    [host.id, ...groupPeers(host)].map((id) => ({ id, state: 'active' }))
  return all.map(({ id, state }) => ({ id, state, reachable: host.reachable(id) }))
}

function paced(list: (call: Call) => Promise<Listing<object>>): Read {
  const pacer = new Pacer()
  return async (call) => ({ ...(await pacer.measure(() => list(call))), refreshMs: pacer.restMs })
}

/** All open pages share one view, which is reused while the cluster is quiet. */
function stateRoute(host: Host, recorder: Recorder, read: () => Promise<ClusterView>): Read {
  const pacer = new Pacer()
  let last: { readonly view: ClusterView; readonly id: string; readonly atMs: number } | undefined
  let reading: Promise<NonNullable<typeof last>> | undefined
  const refresh = async (): Promise<NonNullable<typeof last>> => {
    const atMs = host.clock.now()
    return (last = { view: await pacer.measure(read), id: randomUUID(), atMs })
  }
  const isCurrent = ({ atMs, view }: NonNullable<typeof last>): boolean => {
    const isUrgent =
      Boolean(view.jobs?.length) || view.findings.some(({ level }) => level !== 'notice')
    const restMs = atMs < recorder.changedMs + SETTLE_MS ? 0 : pacer.restMs / (isUrgent ? 3 : 1)
    return host.clock.now() - atMs < Math.max(VIEW_MS_MIN, restMs)
  }
  return async ({ caller, query }): Promise<ConsoleState> => {
    const sinceMs = query.integer('since', 0, Number.MAX_SAFE_INTEGER)
    const { view, id, atMs } =
      last !== undefined && isCurrent(last) && !query.flag('fresh')
        ? last
        : await (reading ??= refresh().finally(() => (reading = undefined)))
    return {
      host: host.id,
      user: caller?.user,
      view: query.text('view') === id ? undefined : view,
      viewId: id,
      viewAgeMs: Math.round(host.clock.now() - atMs),
      ...recorder.history(sinceMs),
    }
  }
}
