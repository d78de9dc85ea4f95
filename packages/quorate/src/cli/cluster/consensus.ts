// `quorate consensus`: shows or changes the consensus algorithm of a running cluster.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsensusProgress } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import type { Command } from 'commander'
import { consensusText } from '../../membership/consensus.ts'
import { createProgress } from '../../output/progress.ts'
import { printResult } from '../../output/report.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { withClient, withCluster } from '../options/options.ts'
import type { OperatorClient } from '../options/options.ts'
import type { WaitOptions } from './wait.ts'
import { withWait } from './wait.ts'

const LOOK_MS = 200

export function addConsensus(program: Command): void {
  const command = withClient(
    program.command('consensus').description('show or change the consensus algorithm'),
  ).argument('[name]', 'the new algorithm, such as raft or paxos')
  withWait(command, 'every group runs that algorithm').action(
    (name: string | undefined, options: WaitOptions) =>
      withCluster(options, async (client) => {
        const within = { timeoutMs: options.timeout }
        if (name !== undefined) await client.admin.setConsensus(name, within)
        const first = await readProgress(client, within)
        const last =
          options.wait === true
            ? await untilChanged(client, name ?? first.algorithm, first, options)
            : first
        printResult(options, last, () => `consensus: ${consensusText(last)}`)
      }),
  )
}

async function readProgress(
  client: OperatorClient,
  within: CallOptions,
): Promise<ConsensusProgress> {
  const [map, { consensus }] = await Promise.all([
    client.admin.placement(within),
    client.status(within),
  ])
  const algorithm = map.consensus ?? consensus?.algorithm
  if (algorithm === undefined) {
    const message = 'the host cannot change its algorithm: start it with consensus: switchable(…)'
    throw new QuorateError('NOT_SUPPORTED', message)
  }
  if (consensus?.algorithm === algorithm) return consensus
  // The responding host is still starting, or its copy of the map is behind.
  const groups = consensus?.groups ?? map.shards.length + 1
  return { algorithm, groups, pending: groups }
}

async function untilChanged(
  client: OperatorClient,
  name: string,
  first: ConsensusProgress,
  { json, timeout, deadline = Infinity }: WaitOptions,
): Promise<ConsensusProgress> {
  const progress = createProgress(json !== true)
  try {
    for (let now = first; ; now = await readProgress(client, { timeoutMs: timeout })) {
      if (now.algorithm !== name)
        throw new QuorateError(
          'CONFLICT',
          `another command has changed the algorithm to ${now.algorithm}`,
        )
      if (now.pending === 0) return now
      const text = consensusText(now)
      if (performance.now() >= deadline)
        throw new CommandEnd(
          'unknown',
          `not complete within ${timeout} ms: ${text}; the cluster keeps trying`,
        )
      progress.update(() => text)
      await sleep(LOOK_MS)
    }
  } finally {
    progress.end()
  }
}
