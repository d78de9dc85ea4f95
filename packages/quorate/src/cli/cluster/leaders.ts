// leaders: shows the leaders of shards, and transfers or balances leadership without an election.
import type { Command } from 'commander'
import type { KvClient } from '@quorate/kv'
import { lacksQuorum, missingQuorums, votersOf } from '../../membership/availability.ts'
import type { ClusterOverview } from '../../membership/overview-types.ts'
import { readOverview } from '../../membership/overview.ts'
import { activeLeaderZone } from '../../membership/zones.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { printResult, table } from '../../output/report.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer, refuseUnknown, withClient, withConnection } from '../options/options.ts'

/** A transfer of leadership. */
export interface Transfer {
  readonly shard: number
  readonly from: string
  readonly to: string
}

export function addLeaders(program: Command): void {
  const leaders = withClient(
    program
      .command('leaders')
      .enablePositionalOptions()
      .description('list the shards that each host leads'),
  )
    .allowExcessArguments()
    .action((options: ClientOptions, command: Command) => {
      refuseUnknown(command)
      return show(options)
    })
  withClient(
    leaders
      .command('balance')
      .description('transfer leadership until hosts differ by at most one shard'),
  ).action(balance)
  withClient(leaders.command('move').description('transfer the leadership of a shard'))
    .argument('<shard>', "the shard's number", integer(0, 1_000_000))
    .requiredOption('--to <host>', 'one of its voters')
    .action(moveLeader)
}

async function show(options: ClientOptions): Promise<void> {
  const { overview } = await withConnection(options, (client) =>
    readOverview(client, options.timeout),
  )
  const { hosts, leaderless } = overview
  const value = { hosts: hosts.map(({ id, leads }) => ({ id, leads })), leaderless }
  printResult(options, value, () => {
    const rows = hosts.map(({ id, leads, reachable }) => [
      id,
      String(leads.length),
      reachable ? leads.join(' ') : 'does not answer',
    ])
    const lines = table([['host', 'leads', 'shards'], ...rows])
    if (leaderless.length > 0) lines.push('', `without a leader: ${leaderless.join(' ')}`)
    return lines
  })
}

async function moveLeader(
  shard: number,
  options: ClientOptions & { readonly to: string },
): Promise<void> {
  const { to } = options
  await withConnection(options, async (client) => {
    const status = await client.status({ timeoutMs: options.timeout })
    // Ranges that were merged leave gaps in the numbers.
    const held = status.shards.find((each) => each.shard === shard)
    if (held === undefined) {
      const last = Math.max(...status.shards.map((each) => each.shard))
      const hint = shard < last ? '"status" lists the shards' : `the last is ${last}`
      throw new CommandEnd('usage', `there is no shard ${shard}; ${hint}`)
    }
    const voters = votersOf(held)
    if (!voters.includes(to)) {
      throw new CommandEnd(
        'usage',
        `${to} is not a voter of shard ${shard}; ${voters.join(', ')} are`,
      )
    }
    const missing = missingQuorums(status, [held])
    if (missing !== undefined) throw new CommandEnd('unavailable', missing)
    await client.admin.transferLeader(shard, to, { timeoutMs: options.timeout })
    printResult(options, { shard, from: held.leader, to }, () => `${to} leads shard ${shard}`)
  })
}

async function balance(options: ClientOptions): Promise<void> {
  const { transfers, missing, zoneName } = await withConnection(options, (client) =>
    spread(client, options),
  )
  printResult(options, { transfers }, () =>
    transfers.length === 0 && missing === undefined
      ? `leaders are spread evenly${zoneName === undefined ? '' : ` in leader zone ${zoneName}`}`
      : transfers.map(({ shard, from, to }) => `shard ${shard}: ${from} → ${to}`),
  )
  if (missing !== undefined) throw new CommandEnd('unavailable', missing)
}

/** Balances the shards that have a quorum, and says which have none. */
async function spread(
  client: KvClient,
  options: ClientOptions,
): Promise<{
  readonly transfers: readonly Transfer[]
  readonly missing: string | undefined
  readonly zoneName: string | undefined
}> {
  const { overview, status } = await readOverview(client, options.timeout)
  const lost = status.shards.filter((held) => lacksQuorum(status, held)).map(({ shard }) => shard)
  const hosts = overview.hosts.map((host) => ({
    ...host,
    leads: host.leads.filter((shard) => !lost.includes(shard)),
  }))
  const zone = activeLeaderZone(status)
  const transfers = planTransfers({ ...overview, hosts }, zone?.hosts)
  for (const { shard, to } of transfers) {
    await client.admin.transferLeader(shard, to, { timeoutMs: options.timeout })
  }
  return { transfers, missing: missingQuorums(status), zoneName: zone?.name }
}

/**
 * The transfers after which no host leads two shards more than another one that could lead them.
 *
 * @param zoneHosts - the hosts of the leader zone. Other hosts get only shards that the zone cannot lead, because the cluster
 * would transfer the rest back.
 */
export function planTransfers(
  { hosts, moves }: ClusterOverview,
  zoneHosts: readonly string[] = [],
): readonly Transfer[] {
  const able = hosts.filter(
    ({ reachable, state }) => reachable && (state === 'active' || state === 'unknown'),
  )
  const zoneShards = new Set(
    able.flatMap(({ id, shards }) => (zoneHosts.includes(id) ? shards : [])),
  )
  const count = new Map(hosts.map(({ id, leads }) => [id, leads.length]))
  const of = (id: string): number => count.get(id) ?? 0
  const leaderOf = new Map(hosts.flatMap(({ id, leads }) => leads.map((shard) => [shard, id])))
  const transfers: Transfer[] = []
  for (;;) {
    let best: Transfer | undefined
    let gain = 1
    for (const [shard, from] of leaderOf) {
      if (moves.some((each) => each.shard === shard)) continue
      const belongsInZone = zoneShards.has(shard) || zoneHosts.includes(from)
      for (const { id: to, shards } of able) {
        if (belongsInZone && !zoneHosts.includes(to)) continue
        if (!shards.includes(shard) || of(from) - of(to) <= gain) continue
        best = { shard, from, to }
        gain = of(from) - of(to)
      }
    }
    if (best === undefined) return transfers
    transfers.push(best)
    leaderOf.set(best.shard, best.to)
    count.set(best.from, of(best.from) - 1)
    count.set(best.to, of(best.to) + 1)
  }
}
