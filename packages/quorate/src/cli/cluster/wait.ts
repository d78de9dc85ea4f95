// --wait of the commands that move replicas: shows what is left and what blocks it, until the moves are complete or
// --timeout has passed.
import { setTimeout as sleep } from 'node:timers/promises'
import type { KvStatus } from '@quorate/kv'
import type { Command } from 'commander'
import { missingQuorums } from '../../membership/availability.ts'
import { unavailableSets } from '../../membership/sets.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { createProgress, withTimeLeft } from '../../output/progress.ts'
import type { ClientOptions, OperatorClient } from '../options/options.ts'

const LOOK_MS = 500
/** How long the hosts may take to report their shards. */
const STATUS_MS = 5_000

/** Options of a command that can wait. */
export interface WaitOptions extends ClientOptions {
  readonly wait?: true
  /** When waiting ends, by `performance.now()`; `undefined`: never. */
  readonly deadline?: number
}

/** Moves that are not complete. */
export interface Pending {
  /** Their shards; empty once all are complete. */
  readonly shards: readonly number[]
  /** Whether a move of the shard map is pending too. */
  readonly map?: boolean
  /** Whether data of sets or services has yet to move. */
  readonly sets?: boolean
  readonly text: string
}

/** Adds `--wait`. Moves can take hours, so only a `--timeout` that is given limits it, and not the default. */
export function withWait(command: Command, until: string): Command {
  return command
    .option('--wait', `wait until ${until}; with --timeout, at most that long`)
    .hook('preAction', () => {
      if (command.getOptionValueSource('timeout') !== 'cli') return
      command.setOptionValue('deadline', performance.now() + command.opts<WaitOptions>().timeout)
    })
}

/** Which of the shards cannot move for lack of a quorum; `undefined` if none is known. */
export async function blockedMoves(
  client: OperatorClient,
  shards: readonly number[],
  withSets: boolean = false,
): Promise<string | undefined> {
  if (shards.length === 0 && !withSets) return undefined
  return blockedIn(await statusOf(client), shards, withSets)
}

/** The status only explains a delay, so a host that is slow to respond must not fail the command. */
function statusOf(client: OperatorClient): Promise<KvStatus | undefined> {
  return client.status({ timeoutMs: STATUS_MS }).catch(() => undefined)
}

function blockedIn(
  status: KvStatus | undefined,
  shards: readonly number[],
  withSets: boolean,
): string | undefined {
  if (status === undefined) return undefined
  const moving = status.shards.filter(({ shard }) => shards.includes(shard))
  return missingQuorums(status, moving) ?? (withSets ? unavailableSets(status) : undefined)
}

/**
 * Resolves once no move is pending.
 *
 * @throws CommandEnd at the deadline: `unavailable` if a pending shard has no quorum, else `unknown`
 */
export async function untilMoved(
  client: OperatorClient,
  { json, timeout, deadline = Infinity }: WaitOptions,
  pending: () => Promise<Pending>,
): Promise<void> {
  const progress = createProgress(json !== true)
  try {
    for (
      let left = await pending();
      left.shards.length > 0 || left.map === true || left.sets === true;
      left = await pending()
    ) {
      const status = await statusOf(client)
      const blocked = blockedIn(status, left.shards, left.sets === true)
      const map = await client.admin.placement({ timeoutMs: STATUS_MS }).catch(() => undefined)
      const paused = map?.paused === true && 'new moves are paused until "plan resume"'
      const text = [left.text, blocked, paused].filter(Boolean).join('; ')
      if (performance.now() >= deadline) {
        const message = `not complete within ${timeout} ms: ${text}; the cluster keeps trying, see "plan"`
        throw new CommandEnd(blocked === undefined ? 'unknown' : 'unavailable', message)
      }
      const copies = (status?.operations ?? [])
        .filter(({ kind }) => kind === 'move')
        .map((move) => withTimeLeft(`${move.step} on host ${move.host}`, move))
      progress.update(() => [text, ...copies].join('; '))
      await sleep(LOOK_MS)
    }
  } finally {
    progress.end()
  }
}
