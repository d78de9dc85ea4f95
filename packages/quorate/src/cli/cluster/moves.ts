// move and plan: which replica goes where, by hand and by the store itself.
import type { Command } from 'commander'
import { setShards, shardName } from '@quorate/cluster/internal'
import type { KvClient, ShardMap, PlannedMove, ShardPlacement } from '@quorate/kv'
import { isKeyless } from '../../membership/availability.ts'
import { readOverview } from '../../membership/overview.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { printResult, table } from '../../output/report.ts'
import type { ClientOptions } from '../options/options.ts'
import {
  integer,
  refuseUnknown,
  withClient,
  withCluster,
  withConnection,
} from '../options/options.ts'
import { jobLines } from './status.ts'
import type { Pending, WaitOptions } from './wait.ts'
import { untilMoved, withWait } from './wait.ts'

interface MoveOptions extends WaitOptions {
  readonly to: string
  readonly from?: string
}

export function addMoves(program: Command): void {
  const moving = withClient(program.command('move').description('move one replica of a shard'))
    .argument('<shard>', "the shard's number", integer(0, 1_000_000))
    .requiredOption('--to <host>', 'the target host')
    .option('--from <host>', 'the source host (default: the one with the most replicas)')
  withWait(moving, 'the move is complete').action(move)
  const plan = withClient(
    program
      .command('plan')
      .enablePositionalOptions()
      .description('show current and next moves, with reasons'),
  )
    .allowExcessArguments()
    .action((options: ClientOptions, command: Command) => {
      refuseUnknown(command)
      return show(options)
    })
  withClient(
    plan.command('pause').description('begin no new moves; current ones are completed'),
  ).action((options: ClientOptions) => pause(options, true))
  withClient(plan.command('resume').description('resume moves')).action((options: ClientOptions) =>
    pause(options, false),
  )
}

async function move(shard: number, options: MoveOptions): Promise<void> {
  await withConnection(options, async (client) => {
    const placement = await client.admin.placement({ timeoutMs: options.timeout })
    const from = checkMove(placement, shard, options)
    await client.admin.move(shard, from, options.to, { timeoutMs: options.timeout })
    const done = options.wait === true
    if (done) await untilMoved(client, options, () => pendingMove(client, shard, options))
    printResult(options, { shard, from, to: options.to, done }, () =>
      done
        ? `shard ${shard} has moved from ${from} to ${options.to}`
        : `shard ${shard} is being moved from ${from} to ${options.to}: "plan" shows the progress`,
    )
  })
}

/** The host that loses its replica; refuses what could not be a move. */
function checkMove(placement: ShardMap, shard: number, options: MoveOptions): string {
  const held = placement.shards[shard]
  if (held === undefined) {
    throw new CommandEnd(
      'usage',
      `there is no shard ${shard}; the last is ${placement.shards.length - 1}`,
    )
  }
  if (held.voters.length === 0 && placement.reshards !== undefined)
    throw new CommandEnd('usage', `shard ${shard} no longer exists; "status" lists the shards`)
  const there = Object.keys(placement.hosts)
  for (const id of [options.to, options.from]) {
    if (id !== undefined && !Object.hasOwn(placement.hosts, id)) {
      throw new CommandEnd(
        'usage',
        `the cluster has no host ${JSON.stringify(id)}; its hosts are ${there.join(', ')}`,
      )
    }
  }
  // If the command is repeated during or after the move, the old host is known.
  const leaving = leavingFor(held, options.to)
  if (options.from === undefined && leaving !== undefined) return leaving
  const isDone = options.from !== undefined && held.left?.includes(options.from) === true
  if (isDone && held.voters.includes(options.to)) return options.from
  if (held.voters.includes(options.to)) {
    throw new CommandEnd('conflict', `${options.to} already has a replica of shard ${shard}`)
  }
  const from = options.from ?? mostLoaded(placement, held.voters)
  if (!held.voters.includes(from)) {
    throw new CommandEnd(
      'usage',
      `${from} has no replica of shard ${shard}; ${held.voters.join(', ')} have one`,
    )
  }
  return from
}

/** The host that loses its replica by the current move. */
function leavingFor({ voters, move }: ShardPlacement, to: string): string | undefined {
  if (move?.to.includes(to) !== true || voters.includes(to)) return undefined
  return voters.find((id) => !move.to.includes(id))
}

function mostLoaded({ shards, hosts }: ShardMap, among: readonly string[]): string {
  const load = (id: string): number =>
    shards.filter(({ voters }) => voters.includes(id)).length +
    (hosts[id] === 'draining' ? shards.length : 0)
  return among.toSorted((a, b) => load(b) - load(a))[0] as string
}

async function pendingMove(
  client: KvClient,
  shard: number,
  options: MoveOptions,
): Promise<Pending> {
  const { shards } = await client.admin.placement({ timeoutMs: options.timeout })
  const held = shards[shard]
  const isMoving = held?.move !== undefined
  if (!isMoving && held?.voters.includes(options.to) !== true) {
    throw new CommandEnd('conflict', `the move of shard ${shard} was abandoned`)
  }
  return { shards: isMoving ? [shard] : [], text: `shard ${shard} is being moved` }
}

async function show(options: ClientOptions): Promise<void> {
  const [{ overview, status }, planned, placement] = await withCluster(options, (client, keys) =>
    Promise.all([
      readOverview(client, options.timeout),
      keys?.admin.plan({ timeoutMs: options.timeout }) ?? [],
      client.admin.placement({ timeoutMs: options.timeout }),
    ]),
  )
  const { jobs, moves, mapMove, rangeChanges, paused, hosts } = overview
  const silent = hosts.filter(({ reachable }) => !reachable).map(({ id }) => id)
  const setMoves = setShards(placement).flatMap(([shard, { move: current }]) =>
    current ? { shard: shardName(placement, shard), to: current.to, reason: current.reason } : [],
  )
  printResult(
    options,
    {
      paused,
      jobs,
      moves,
      mapMove,
      rangeChanges,
      planned,
      silent,
      setMoves: placement.sets && setMoves,
    },
    () => {
      const lines = jobLines('current', jobs)
      if (planned.length > 0) {
        lines.push('next', ...table(planned.map(planRow)), '')
      }
      if (lines.length === 0) lines.push('no moves')
      if (silent.length > 0) {
        const delay = isKeyless(status) ? 'replaceAfterMs' : '--replace-after'
        lines.push(`${silent.join(', ')} cannot be reached: replaced once ${delay} has passed`)
      }
      if (paused) lines.push('paused: no move begins before "plan resume", and shards do not split')
      return lines.at(-1) === '' ? lines.slice(0, -1) : lines
    },
  )
}

function planRow({ shard, to, reason, class: kind }: PlannedMove): string[] {
  return [`shard ${shard}`, `to ${to.join(' ')}`, kind, reason]
}

async function pause(options: ClientOptions, paused: boolean): Promise<void> {
  await withCluster(options, (client) =>
    paused
      ? client.admin.pause({ timeoutMs: options.timeout })
      : client.admin.resume({ timeoutMs: options.timeout }),
  )
  printResult(options, { paused }, () =>
    paused ? 'no new moves begin until "plan resume"' : 'moves begin again',
  )
}
