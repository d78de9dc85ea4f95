// status: the state of the cluster, and an exit code for monitors.
import type { Command } from 'commander'
import type { KvStatus } from '@quorate/kv'
import {
  awaitedStart,
  isKeyless,
  lacksQuorum,
  mapLacksQuorum,
  missingQuorums,
  votersOf,
} from '../../membership/availability.ts'
import { consensusText } from '../../membership/consensus.ts'
import { someOf, unavailableSets, underReplicatedSets } from '../../membership/sets.ts'
import {
  failedTimerLines,
  stateVersions,
  storeLimitShare,
  storeProblems,
  storesOf,
  taskLines,
  idempotencyLines,
  indexRows,
} from '../../membership/stores.ts'
import { leaderZoneLines, zoneLines } from '../../membership/zones.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { shownRange } from '../../output/keys.ts'
import { percent, timeLeft } from '../../output/progress.ts'
import { counted, printResult, table } from '../../output/report.ts'
import type { ClientOptions } from '../options/options.ts'
import { withClient, withCluster } from '../options/options.ts'

/** Hosts log a warning from the same offset on. */
const CLOCK_OFFSET_MS = 1_000
/** Hosts log a warning from the same usage on. */
const QUOTA_WARNING_PERCENT = 80
const STORE_REMEDY =
  'delete data, add hosts, keep records on disk, or raise memory and --max-old-space-size'
const GROUPS_MAX = 10

export function addStatus(program: Command): void {
  withClient(
    program
      .command('status')
      .description(
        'show hosts and shards; exit code 6 if a shard has no leader, quorum, disk space or quota',
      ),
  ).action(async (options: ClientOptions) => {
    const status = await withCluster(options, (client) =>
      client.status({ timeoutMs: options.timeout }),
    )
    printResult(options, status, () => statusLines(status))
    const missing =
      awaitedStart(status) ??
      missingLeaders(status) ??
      missingQuorums(status) ??
      unavailableSets(status) ??
      missingMap(status) ??
      missingSpace(status) ??
      exceededQuotas(status) ??
      exceededStoreLimits(status) ??
      status.restoring
    if (missing !== undefined) throw new CommandEnd('unavailable', missing)
    const [problem] = storeProblems(status)
    if (problem !== undefined) throw new CommandEnd('failed', problem)
  })
}

/** How many shards lack a leader, and which hosts might know of one; `undefined` where none does. */
export function missingLeaders({ hosts, shards }: KvStatus): string | undefined {
  const count = shards.filter(({ leader }) => leader === undefined).length
  if (count === 0) return undefined
  const silent = hosts.filter(({ reachable }) => !reachable).map(({ id }) => id)
  return silent.length === 0
    ? `${count} of ${shards.length} shards have no leader`
    : `no leader is known of ${count} of ${shards.length} shards: ${silent.join(', ')} did not answer`
}

/** A composed store has no shards before its first call, so only the map may show an outage. */
function missingMap(status: KvStatus): string | undefined {
  return isKeyless(status) && mapLacksQuorum(status) ? 'the shard map has no quorum' : undefined
}

/** How many shards have a voter that is low on disk space; `undefined` if none has. */
function missingSpace(status: KvStatus): string | undefined {
  const { hosts, shards } = status
  const low = hosts.filter(({ spaceLow }) => spaceLow).map(({ id }) => id)
  if (isKeyless(status) && hosts.some(({ spaceLow, replicas }) => spaceLow && replicas > 0))
    return `disk space is low on ${low.join(', ')}; delete data or enlarge the volumes`
  const refusing = shards.filter((shard) => votersOf(shard).some((id) => low.includes(id)))
  if (refusing.length === 0) return undefined
  return `${refusing.length} of ${shards.length} shards refuse puts: disk space is low on ${low.join(', ')}; delete data or enlarge the volumes`
}

function standing({
  neverJoined,
  reachable,
  suspect,
  spaceLow,
  progress,
}: KvStatus['hosts'][number]): string {
  if (neverJoined === true) return 'missing: has never joined'
  if (reachable) return (progress?.verdict ?? 'up') + (spaceLow === true ? ', disk space low' : '')
  return suspect ? 'suspect: does not answer' : 'does not answer'
}

function exceededQuotas(status: KvStatus): string | undefined {
  const { hosts } = status
  const full = hosts.filter(({ usedBytes = 0, quotaBytes = Infinity }) => usedBytes >= quotaBytes)
  if (full.length === 0) return undefined
  if (isKeyless(status))
    return `quota exceeded on ${full.map(({ id }) => id).join(', ')}: ${STORE_REMEDY}, and raise quotaBytes of createCluster if it is set`
  if (full.some(({ stores, usedBytes = 0 }) => 2 * (stores?.bytes ?? 0) > usedBytes))
    return `quota exceeded on ${full.map(({ id }) => id).join(', ')}, mostly by custom stores: ${STORE_REMEDY}, and raise --quota-bytes if it is set`
  return `quota exceeded on ${full.map(({ id }) => id).join(', ')}: writes that add data are refused; delete keys, add hosts, raise memory and --quota-bytes, or use --state disk without --quota-bytes`
}

function exceededStoreLimits({ hosts }: KvStatus): string | undefined {
  const low = hosts.filter(({ stores }) => stores?.disk?.spaceLow).map(({ id }) => id)
  if (low.length > 0)
    return `custom stores refuse growth: the volume of their records is full on ${low.join(', ')}; delete records or enlarge the volumes`
  const full = hosts.filter((host) => (storeLimitShare(host) ?? 0) >= 1).map(({ id }) => id)
  if (full.length === 0) return undefined
  return `custom stores are at their memory limit on ${full.join(', ')}: ${STORE_REMEDY}`
}

function stateOf(host: KvStatus['hosts'][number]): string {
  const share = storeLimitShare(host)
  const stores =
    share === undefined ? '' : `custom stores at ${Math.floor(100 * share)}% of their limit`
  return [host.onDisk === true ? 'keys on disk' : '', recordsOf(host), quotaOf(host), stores]
    .filter(Boolean)
    .join(', ')
}

function recordsOf({ stores: { disk } = { bytes: 0 } }: KvStatus['hosts'][number]): string {
  if (disk?.freeBytes === undefined) return disk === undefined ? '' : 'records on disk'
  const free = `${(disk.freeBytes / 2 ** 30).toFixed(1)} GiB free`
  return `records on disk (${disk.spaceLow ? 'full' : free})`
}

function quotaOf({ usedBytes = 0, quotaBytes }: KvStatus['hosts'][number]): string {
  if (quotaBytes === undefined) return ''
  const percent = Math.floor((100 * usedBytes) / quotaBytes)
  const usage = `${percent}% of ${Math.round(quotaBytes / 1_048_576)} MiB quota`
  if (percent < QUOTA_WARNING_PERCENT) return usage
  return `${usage} (${percent < 100 ? 'nearly full' : 'full'})`
}

function certificateOf({ certificateExpiresMs }: KvStatus['hosts'][number]): string {
  if (certificateExpiresMs === undefined) return ''
  const date = new Date(certificateExpiresMs).toISOString().slice(0, 10)
  return certificateExpiresMs > Date.now()
    ? `certificate expires ${date}`
    : `certificate expired ${date} (renew it)`
}

function clockOf({ clockOffsetMs = 0 }: KvStatus['hosts'][number]): string {
  if (Math.abs(clockOffsetMs) <= CLOCK_OFFSET_MS) return ''
  const seconds = (Math.abs(clockOffsetMs) / 1_000).toFixed(1)
  return `clock ${seconds} s ${clockOffsetMs > 0 ? 'ahead' : 'behind'}`
}

/** The hosts of the shard map and the fault tolerance, which a store without a shard map lacks. */
export function redundancyLines(status: KvStatus): readonly string[] {
  const { map, replicationFactor, failuresTolerated } = status
  const awaited = awaitedStart(status)
  if (awaited !== undefined) return [awaited]
  if (failuresTolerated === undefined) return []
  const voters = map?.voters.map((id) => (map.available.includes(id) ? id : `${id} (unavailable)`))
  const tolerance =
    failuresTolerated < 0
      ? 'none, a quorum is already lost'
      : counted(failuresTolerated, 'host failure')
  return [
    ...(voters === undefined ? [] : [`shard map: ${voters.join(', ')}`]),
    `replication factor: ${replicationFactor}`,
    `fault tolerance: ${tolerance}`,
  ]
}

function versionLines({ hosts }: KvStatus): readonly string[] {
  if (hosts.every(({ version }) => version === undefined)) return []
  const byVersion = new Map<string, string[]>()
  for (const { id, version = 'unknown' } of hosts)
    byVersion.set(version, [...(byVersion.get(version) ?? []), id])
  const parts = [...byVersion].map(([version, ids]) => `${version} (${ids.join(', ')})`)
  return [`version: ${parts.join('; ')}`]
}

/** What lacks replicas. `keys` names the store's own shards that do. */
export function replicationLine(status: KvStatus, keys: string | undefined): string {
  const stalled = status.hosts
    .filter(({ progress, replicas }) => replicas > 0 && progress?.verdict === 'stalled')
    .map(({ id }) => `host ${id} has stalled`)
  const short = [keys, someOf(underReplicatedSets(status)), ...stalled].filter(Boolean)
  return short.length === 0
    ? 'every shard has all of its replicas'
    : `under-replicated: ${short.join('; ')}`
}

/** The tables of sets and of services, each after an empty line; nothing if the cluster has only keys. */
export function setLines({ sets = [], services = [] }: KvStatus): readonly string[] {
  const setRows = sets.map((set) => [
    set.kind,
    set.name,
    ...[set.shards, set.underReplicated.length, set.unavailable.length].map(String),
    byHost(set.hosts) +
      (set.notRunningOn.length === 0 ? '' : ` (not enabled on ${set.notRunningOn.join(', ')})`),
  ])
  const serviceRows = services.map(({ name, health, error = '' }) =>
    health
      ? [
          name,
          ...[health.total, health.underReplicated, health.unavailable].map(String),
          byHost(health.hosts),
        ]
      : [name, '?', '?', '?', error],
  )
  const shared = ['under-replicated', 'unavailable', 'replicas']
  return [
    [['kind', 'set', 'shards', ...shared], ...setRows],
    [['service', 'items', ...shared], ...serviceRows],
  ].flatMap((rows) => (rows.length > 1 ? ['', ...table(rows)] : []))
}

function byHost(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([id, count]) => `${id}:${count}`)
    .join(' ')
}

function storeLines(status: KvStatus): readonly string[] {
  const counts = ['commands', 'queries', 'errors'] as const
  const rows = storesOf(status).map(({ name, shards, leaders, bytes, store }) => [
    name,
    String(shards),
    byHost(leaders),
    String(bytes),
    ...counts.map((kind) => String(store.hosts.reduce((sum, host) => sum + host[kind], 0))),
    stateVersions(store),
    store.hosts.map(({ id, version }) => `${id}:${version}`).join(' '),
  ])
  const title = ['store', 'shards', 'leaders', 'bytes', ...counts, 'state version', 'code version']
  return rows.length === 0
    ? []
    : [
        '',
        ...table([title, ...rows]),
        ...storeProblems(status),
        ...failedTimerLines(status),
        ...taskLines(status),
        ...idempotencyLines(status),
        ...indexLines(status),
      ]
}

function indexLines(status: KvStatus): readonly string[] {
  const rows = indexRows(status)
  const title = ['store', 'index', 'fields', 'entries', 'bytes', 'state']
  return rows.length === 0 ? [] : ['', ...table([title, ...rows])]
}

/** Names the groups that the cluster does not manage, after an empty line. */
export function omittedGroupLines({
  omittedGroups = [],
}: Pick<KvStatus, 'omittedGroups'>): readonly string[] {
  if (omittedGroups.length === 0) return []
  const names =
    omittedGroups.slice(0, GROUPS_MAX).join(', ') +
    (omittedGroups.length > GROUPS_MAX ? ' and more' : '')
  return [
    '',
    `not covered: groups created with replicate or createReplica (${names}); use defineStore to include their state`,
  ]
}

/** The table of jobs under a title, and an empty line; nothing if there are none. */
export function jobLines(title: string, jobs: KvStatus['jobs'] = []): string[] {
  const rows = jobs.map(({ kind, subject, detail, step, progress, stuck }) => [
    subject,
    kind,
    percent(progress),
    stuck === undefined ? step : `stuck: ${stuck}`,
    detail,
  ])
  return rows.length === 0 ? [] : [title, ...table(rows), '']
}

function operationLines({ operations = [] }: KvStatus): string[] {
  const rows = operations.map(({ kind, subject, host, step, progress, remainingMs }) => [
    host === undefined ? subject : `${subject} on host ${host}`,
    kind,
    step,
    percent(progress),
    timeLeft(remainingMs),
  ])
  return rows.length === 0 ? [] : ['operations', ...table(rows), '']
}

/** The status as tables of hosts and shards. */
export function statusLines(status: KvStatus): string[] {
  const hosts = status.hosts.map((host) => [
    host.id,
    host.notStarted === undefined ? standing(host) : 'waiting to start',
    ...(host.reachable
      ? [
          `leads ${host.leads}`,
          counted(host.replicas, 'replica'),
          stateOf(host),
          [certificateOf(host), clockOf(host)].filter(Boolean).join(', '),
        ]
      : []),
  ])
  const waits = status.hosts.flatMap(({ notStarted }) => notStarted ?? [])
  if (awaitedStart(status) !== undefined)
    return [
      `cluster ${status.cluster}, waiting to bootstrap or join`,
      '',
      ...table(hosts),
      '',
      ...waits,
    ]
  const lacking = status.hosts.every(({ reachable }) => reachable) ? 'none' : 'unknown'
  const shards = status.shards.map((shard) => {
    const known = (figure: number): string => (shard.replicas.length > 0 ? String(figure) : '?')
    return [
      String(shard.shard),
      lacksQuorum(status, shard) ? 'no quorum' : (shard.leader ?? lacking),
      known(shard.term),
      votersOf(shard).join(' '),
      known(shard.keys),
      known(shard.bytes),
      shard.replicas.map((replica) => `${replica.host}:${replica.appliedIndex}`).join(' '),
      ...(shard.range ? [shownRange(shard.range)] : []),
    ]
  })
  const range = status.shards.some((shard) => shard.range) ? ['range'] : []
  const short = status.shards.filter(({ underReplicated }) => underReplicated)
  const missing = replicationLine(
    status,
    short.length === 0 ? undefined : `shards ${short.map(({ shard }) => shard).join(', ')}`,
  )
  const keys = status.shards.reduce((sum, shard) => sum + shard.keys, 0)
  const bound = status.shards.some(({ replicas }) => replicas.length === 0) ? 'at least ' : ''
  const contents = isKeyless(status)
    ? counted(storesOf(status).length, 'custom store')
    : `${counted(status.shards.length, 'shard')}, ${bound}${counted(keys, 'key')}`
  const header = ['shard', 'leader', 'term', 'voters', 'keys', 'bytes', 'applied', ...range]
  const jobs = [...jobLines('jobs', status.jobs), ...operationLines(status)]
  return [
    `cluster ${status.cluster}, ${contents}`,
    '',
    ...table(hosts),
    '',
    ...status.hosts.flatMap(({ id, progress }) =>
      progress ? `host ${id} is ${progress.verdict}: ${progress.reason}` : [],
    ),
    ...waits,
    missing,
    ...redundancyLines(status),
    ...versionLines(status),
    ...(status.consensus ? [`consensus: ${consensusText(status.consensus)}`] : []),
    ...zoneLines(status),
    ...leaderZoneLines(status),
    ...(status.cordoned ?? []).map((id) => `host ${id} is cordoned`),
    ...(status.paused === true
      ? ['paused: no move, repair or split begins before "plan resume"']
      : []),
    // The table of jobs ends with an empty line, and the table of sets begins with one.
    ...(isKeyless(status)
      ? ['', ...jobs].slice(0, -1)
      : ['', ...jobs, ...table([header, ...shards])]),
    ...setLines(status),
    ...storeLines(status),
    ...omittedGroupLines(status),
    ...(status.restoring === undefined ? [] : ['', status.restoring]),
  ]
}
