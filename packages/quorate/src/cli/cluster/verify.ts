// verify: compares the replicas of every shard, and restores those that differ.
import type { Command } from 'commander'
import type { Verification } from '@quorate/cluster'
import type { KvClient, KvStatus, ShardComparison } from '@quorate/kv'
import { mapLacksQuorum, missingQuorums, votersOf } from '../../membership/availability.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { printResult, table } from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import type { ClientOptions, OperatorClient } from '../options/options.ts'
import { integer, withClient, withCluster } from '../options/options.ts'
import { omittedGroupLines } from './status.ts'

interface VerifyOptions extends ClientOptions {
  readonly shard?: number
  readonly restore: boolean
}

/** How long the comparison of one shard may take. */
const TIMEOUT_MS = 300_000

export function addVerify(program: Command): void {
  withClient(
    program
      .command('verify')
      .description(
        'compare the replicas of keys, topics, blobs and custom stores, and restore those that differ',
      ),
    TIMEOUT_MS,
  )
    .option('--shard <shard>', 'only the replicas of this shard', integer(0, 1_000_000))
    .option('--no-restore', 'change nothing')
    .action(verify)
}

async function verify(options: VerifyOptions): Promise<void> {
  const { shards, sets, omittedGroups } = await withCluster(options, async (client, keys) => {
    if (keys === undefined && options.shard !== undefined)
      throw new CommandEnd('usage', '--shard names a shard of keys, and this cluster has no keys')
    const status = await client.status({ timeoutMs: options.timeout })
    return {
      shards: keys === undefined ? [] : await compare(keys, status, options),
      omittedGroups: status.omittedGroups,
      sets: await verifySets(client, status, options),
    }
  })
  const others = sets ?? []
  printResult(options, { shards, sets, omittedGroups }, () => [
    shards.length > 0 ? summary(shards) : others.length > 0 ? [] : 'there is no data to verify',
    ...others.map(setSummary),
    omittedGroupLines({ omittedGroups }),
  ])
  const left = [
    ...shards.flatMap(({ replicas }) => replicas),
    ...others.flatMap(({ problems }) => problems),
  ].map(({ result }) => result)
  if (left.includes('different')) throw new CommandEnd('corrupt', 'replicas differ')
  if (left.includes('unknown')) {
    throw new CommandEnd('unavailable', 'not every replica could be compared')
  }
}

/** A shard without a quorum would use up the timeout, and keep the shards after it from being compared. */
async function compare(
  client: KvClient,
  status: KvStatus,
  options: VerifyOptions,
): Promise<readonly ShardComparison[]> {
  const { shard: only, restore, timeout: timeoutMs } = options
  const asked = status.shards.filter(({ shard }) => only === undefined || shard === only)
  if (missingQuorums(status, asked) === undefined) {
    return client.admin.compareReplicas({ shard: only, restore, timeoutMs })
  }
  const found: ShardComparison[] = []
  for (const held of asked) {
    const { shard } = held
    const error = missingQuorums(status, [held])
    if (error === undefined) {
      found.push(...(await client.admin.compareReplicas({ shard, restore, timeoutMs })))
    } else {
      const replicas = votersOf(held).map((host) => ({ host, result: 'unknown', error }) as const)
      found.push({ shard, revision: 0, replicas })
    }
  }
  return found
}

/** Everything that is not as it should be; one line where all is. */
function summary(shards: readonly ShardComparison[]): Lines {
  const found = shards.flatMap(({ shard, replicas }) =>
    replicas
      .filter(({ result }) => result !== 'equal')
      .map(({ host, result, error = '' }) => [
        String(shard),
        host,
        result === 'unknown' ? 'not compared' : result,
        error,
      ]),
  )
  const equal = shards.filter(({ replicas }) => replicas.every(({ result }) => result === 'equal'))
  const total = `the replicas of ${equal.length} of ${shards.length} shards are equal`
  return found.length === 0
    ? total
    : [table([['shard', 'host', 'replica', 'reason'], ...found]), '', total]
}

async function verifySets(
  client: OperatorClient,
  { sets, map }: KvStatus,
  { shard, restore, timeout }: VerifyOptions,
): Promise<readonly Verification[] | undefined> {
  if (sets === undefined || shard !== undefined) return undefined
  if (!mapLacksQuorum({ map })) return client.admin.verify({ restore, timeoutMs: timeout })
  return [
    {
      name: 'sets',
      checked: 0,
      problems: [{ item: 'all', result: 'unknown', error: 'the shard map has no quorum' }],
    },
  ]
}

function setSummary({ name, checked, problems }: Verification): Lines {
  if (problems.length === 0) return `${name}: ${checked} checked, all intact`
  const rows = problems.map(({ item, host = '', result, error = '' }) => [
    item,
    host,
    result === 'unknown' ? 'not compared' : result,
    error,
  ])
  return [
    '',
    `${name}: ${checked} checked`,
    table([['item', 'host', 'replica', 'reason'], ...rows]),
  ]
}
