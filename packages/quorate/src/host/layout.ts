// The layout of the store and the addresses of its hosts: from the options, from the address table (ID.hosts.json), or
// from the cluster that the host joins. Whether the host is new, returning or wiped is decided later, by `createKv`.
import { join } from 'node:path'
import { recordedAlgorithms, storedLayouts } from '@quorate/cluster/internal'
import { compareIds, isQuorateError, QuorateError } from '@quorate/core'
import { isOneOfFew, readHostRecord, startRefusal } from '@quorate/runtime/internal'
import type { HostStorage } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { JoinAnswer, JoinRequest } from '../membership/host-directory.ts'
import type { ClusterPlan, ExpectedPlan, HostEntry, HostFile } from '../membership/host-table.ts'
import {
  currentShards,
  differing,
  hostFilePath,
  presentHosts,
  readHostFile,
  withAddresses,
  withMissingHosts,
} from '../membership/host-table.ts'
import { askToJoin, JoinUnauthorized } from '../membership/join.ts'
import { endpointOf } from '../net/address.ts'
import { checkPort } from '../net/ports.ts'
import { CommandEnd, exitOf } from '../process/exit-codes.ts'
import type { Certificates } from '../tls/credentials.ts'
import { idOf, invalid } from './checks.ts'
import { clientEndpoint } from './endpoint.ts'
import { adminAuthorization } from './admin-sign-in.ts'
import type { StartOptions } from './start-options.ts'
import { isUsed, needsPairing } from './storage-pairing.ts'
import { checkSwap, isSwapping } from './storage-swap.ts'
import { PROGRAM_WORDING } from './wording.ts'

/** A store's fixed values, and its hosts. */
export interface Layout {
  /** What the store was created with. */
  readonly plan: ClusterPlan
  /** Where each host is reached; those that have left are there too. */
  readonly hosts: readonly HostEntry[]
  /** Whether the cluster is known to exist, so that an empty disk must not create it again. */
  readonly exists: boolean
  /** Whether the host adds itself to the shard map, and whether its start waits for that. */
  readonly placing: 'wait' | 'background' | 'if-lost' | 'no'
  /** As recorded in the address table. */
  readonly topicHosts?: HostFile['topicHosts']
  /** Set if the address table lacks the algorithm of the options; see {@link checkAlgorithm}. */
  readonly algorithmRefusal?: QuorateError
  /** The option `shards`, if the address table lacks it. The host may have missed a reshard, so the store asks its peers. */
  readonly otherShards?: number | undefined
}

type Found = Omit<Layout, 'placing'>

/** The path of a host's address table; `undefined` without `data`. */
export function tablePath(options: StartOptions): string | undefined {
  return options.data === undefined ? undefined : hostFilePath(options.data, idOf(options))
}

/**
 * The layout of the store to open.
 *
 * @throws QuorateError `INVALID_OPTIONS` if options contradict it, `UNAVAILABLE` if no host of the store
 * responds to a new one, `STORAGE_CORRUPT` for a damaged address table
 */
export async function layoutOf(options: StartOptions, tls?: Certificates): Promise<Layout> {
  const id = idOf(options)
  const { data, isVolatile = false, isInitialMember = false } = options
  const table = await readTable(options)
  checkSwap(options, table)
  const isEmpty = isVolatile || data === undefined || !isUsed(join(data, id))
  if (!isEmpty) checkNotRemoved(options, table)
  const canAsk = options.join !== undefined || options.askToJoin !== undefined
  const found =
    canAsk && (isEmpty || table === undefined || !isInitialMember)
      ? await fromCluster(options, table, isEmpty, tls)
      : fromThisHost(options, table)
  if (isEmpty && found.algorithmRefusal !== undefined) throw found.algorithmRefusal
  checkNotRemoved(options, found)
  checkRecoverable(options, found, isEmpty)
  const mustWait = canAsk && !isInitialMember && (isEmpty || table === undefined)
  const mayBeAbsent = (isEmpty || canAsk) && found.hosts.length > 1
  const returning = canAsk ? 'background' : 'if-lost'
  const otherwise = mayBeAbsent ? returning : 'no'
  return { ...found, placing: mustWait ? 'wait' : otherwise, topicHosts: table?.topicHosts }
}

function fromThisHost(options: StartOptions, table: HostFile | undefined): Found {
  if (table !== undefined && isDurable(options, table)) return fromTable(options, table)
  const { peers = { [idOf(options)]: '' } } = options
  const plan = { ...initialOf(options), members: Object.keys(peers).toSorted(compareIds) }
  // A cluster in memory may have ended or not. Hosts that had joined it can tell, if they still run.
  const joined = presentHosts(table?.hosts ?? []).filter(({ stamp }) => stamp > 0)
  return { plan, hosts: withAddresses(joined, peers), exists: false }
}

/** Whether the address table describes data that should still be there. */
function isDurable(options: StartOptions, table: HostFile): boolean {
  // Hosts that are all swapped to memory at once must wait, instead of creating an empty cluster.
  if (isSwapping(options)) return true
  return options.isVolatile !== true && table.isVolatile !== true
}

function fromTable(options: StartOptions, table: HostFile): Found {
  const { wording = PROGRAM_WORDING, peers = { [idOf(options)]: '' } } = options
  checkPeers(options, table)
  checkNotOutgrown(options, table)
  const plan = { ...table.plan, replicas: replicasOf(options, table) }
  const { shards, ...others } = expectedOf(options)
  const mayBeResharded = plan.shards !== 'auto' && presentHosts(table.hosts).length > 1
  const isOther = mayBeResharded && shards !== 'auto' && differing({ shards }, plan) !== undefined
  const otherShards = isOther ? shards : undefined
  const given: ExpectedPlan = isOther ? others : { ...others, shards }
  const name = differing(given, plan)
  const found = { plan, hosts: withAddresses(table.hosts, peers), exists: true, otherShards }
  if (name === undefined) return found
  const remedies: Partial<Record<typeof name, string>> = {
    consensus: `use the algorithm that made it, or another directory. To change the algorithm and keep the data, start the store with ${plan.consensus}, and run "quorate consensus ${given.consensus}" or call kv.admin.setConsensus('${given.consensus}')`,
    replicas: 'omit the option, and change the replication factor with "quorate replicas"',
    ...(plan.shards !== 'auto' &&
      given.shards !== 'auto' && { shards: reshardAdvice(plan, given) }),
  }
  const error = new QuorateError(
    wording.mismatchCodes[name] ?? 'INVALID_OPTIONS',
    `the store was created with ${wording.option(name, plan[name] ?? false)}, got ${wording.option(name, given[name])}; ${remedies[name] ?? 'omit the option, or use another directory'}`,
    { details: { mismatch: name } },
  )
  if (differing({ ...given, consensus: undefined }, plan) !== undefined) throw error
  return { ...found, algorithmRefusal: error }
}

function reshardAdvice(plan: ClusterPlan, { shards }: ExpectedPlan): string {
  const current = currentShards(plan)
  const since = current === plan.shards ? '' : `it has been resharded to ${current}: `
  return `${since}omit the option, and change the number in the running store with "quorate reshard ${shards}" or kv.admin.reshard(${shards})`
}

/**
 * Refuses an algorithm that the store has never used. The host record decides, because a crash just after a change
 * leaves an outdated address table.
 *
 * @throws QuorateError `INVALID_OPTIONS`, or `STORAGE_ALGORITHM_MISMATCH` for a command
 */
export async function checkAlgorithm(
  storage: HostStorage,
  options: StartOptions,
  { algorithmRefusal }: Layout,
): Promise<void> {
  if (algorithmRefusal === undefined) return
  const used = await recordedAlgorithms(storage, options.kv?.name ?? 'kv')
  if (!used.some((name) => name === expectedOf(options).consensus)) throw algorithmRefusal
}

/**
 * Refuses {@link Layout.otherShards} for stored shards whose host record does not have the initial number yet.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export async function checkOtherShards(
  storage: HostStorage,
  { kv: { name = 'kv' } = {}, wording = PROGRAM_WORDING }: StartOptions,
  { plan, otherShards }: Layout,
): Promise<void> {
  const hasShards = storage.groups().some(({ id }) => id.replace(/\d+$/, '') === `${name}-`)
  if (otherShards === undefined || !hasShards || (await storedLayouts(storage)).get(name)) return
  throw refusal(
    `it was created with ${wording.option('shards', plan.shards)}: ${reshardAdvice(plan, { shards: otherShards })}`,
    { mismatch: 'shards' },
  )
}

async function fromCluster(
  options: StartOptions,
  table: HostFile | undefined,
  fresh: boolean,
  tls: Certificates | undefined,
): Promise<Found> {
  const id = idOf(options)
  const { peers = {}, rejoin = false, isInitialMember = false } = options
  const request = { id, peer: peers[id] ?? '', fresh, rejoin, expected: expectedOf(options) }
  try {
    const answer = await (options.askToJoin?.(request, tls) ??
      askAsProgram(options, request, table, tls))
    const { plan } = answer
    const hosts = withMissingHosts(answer, fresh ? undefined : table)
    if (!isInitialMember) return { plan, hosts, exists: true }
    // The host that responds may be waiting for this one, to bootstrap together.
    const hasRun = table !== undefined && isDurable(options, table)
    const isReadmitted = hosts.some((entry) => entry.id === id && entry.stamp > 0)
    return { plan, hosts: withAddresses(hosts, peers), exists: hasRun || isReadmitted }
  } catch (error) {
    const mismatch = table && !fresh && differing(request.expected, table.plan)
    if (mismatch && isQuorateError(error, 'INVALID_OPTIONS'))
      throw new QuorateError(error.code, error.message, { cause: error, details: { mismatch } })
    if (exitOf(error) !== 'unavailable') throw error
    // The other hosts may be starting too.
    if (isInitialMember) {
      const found = fromThisHost(options, table)
      return { ...found, exists: found.exists || error instanceof JoinUnauthorized }
    }
    // They learn a new address only from the request.
    if (table?.hosts.some((entry) => entry.id === id && entry.peer === request.peer) !== true)
      throw error
    return fromTable(options, table)
  }
}

/** Whether the options alone keep this host from creating a cluster on an empty disk. */
export function bootstrapFlagOf(options: StartOptions): { name: string; isSet: boolean } {
  const { wording = PROGRAM_WORDING, isInitialMember = false, isOfDemo = false, kv, host } = options
  const onlyJoins = (options.join ?? options.askToJoin) !== undefined && !isInitialMember
  const isSet = kv?.bootstrap === false || host?.bootstrap === false || onlyJoins || isOfDemo
  return { name: wording.noBootstrap, isSet }
}

/**
 * Refuses options with which one or two empty disks would create a second cluster. The store checks its initial members too, but
 * only after its storage has opened and counted the start.
 */
function checkNotOutgrown(options: StartOptions, { plan, hosts }: HostFile): void {
  const { name: flag, isSet } = bootstrapFlagOf(options)
  if (isSet) return
  const id = idOf(options)
  const later = hosts.find((host) => !plan.members.includes(host.id))
  if (later !== undefined && isOneOfFew(id, plan.members))
    throw startRefusal({ name: 'the cluster', flag }, id, later.id)
  const { wording = PROGRAM_WORDING, peers = {} } = options
  const listed = Object.keys(peers)
  const unlisted = presentHosts(hosts).find((host) => !listed.includes(host.id))
  if (unlisted === undefined || !isOneOfFew(id, listed)) return
  const usual = plan.members.includes(id)
    ? `all initial members in ${wording.option('peers')}`
    : wording.option('join')
  throw invalid(
    `host ${id} shares its cluster with host ${unlisted.id}, but its options would create a second cluster on an empty disk: start it with ${usual}, or with ${flag}, and keep that setting`,
  )
}

async function askAsProgram(
  options: StartOptions,
  request: JoinRequest,
  table: HostFile | undefined,
  tls: Certificates | undefined,
): Promise<JoinAnswer> {
  const { join: addresses = [], joinToken, transport } = options
  // The cluster reserves the name at the first request: a port that is in use is reported before.
  const endpoint = endpointOf(request.peer)
  if (table === undefined && endpoint !== undefined) {
    const { bind = endpoint.host } = options
    const clients = clientEndpoint(options)
    const remedy = 'stop the program that uses it, or choose another one'
    if (transport === undefined) await checkPort(endpoint.port, bind, `${remedy} in peers`)
    if (clients.port !== undefined)
      await checkPort(clients.port, clients.bind, `${remedy} for clients`)
  }
  const authorization =
    joinToken === undefined
      ? adminAuthorization(options.adminPassword)
      : `Bearer ${joinToken.trim()}`
  try {
    return await askToJoin([addresses].flat(), request, { ...tls, authorization })
  } catch (cause) {
    // Hosts, including released ones, respond with the names of flags.
    const message = (cause as Error).message
      .replace('--rejoin', 'rejoin: true')
      .replace('--token-file', 'joinToken')
      .replaceAll(/--(?!no-bootstrap)/g, '')
    const code = exitOf(cause) === 'unavailable' ? 'UNAVAILABLE' : 'INVALID_OPTIONS'
    throw new QuorateError(code, message, { cause })
  }
}

function initialOf(options: StartOptions): Omit<ClusterPlan, 'members'> {
  const {
    initial,
    host,
    consensus,
    peers,
    shards = 16,
    replicas = peers === undefined ? 1 : 3,
  } = options
  return (
    initial ?? {
      cluster: host?.cluster ?? 'quorate',
      consensus: consensus?.name ?? 'raft',
      shards,
      replicas,
      redisSlots: options.redisSlots || undefined,
    }
  )
}

/** What the options require of an existing store. */
export function expectedOf(options: StartOptions): ExpectedPlan {
  const { expected, shards, replicas, host } = options
  const consensus = options.consensus?.name ?? 'raft'
  const redisSlots = options.redisSlots || undefined
  return expected ?? { shards, replicas, cluster: host?.cluster, consensus, redisSlots }
}

/** A single host has one replica of each shard whatever the option says, so the option can still change. */
function replicasOf(options: StartOptions, { plan, hosts }: HostFile): number {
  if (hosts.length > 1) return plan.replicas
  return expectedOf(options).replicas ?? Math.max(plan.replicas, initialOf(options).replicas)
}

/** Hosts are added by joining and removed by leaving, never by editing `peers`. */
function checkPeers(options: StartOptions, { plan, hosts }: HostFile): void {
  const id = idOf(options)
  const { wording = PROGRAM_WORDING, peers = { [id]: '' } } = options
  const present = presentHosts(hosts).map((entry) => entry.id)
  const known = `its hosts are ${present.join(', ')}`
  if (options.peers === undefined && options.transport === undefined && present.length > 1)
    throw refusal(
      `${known}: pass id and peers, where they reach each other; a new store needs another directory`,
    )
  const stranger = Object.keys(peers).find((name) => !hosts.some((entry) => entry.id === name))
  if (stranger !== undefined)
    throw refusal(
      `${known}, and ${wording.option('peers')} names ${stranger}: start ${stranger} with ${wording.option('join', "'ws://…'")}, the client address of a running host`,
    )
  // Hosts that have joined neither list the others nor are listed by them.
  if (!plan.members.includes(id) || options.isInitialMember === false) return
  const missing = present.find((name) => plan.members.includes(name) && !Object.hasOwn(peers, name))
  if (missing !== undefined)
    throw refusal(
      `${known}: add ${missing} to ${wording.option('peers')}, or remove it first with quorate drain and quorate members leave`,
    )
}

function checkNotRemoved(options: StartOptions, table: Pick<HostFile, 'hosts'> | undefined): void {
  const id = idOf(options)
  const { wording = PROGRAM_WORDING } = options
  if (table?.hosts.some((entry) => entry.id === id && entry.gone === true) !== true) return
  throw invalid(
    `host ${id} has left the cluster: to add it again, start it with an empty data directory and ${wording.option('join')}`,
  )
}

/** A host that must get its data from peers, and knows none, would wait forever. */
function checkRecoverable(options: StartOptions, { hosts, exists }: Found, isEmpty: boolean): void {
  const { wording = PROGRAM_WORDING } = options
  if (presentHosts(hosts).length > 1) return
  const ofCluster = joinAdvice(options)
  // The last host of a cluster that has shrunk may still have the option in its command.
  if (options.rejoin === true && (isEmpty || hosts.length === 1))
    throw invalid(
      `${wording.option('rejoin')} needs other hosts to recover from: ${ofCluster}; start a single host without it, or from a backup with quorate restore`,
    )
  // With a peer port, it waits until the hosts of its cluster dial it.
  if (isEmpty && options.kv?.bootstrap === false && options.peers === undefined)
    throw refusal(
      `host ${idOf(options)} has no data, knows no peer, and bootstrap is disabled: ${ofCluster}`,
    )
  if (isEmpty && exists && !needsPairing(options)) throw dataMissing(options)
}

/**
 * Refuses a single host that has lost a paired storage, which only the open storage can show.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkNotEmptied(
  storage: HostStorage,
  options: StartOptions,
  { hosts, exists }: Layout,
): void {
  if (!needsPairing(options) || storage.groups().length > 0) return
  if (exists && presentHosts(hosts).length <= 1) throw dataMissing(options)
}

function dataMissing(options: StartOptions): QuorateError {
  return refusal(
    `the data of host ${idOf(options)} is missing: to begin with an empty store, remove ${tablePath(options)}; ${joinAdvice(options)}`,
  )
}

function joinAdvice({ wording = PROGRAM_WORDING }: StartOptions): string {
  return `if this host belongs to a cluster, add ${wording.option('join')} with the client address of another host`
}

async function readTable(options: StartOptions): Promise<HostFile | undefined> {
  const path = tablePath(options)
  try {
    return path === undefined ? undefined : await readHostFile(path)
  } catch (cause) {
    if (!(cause instanceof CommandEnd))
      throw new QuorateError(
        'STORAGE_FAILED',
        `${path} cannot be read: ${(cause as Error).message}`,
        { cause },
      )
    const remedy =
      'remove it, and open the store with the peers, shards and replicas that it was created with'
    throw new QuorateError('STORAGE_CORRUPT', `${path} is damaged: ${remedy}`, { cause })
  }
}

function refusal(why: string, details: QuorateError['details'] = {}): QuorateError {
  return new QuorateError('INVALID_OPTIONS', `cannot open the store: ${why}`, { details })
}

/**
 * Refuses another number of shards than a directory without an address table has, such as one that a program has made
 * from the parts: their keys would not be found.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkStored(
  host: Pick<Host, 'stores'>,
  { data, peers, kv: { name = 'kv' } = {}, wording = PROGRAM_WORDING }: StartOptions,
  { plan: { shards }, hosts, exists }: Layout,
): void {
  // Of several hosts, each has some of the shards only. Without `data`, those that have joined are not recorded.
  const isAlone = hosts.length === 1 && (data !== undefined || peers === undefined)
  if (shards === 'auto' || exists || !isAlone || !host.stores(`${name}-0`)) return
  let stored = 1
  while (host.stores(`${name}-${stored}`)) stored++
  if (stored === shards) return
  throw refusal(`it has ${stored} shards, not ${shards}: set ${wording.option('shards', stored)}`, {
    mismatch: 'shards',
    shards: stored,
  })
}

/**
 * Refuses `auto` for data with neither an address table nor a host record: such data is older than the option.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export async function checkAutoShards(
  storage: HostStorage,
  { kv: { name = 'kv' } = {}, wording = PROGRAM_WORDING }: StartOptions,
  { plan, exists }: Layout,
): Promise<void> {
  if (plan.shards !== 'auto' || exists || storage.mayLackGroups === true) return
  const hasShards = storage.groups().some(({ id }) => id.replace(/\d+$/, '') === `${name}-`)
  if (!hasShards || (await readHostRecord(storage, name)) !== undefined) return
  throw refusal(
    `it was not created with ${wording.option('shards', 'auto')}: use its original options, and restore a backup into a new store to change them`,
  )
}
