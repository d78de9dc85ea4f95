// members and drain: which hosts there are, and how they come into service and out of it.
import { setTimeout as sleep } from 'node:timers/promises'
import { liveSets, registrationOf } from '@quorate/cluster/internal'
import type { Command } from 'commander'
import type { KvStatus, ShardMap, ShardPlacement } from '@quorate/kv'
import { shownAddress } from '@quorate/core/internal'
import { isKeyless, shardList } from '../../membership/availability.ts'
import { clientAddresses, removeFromClusterFile } from '../options/cluster-file.ts'
import { answers, isListed, tellOfLeaving } from '../../membership/join.ts'
import type { ClusterOverview } from '../../membership/overview-types.ts'
import { holdsMap, readOverview, shardsLeft } from '../../membership/overview.ts'
import { serviceDataLeft, setName, setReplicasLeft, someOf } from '../../membership/sets.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { counted, printResult, table } from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import type { ClientOptions, OperatorClient } from '../options/options.ts'
import { credentialsOf, refuseUnknown, withClient, withCluster } from '../options/options.ts'
import { redundancyLines, replicationLine, setLines } from './status.ts'
import type { Pending, WaitOptions } from './wait.ts'
import { blockedMoves, untilMoved, withWait } from './wait.ts'

const REGISTER_POLL_MS = 250
const REGISTER_POLLS = 20

interface AddOptions extends ClientOptions {
  readonly address?: string
}

export function addMembers(program: Command): void {
  const members = withClient(
    program
      .command('members')
      .enablePositionalOptions()
      .description('list the hosts and their replicas'),
  )
    .allowExcessArguments()
    .action((options: ClientOptions, command: Command) => {
      refuseUnknown(command)
      return list(options)
    })
  const change = (name: string, text: string): Command =>
    withClient(members.command(name).description(text)).argument('<host>')
  change('add', 'let a running host get replicas; "node --join" does this automatically')
    .option(
      '--address <url>',
      'the peer address of a host of createCluster, such as ws://10.0.0.4:7001',
    )
    .action((host: string, options: AddOptions) => activate(host, options, false))
  change('cordon', 'give a host no new replicas').action(cordon)
  change('uncordon', 'let a host get replicas again; also ends a drain').action(
    (host: string, options: ClientOptions) => activate(host, options, true),
  )
  change('leave', 'remove a host that has no replicas left').action(leave)
  withClient(
    members
      .command('forget')
      .description('remove topics, blobs or a custom store that no host runs any more'),
  )
    .argument('<name>', 'the kind or service, as "status" shows it')
    .requiredOption('--delete-data', 'confirm that its data is given up permanently')
    .action(forget)
  const replacing = withClient(
    members
      .command('replace')
      .description('move all replicas of a host to another one, started with "node --join"'),
  )
    .argument('<host>', 'the old host')
    .requiredOption('--with <host>', 'the new host')
  withWait(replacing, 'the old host has no replicas left').action(replace)
  const draining = withClient(
    program.command('drain').description('move all replicas and leaderships away from a host'),
  )
    .argument('<host>')
    .option('--force', 'begin even if no host can take over yet; replicas stay until one can')
  withWait(draining, 'it has no replicas left').action(drain)
}

async function list(options: ClientOptions): Promise<void> {
  const { overview, status } = await withCluster(options, (client) =>
    readOverview(client, options.timeout),
  )
  // The overview counts only the shards of keys.
  const result = isKeyless(status) ? { ...overview, sets: status.sets } : overview
  printResult(options, result, () => textOf(overview, status))
}

function textOf(overview: ClusterOverview, status: KvStatus): Lines {
  const { hosts, underReplicated, leaderless, moves, paused, mapError } = overview
  const rows = hosts.map(({ id, state, reachable, suspect, shards, leads, address }) => [
    id,
    state,
    answersOf({ reachable, suspect }),
    String(shards.length),
    String(leads.length),
    String(shards.filter((shard) => underReplicated.includes(shard)).length),
    shownAddress(address ?? ''),
  ])
  const header = ['host', 'state', 'answers', 'replicas', 'leads', 'under-replicated', 'clients']
  const lines = [
    ...table(isKeyless(status) ? keylessRows(overview, status) : [header, ...rows]),
    '',
    replicationLine(status, underReplicated.length === 0 ? undefined : shardList(underReplicated)),
    ...redundancyLines(status),
  ]
  if (leaderless.length > 0) lines.push(`without a leader: ${shardList(leaderless)}`)
  if (moves.length > 0) lines.push(`being moved: ${shardList(moves.map(({ shard }) => shard))}`)
  if (overview.mapMove) lines.push(`the shard map is moving to ${overview.mapMove.to.join(', ')}`)
  if (paused) lines.push('automatic moves are paused: "plan resume" resumes them')
  if (mapError !== undefined) lines.push(`the map cannot be read (${mapError})`)
  return [...lines, ...setLines(status)]
}

function keylessRows({ hosts }: ClusterOverview, status: KvStatus): string[][] {
  const rows = hosts.map((host) => {
    const { replicas = 0, leads = 0 } = status.hosts.find(({ id }) => id === host.id) ?? {}
    return [host.id, host.state, answersOf(host), String(replicas), String(leads)]
  })
  return [['host', 'state', 'answers', 'replicas', 'leads'], ...rows]
}

function answersOf({ reachable, suspect }: { reachable: boolean; suspect: boolean }): string {
  if (reachable) return 'yes'
  return suspect ? 'suspect' : 'no'
}

async function activate(host: string, options: AddOptions, known: boolean): Promise<void> {
  const { address } = options
  await withCluster(options, async (client, keys) => {
    if (address !== undefined && keys !== undefined) {
      const message = `--address is for a store of createCluster; start this host with "quorate serve --id ${host} --join"`
      throw new CommandEnd('usage', message)
    }
    const { hosts } = await client.admin.placement({ timeoutMs: options.timeout })
    if (!Object.hasOwn(hosts, host) && address === undefined) {
      if (known) throw unknownHost(host, Object.keys(hosts))
      await checkRuns(host, options, keys !== undefined)
    }
    await client.admin.join(host, { address, timeoutMs: options.timeout })
  })
  printResult(options, { host, state: 'active' }, () => `${host} gets replicas`)
}

async function cordon(host: string, options: ClientOptions): Promise<void> {
  await withCluster(options, async (client) => {
    await knownHost(client, host, options)
    await client.admin.cordon(host, { timeoutMs: options.timeout })
  })
  printResult(
    options,
    { host, state: 'cordoned' },
    () => `${host} keeps its replicas, and gets no new ones`,
  )
}

async function leave(host: string, options: ClientOptions): Promise<void> {
  const told = await withCluster(options, async (client, keys) => {
    // The hosts of a composed store have no address table besides the shard map.
    if (keys === undefined) {
      await knownHost(client, host, options)
      await client.admin.leave(host, { timeoutMs: options.timeout })
      return true
    }
    const addresses = await clientAddresses(options.connect, options.data)
    const credentials = await credentialsOf(options)
    const { hosts } = await client.admin.placement({ timeoutMs: options.timeout })
    // After an interrupted removal or a recovery, only the address tables still have the host.
    if (!Object.hasOwn(hosts, host) && !(await isListed(addresses, host, credentials))) {
      throw unknownHost(host, Object.keys(hosts))
    }
    await client.admin.leave(host, { timeoutMs: options.timeout })
    return tellOfLeaving(addresses, host, credentials)
  })
  if (options.connect === undefined) await removeFromClusterFile(options.data, host)
  printResult(
    options,
    { host, left: true },
    () =>
      `${host} has left${told ? '' : ', but no host could be notified'}: its process can be stopped`,
  )
}

async function forget(name: string, options: ClientOptions): Promise<void> {
  await withCluster(options, async (client) => {
    const { kinds = [] } = await client.admin.placement({ timeoutMs: options.timeout })
    const names = kinds.map((kind) => kind.name)
    if (!names.includes(name)) {
      throw new CommandEnd(
        'usage',
        `the cluster has no kind or service ${JSON.stringify(name)}; it has ${names.join(', ') || 'none'}`,
      )
    }
    await client.admin.forget(name, { timeoutMs: options.timeout })
  })
  printResult(options, { name, forgotten: true }, () => `${name} is no longer part of the cluster`)
}

async function replace(
  host: string,
  options: WaitOptions & { readonly with: string },
): Promise<void> {
  const { with: next } = options
  if (next === host) throw new CommandEnd('usage', 'the new host must differ from the old one')
  await withCluster(options, async (client, keys) => {
    await knownHost(client, host, options)
    const { hosts } = await client.admin.placement({ timeoutMs: options.timeout })
    if (!Object.hasOwn(hosts, next)) await checkRuns(next, options, keys !== undefined)
    await client.admin.join(next, { timeoutMs: options.timeout })
    await client.admin.drain(host, { timeoutMs: options.timeout })
    await tellOfDrain(client, host, options)
  })
}

async function drain(
  host: string,
  options: WaitOptions & { readonly force?: true },
): Promise<void> {
  await withCluster(options, async (client) => {
    await knownHost(client, host, options)
    if (options.force !== true) await checkDrain(client, host, options)
    await client.admin.drain(host, { timeoutMs: options.timeout })
    await tellOfDrain(client, host, options)
  })
}

/** The shards and sets that need a replacement for a host's replica, and have no host for it. */
function stuckData(placement: ShardMap, host: string): readonly string[] {
  const { hosts, shards, replicationFactor = Infinity } = placement
  const stays = (id: string): boolean => id !== host && hosts[id] !== 'draining'
  const active = Object.keys(hosts).filter((id) => id !== host && hosts[id] === 'active')
  const isStuck = (
    { voters }: ShardPlacement,
    candidates = active,
    factor = replicationFactor,
  ): boolean =>
    voters.includes(host) &&
    voters.filter(stays).length < factor &&
    candidates.every((id) => voters.includes(id))
  const keys = shards.flatMap((held, shard) => (isStuck(held) ? shard : []))
  const sets = liveSets(placement).filter((set) => {
    const running = active.filter((id) => registrationOf(placement, set.kind, id))
    return set.shards.some((held) => isStuck(held, running, set.replicas))
  })
  return [...(keys.length === 0 ? [] : [shardList(keys)]), ...sets.map(setName)]
}

/** Refuses a drain that could not finish. A host that has just joined gets time to register its kinds. */
async function checkDrain(
  client: OperatorClient,
  host: string,
  options: ClientOptions,
): Promise<void> {
  for (let attempt = 1; ; attempt++, await sleep(REGISTER_POLL_MS)) {
    const placement = await client.admin.placement({ timeoutMs: options.timeout })
    const stuck = stuckData(placement, host)
    if (stuck.length === 0) return
    const isOnlySets = stuckData({ ...placement, sets: [] }, host).length === 0
    if (isOnlySets && attempt < REGISTER_POLLS) continue
    const remedy =
      placement.shards.length === 0
        ? 'add a host that runs the same stores with "quorate members add", or lower the replication factor with "quorate replicas N"'
        : isOnlySets
          ? 'enable them on another host, as with --topics'
          : 'start one with "quorate node --id NAME --join", or lower the replication factor with "quorate replicas N"'
    throw new CommandEnd('conflict', `no other host can take over ${someOf(stuck)}: ${remedy}`)
  }
}

/** Prints the remaining replicas of a draining host, and waits for the end with `--wait`. */
async function tellOfDrain(
  client: OperatorClient,
  host: string,
  options: WaitOptions,
): Promise<void> {
  const pending = async (): Promise<Pending & { readonly replicas: number }> => {
    const within = { timeoutMs: options.timeout }
    const placement = await client.admin.placement(within)
    const [shards, map] = [shardsLeft(placement, host), holdsMap(placement, host)]
    const replicas = shards.length + setReplicasLeft(placement, host)
    const hasServices = placement.kinds?.some(({ isService }) => isService) === true
    const services = hasServices ? serviceDataLeft(await client.status(within), host) : []
    const left = [
      `${counted(replicas, 'replica')} left`,
      ...(map ? ['the shard map'] : []),
      ...services,
    ].join(', and ')
    const sets = replicas > shards.length || services.length > 0
    return { shards, map, sets, replicas, text: `${host} is being drained, ${left}` }
  }
  if (options.wait === true) await untilMoved(client, options, pending)
  const { shards, map, sets, replicas, text } = await pending()
  const blocked = await blockedMoves(client, shards, sets)
  const state = replicas === 0 && map !== true && sets !== true ? 'drained' : 'draining'
  printResult(options, { host, state, replicas, blocked }, () => {
    if (state === 'drained')
      return `${host} has no replicas left: run "members leave ${host}" before you stop it`
    return blocked === undefined ? `${text}: "members" shows the progress` : `${text}; ${blocked}`
  })
}

async function knownHost(
  client: OperatorClient,
  host: string,
  options: ClientOptions,
): Promise<void> {
  const { hosts } = await client.admin.placement({ timeoutMs: options.timeout })
  if (!Object.hasOwn(hosts, host)) throw unknownHost(host, Object.keys(hosts))
}

/** An unknown name would get replicas that no host has. */
async function checkRuns(host: string, options: ClientOptions, hasKeys: boolean): Promise<void> {
  if (!hasKeys) {
    const message = `host ${host} is not a member: start it, and run "quorate members add ${host} --address URL" with its peer address`
    throw new CommandEnd('usage', message)
  }
  const addresses = await clientAddresses(options.connect, options.data)
  if (await answers(addresses, host, await credentialsOf(options))) return
  throw new CommandEnd(
    'usage',
    `host ${host} does not run: start it with "quorate node --id ${host} --join"`,
  )
}

function unknownHost(host: string, there: readonly string[]): CommandEnd {
  return new CommandEnd(
    'usage',
    `the cluster has no host ${JSON.stringify(host)}; its hosts are ${there.join(', ')}`,
  )
}
