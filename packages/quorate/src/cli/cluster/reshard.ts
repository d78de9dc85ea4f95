// `quorate reshard`: changes the number of shards of the keys or of a custom store, while it serves.
import { setTimeout as sleep } from 'node:timers/promises'
import type { OperationStatus, Reshard } from '@quorate/cluster'
import { RESHARD_SHARDS_MAX, reshardsOf, subjectOf } from '@quorate/cluster/internal'
import type { Command } from 'commander'
import { Option } from 'commander'
import { createProgress, withTimeLeft } from '../../output/progress.ts'
import { printResult } from '../../output/report.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { integer, withClient, withCluster } from '../options/options.ts'
import type { OperatorClient } from '../options/options.ts'
import type { WaitOptions } from './wait.ts'
import { withWait } from './wait.ts'

const LOOK_MS = 200
/** The status asks every host, so the remaining time and the cause of a delay are read less often. */
const LOOKS_PER_STATUS = 5

interface ReshardFlags extends WaitOptions {
  readonly store?: string
}

/** What the command prints. */
interface Result {
  readonly store: string | undefined
  readonly shards: number
  readonly steps: number
  readonly stepsDone: number
  readonly paused: boolean
}

export function addReshard(program: Command): void {
  const command = withClient(program.command('reshard').description('change the number of shards'))
    .argument('<shards>', 'the new number of shards', integer(1, RESHARD_SHARDS_MAX))
    .option('--store <name>', 'reshard this custom store with perKey, instead of the keys')
    .addOption(new Option('--force', 'has no effect').hideHelp())
  withWait(command, 'all data is in the new shards').action((shards: number, flags: ReshardFlags) =>
    withCluster(flags, async (client, keys) => {
      const { store, timeout: timeoutMs } = flags
      if (keys === undefined && store === undefined)
        throw new CommandEnd('usage', 'this cluster has no keys: name a custom store with --store')
      await client.admin.reshard(shards, { store, timeoutMs })
      const result = await (flags.wait === true ? untilComplete : readResult)(client, shards, flags)
      printResult(flags, result, () => textOf(result))
    }),
  )
}

async function readResult(
  client: OperatorClient,
  shards: number,
  { store, timeout }: ReshardFlags,
): Promise<Result> {
  const map = await client.admin.placement({ timeoutMs: timeout })
  const reshard: Partial<Reshard> =
    reshardsOf(map, store).findLast(({ to }) => to.shards === shards) ?? {}
  return {
    store,
    shards,
    steps: reshard.steps ?? 0,
    stepsDone: reshard.floors?.length ?? 0,
    paused: map.paused,
  }
}

async function untilComplete(
  client: OperatorClient,
  shards: number,
  flags: ReshardFlags,
): Promise<Result> {
  const { json, store, timeout, deadline = Infinity } = flags
  const progress = createProgress(json !== true)
  let stuck: string | undefined
  let operation: OperationStatus | undefined
  try {
    for (let looks = 1; ; looks++) {
      const result = await readResult(client, shards, flags)
      if (result.stepsDone === result.steps) return result
      if (looks % LOOKS_PER_STATUS === 0) {
        const status = await client.status({ timeoutMs: timeout }).catch(() => undefined)
        stuck = status?.jobs?.find(
          ({ subject }) => subject === `reshard of ${subjectOf(store)}`,
        )?.stuck
        operation = status?.operations?.find(
          ({ kind, subject }) => kind === 'reshard' && subject === subjectOf(store),
        )
      }
      const text = textOf(result) + (stuck === undefined ? '' : `; stuck: ${stuck}`)
      if (performance.now() >= deadline)
        throw new CommandEnd(
          'unknown',
          `not complete within ${timeout} ms: ${text}${result.paused ? '' : '; the cluster continues'}`,
        )
      progress.update(() => withTimeLeft(text, operation))
      await sleep(LOOK_MS)
    }
  } finally {
    progress.end()
  }
}

function textOf({ store, shards, steps, stepsDone, paused }: Result): string {
  const subject = store === undefined ? 'keys' : `store ${store}`
  if (stepsDone === steps) return `${subject}: ${shards} ${shards === 1 ? 'shard' : 'shards'}`
  const pause = paused ? '; paused, see "quorate plan resume"' : ''
  return `${subject}: changing to ${shards} shards, ${stepsDone} of ${steps} steps done${pause}`
}
