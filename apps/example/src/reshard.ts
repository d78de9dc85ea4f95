// Changes the number of shards while the links serve.
import { QuorateError } from '@quorate/core'
import { placement, refusal, requireAllUp, until } from './changes.ts'
import { partitioner } from './compose.ts'
import { record, save } from './deployment.ts'
import { layoutOf } from './layout.ts'
import { callAny } from './processes.ts'
import { SHARDS } from './setup.ts'

/** Why this app can never reshard. */
export const reshardObstacle: string | undefined =
  'ranges' in partitioner ? 'Only a hash ring can be resharded.' : undefined

/** Validates user input. */
export function shardCountOf(input = ''): number {
  const shards = Number(input)
  if (Number.isInteger(shards) && shards >= SHARDS.min && shards <= SHARDS.max) return shards
  const message = `shards must be ${SHARDS.min} to ${SHARDS.max}, got "${input}"`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

/** One call begins the reshard. The cluster then runs its steps, and continues after any crash. */
export async function reshard(shards: number): Promise<void> {
  if (reshardObstacle) throw refusal(reshardObstacle)
  requireAllUp()
  await callAny('reshard', shards)
  record.resharded = { from: partitioner.shards, to: shards }
  await save()
  await until(`${shards} shards`, async () => layoutOf(await placement()).reshard === undefined)
}
