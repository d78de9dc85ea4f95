// The console's diagnosis: what is wrong with a cluster, and what an operator should do about it.
import { REPLACE_AFTER_MS } from '@quorate/cluster/internal'
import type { KvStatus } from '@quorate/kv'
import { awaitedStart } from '../../membership/availability.ts'
import { consensusText } from '../../membership/consensus.ts'
import { someOf, unavailableSets, underReplicatedSets } from '../../membership/sets.ts'
import { storeLimitShare, storesOf } from '../../membership/stores.ts'
import { leaderZoneProblems, zoneRisks } from '../../membership/zones.ts'
import type { ClusterView, Finding } from './view.ts'

/** Hosts log warnings from the same thresholds on. */
const QUOTA_WARNING = 0.8
const CLOCK_OFFSET_MS = 1_000
const LEVELS: readonly Finding['level'][] = ['unavailable', 'degraded', 'notice']

type Facts = Omit<ClusterView, 'findings'>
type Found = Generator<readonly [level: Finding['level'], text: string, advice: string]>

/** All findings, the most severe first. */
export function findingsOf(
  view: Facts,
  status: KvStatus,
  replaceAfterMs: number = REPLACE_AFTER_MS,
): readonly Finding[] {
  const awaited = awaitedStart(status)
  if (awaited !== undefined)
    return [
      {
        level: 'unavailable',
        text: 'Waiting to bootstrap or join the cluster',
        advice: `The ${awaited}.`,
      },
    ]
  return [
    ...availability(view, status, replaceAfterMs),
    ...slowHosts(status),
    ...expiredCertificates(status),
    ...resources(status),
    ...stores(status),
    ...placement(view),
    ...consensusChange(status),
  ]
    .map(([level, text, advice]) => ({ level, text, advice }))
    .toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
}

function* availability(view: Facts, status: KvStatus, replaceAfterMs: number): Found {
  const { hosts, shards, leaderless, underReplicated } = view
  const share = (count: number): string => `${count} of ${shards.length} shards`
  const down = hosts.filter(({ reachable }) => !reachable).map(({ id }) => id)
  const lost = shards.filter(({ hasQuorum }) => !hasQuorum).length
  const restore =
    'Bring back a majority of the hosts. If their data is lost, see `quorate recover --help`.'
  if (lost > 0) yield ['unavailable', `No quorum in ${share(lost)}`, restore]
  const sets = unavailableSets({
    ...status,
    services: status.services?.filter(({ health }) => health),
  })
  if (sets !== undefined)
    yield ['unavailable', `Data is ${sets}`, 'Run `quorate status` to see which hosts hold it.']
  if (down.length > 0)
    yield [
      'degraded',
      down.length === 1
        ? `Host ${someOf(down)} is unreachable`
        : `Hosts ${someOf(down)} are unreachable`,
      `Restart the process or check the network. Replace a lost host with \`quorate members replace ${down[0]} --with NEW\`.`,
    ]
  if (leaderless.length > lost) {
    const text = `No leader in ${share(leaderless.length - lost)}`
    // Replicas that have lost their disks respond, but cannot vote.
    yield lost === 0 && view.failuresTolerated === -1
      ? [
          'unavailable',
          text,
          'Too few replicas can vote. If this lasts, see `quorate recover --help`.',
        ]
      : [
          'degraded',
          text,
          'An election takes a few seconds. An idle shard may wait for its next request.',
        ]
  }
  const short = [
    ...(underReplicated.length > 0 ? [share(underReplicated.length)] : []),
    ...underReplicatedSets(status),
  ]
  if (short.length > 0 && hosts.length > 1)
    yield [
      'degraded',
      `Under-replicated: ${someOf(short)}`,
      repairAdvice(view, down, replaceAfterMs),
    ]
  for (const { name, health, error } of status.services ?? [])
    if (health === undefined) yield ['notice', `The health of ${name} is unknown`, `${error}.`]
  for (const problem of leaderZoneProblems(status))
    yield [
      'notice',
      `The ${problem}`,
      'Set `--leader-zone` to the same existing zone on every host.',
    ]
  for (const risk of zoneRisks(status))
    yield ['notice', `The loss of ${risk}`, 'Run hosts in three zones, and check `quorate plan`.']
  if (view.failuresTolerated === 0 && Math.min(hosts.length, view.replicationFactor ?? 1) < 3)
    yield [
      'notice',
      'One host failure would cause an outage',
      'Run at least three hosts, and set `quorate replicas 3`.',
    ]
}

function repairAdvice(view: Facts, down: readonly string[], afterMs: number): string {
  if (down.length === 0) return 'Replicas are repaired automatically once enough hosts are running.'
  if (afterMs >= Number.MAX_SAFE_INTEGER)
    return 'Automatic repair is off (`--replace-after 0`). Restart or replace the unreachable hosts.'
  const wait = afterMs % 60_000 === 0 ? `${afterMs / 60_000} min` : `${afterMs / 1_000} s`
  const usable = view.hosts.filter(({ reachable, state }) => reachable && state === 'active')
  const spare =
    usable.length < (view.replicationFactor ?? 1) ? ' It also needs a spare host: add one.' : ''
  return `The repair starts once a host has been unreachable for ${wait} (\`--replace-after\`).${spare}`
}

function* consensusChange({ consensus }: KvStatus): Found {
  if (consensus === undefined || consensus.pending === 0) return
  yield [
    'notice',
    `Consensus is ${consensusText(consensus)}`,
    'A group changes while all of its hosts run. Follow it with `quorate consensus --wait`.',
  ]
}

function* slowHosts({ hosts }: KvStatus): Found {
  for (const { id, progress } of hosts)
    if (progress !== undefined)
      yield [
        'degraded',
        `Host ${id} is ${progress.verdict}: ${progress.reason}`,
        'Check its disk and its log. Restart no other host until it has recovered or is replaced.',
      ]
}

function* expiredCertificates({ hosts }: KvStatus): Found {
  for (const { id, certificateExpiresMs = Infinity } of hosts)
    if (certificateExpiresMs <= Date.now())
      yield [
        'degraded',
        `The certificate of host ${id} has expired`,
        'Renew it before you restart any host.',
      ]
}

function* resources({ hosts }: KvStatus): Found {
  for (const { id, usedBytes = 0, quotaBytes = Infinity, spaceLow, clockOffsetMs = 0 } of hosts) {
    const remedy = 'Delete keys, add hosts, raise `--quota-bytes`, or use `--state disk`.'
    const used = usedBytes / quotaBytes
    if (used >= 1) yield ['degraded', `Host ${id} is at its quota and refuses new data`, remedy]
    else if (used >= QUOTA_WARNING)
      yield ['notice', `Host ${id} uses ${Math.floor(100 * used)}% of its quota`, remedy]
    if (spaceLow === true)
      yield ['degraded', `Disk space is low on host ${id}`, 'Delete data or enlarge the volume.']
    if (Math.abs(clockOffsetMs) > CLOCK_OFFSET_MS)
      yield [
        'notice',
        `The clock of host ${id} is off by ${Math.round(Math.abs(clockOffsetMs) / 1_000)} s`,
        'Check its time synchronisation.',
      ]
  }
}

function* stores(status: KvStatus): Found {
  for (const { name, store } of storesOf(status))
    if (store.problems.length > 0)
      yield [
        'degraded',
        `The deployment of store ${name} is incomplete`,
        'The Stores page and `quorate status` show the cause.',
      ]
  for (const host of status.hosts) {
    const used = storeLimitShare(host) ?? 0
    if (used >= QUOTA_WARNING)
      yield [
        used >= 1 ? 'degraded' : 'notice',
        `Custom stores use ${Math.floor(100 * used)}% of their memory on host ${host.id}`,
        'Delete data, add hosts, use `--records disk`, or raise `--max-old-space-size`.',
      ]
  }
}

function* placement({ hosts, mapError, paused, jobs = [] }: Facts): Found {
  const stuck = jobs.filter((job) => job.stuck !== undefined).map(({ subject }) => subject)
  if (stuck.length > 0)
    yield ['degraded', `Stuck jobs: ${someOf(stuck)}`, '`quorate plan` shows the causes.']
  // A store with a fixed placement has no shard map.
  if (mapError !== undefined && !mapError.startsWith('NOT_SUPPORTED'))
    yield [
      'degraded',
      'The shard map is unavailable',
      'Moves and repairs wait until a majority of its hosts responds.',
    ]
  if (paused)
    yield ['notice', 'Automatic moves are paused', 'Resume them with `quorate plan resume`.']
  for (const { id, state } of hosts)
    if (state === 'drained')
      yield [
        'notice',
        `Host ${id} is drained`,
        `Run \`quorate members leave ${id}\` before you stop it.`,
      ]
}
