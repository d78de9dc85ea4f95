// `quorate replicas`: shows or changes the replication factor of a running cluster.
import { liveSets } from '@quorate/cluster/internal'
import type { ShardPlacement } from '@quorate/kv'
import type { Command } from 'commander'
import { counted, printResult } from '../../output/report.ts'
import { integer, withClient, withCluster } from '../options/options.ts'
import type { OperatorClient } from '../options/options.ts'
import type { Pending, WaitOptions } from './wait.ts'
import { untilMoved, withWait } from './wait.ts'

export function addReplicas(program: Command): void {
  const command = withClient(
    program.command('replicas').description('show or change the replication factor'),
  ).argument('[count]', 'the new number of replicas of each shard', integer(1, 1_000))
  withWait(command, 'every shard has that many replicas').action(
    (count: number | undefined, options: WaitOptions) =>
      withCluster(options, (client) => run(client, count, options)),
  )
}

async function run(
  client: OperatorClient,
  count: number | undefined,
  options: WaitOptions,
): Promise<void> {
  const within = { timeoutMs: options.timeout }
  if (count !== undefined) await client.admin.setReplicas(count, within)
  const configured = count ?? (await client.status(within)).replicationFactor
  const pending = async (): Promise<Pending & { readonly factor: number | undefined }> => {
    const placement = await client.admin.placement(within)
    const factor = placement.replicationFactor ?? configured ?? placement.replicas
    const differs = ({ voters, move }: ShardPlacement): boolean =>
      voters.length > 0 && [voters, move?.to ?? voters].some(({ length }) => length !== factor)
    const shards = placement.shards.flatMap((held, shard) => (differs(held) ? shard : []))
    const ofSets = liveSets(placement).flatMap((set) =>
      set.replicas === undefined ? set.shards.filter(differs) : [],
    )
    const total = shards.length + ofSets.length
    const left = total === 0 ? '' : `, ${counted(total, 'shard')} left to resize`
    const paused = placement.paused && total > 0 ? ' after "plan resume"' : ''
    return {
      factor,
      shards,
      sets: ofSets.length > 0,
      text: `replication factor: ${factor}${left}${paused}`,
    }
  }
  if (options.wait === true) await untilMoved(client, options, pending)
  const { factor, shards, text } = await pending()
  printResult(options, { replicationFactor: factor, resizing: shards }, () => text)
}
