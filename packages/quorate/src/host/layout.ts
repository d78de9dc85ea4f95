// What a store was founded with, and its hosts. Keys are on other shards with another number of them, and new
// hosts with other members found a second store, so a later start has to use the same values. They are kept
// in the file that `quorate node` has too; a host that joins gets them from the others.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { compareIds, QuorateError } from '@quorate/core'
import { raft } from '@quorate/raft'
import type { Host } from '@quorate/runtime'
import type { ClusterPlan, ExpectedPlan, HostEntry, HostFile } from '../membership/host-table.ts'
import {
  differing,
  hostFilePath,
  presentHosts,
  readHostFile,
  withAddresses,
} from '../membership/host-table.ts'
import { askToJoin } from '../membership/join.ts'
import { checkPort } from '../net/ports.ts'
import { CommandEnd } from '../process/exit-codes.ts'
import { boundTo } from '../net/address.ts'
import { idOf, invalid } from './checks.ts'
import type { StoreOptions } from './options.ts'

/** A store's fixed values, and its hosts. */
export interface Layout {
  /** What it was founded with. */
  readonly plan: ClusterPlan
  /** Where each host is reached; those that have left are there too. */
  readonly hosts: readonly HostEntry[]
  /** Whether this host was part of it before, by its record. */
  readonly isKnown: boolean
}

/** Where a host's record is kept; nowhere without `data`. */
export function recordPath(options: StoreOptions): string | undefined {
  return options.data === undefined ? undefined : hostFilePath(options.data, idOf(options))
}

/**
 * The layout of the store to open: of this host's record, of the cluster that it joins, or a new one.
 *
 * @throws QuorateError `INVALID_OPTIONS` where options contradict it, `UNAVAILABLE` where no host of the store
 * answers a new one, `STORAGE_CORRUPT` for a damaged record
 */
export async function layoutOf(options: StoreOptions): Promise<Layout> {
  const id = idOf(options)
  const path = recordPath(options)
  const before = path === undefined ? undefined : await readRecord(path)
  const isFresh = options.data === undefined || !existsSync(join(options.data, id))
  if (before !== undefined) checkPresent(id, before, isFresh, options)
  const layout =
    options.join === undefined
      ? before && continued(options, before)
      : await joined(options, before, isFresh)
  const found = layout ?? founded(options)
  checkRejoin(options, found)
  return { ...found, isKnown: before !== undefined }
}

type Found = Omit<Layout, 'isKnown'>

function founded(options: StoreOptions): Found {
  const { peers = { [idOf(options)]: '' }, shards = 16, consensus = raft() } = options
  return {
    plan: {
      cluster: options.host?.cluster ?? 'quorate',
      consensus: consensus.name,
      shards,
      replicas: options.replicas ?? (options.peers === undefined ? 1 : 3),
      members: Object.keys(peers).toSorted(compareIds),
    },
    hosts: withAddresses([], peers),
  }
}

function continued(options: StoreOptions, { plan, hosts }: HostFile): Found {
  const id = idOf(options)
  const { peers = { [id]: '' } } = options
  if (
    options.peers === undefined &&
    options.transport === undefined &&
    presentHosts(hosts).length > 1
  )
    throw refusal(
      `its hosts are ${names(hosts)}: pass id and peers, where they reach each other; a new store needs another directory`,
    )
  const stranger = Object.keys(peers).find((name) => !hosts.some((entry) => entry.id === name))
  if (stranger !== undefined)
    throw refusal(
      `its hosts are ${names(hosts)}, and peers names ${stranger}: start ${stranger} with join: 'ws://…', the address where one of them has its clients, and it becomes one of them`,
    )
  // A host that has joined needs to name no other, and one that was there before need not name it.
  const missing = presentHosts(hosts).find(
    (entry) =>
      plan.members.includes(id) &&
      plan.members.includes(entry.id) &&
      !Object.hasOwn(peers, entry.id),
  )
  if (missing !== undefined)
    throw refusal(
      `its hosts are ${names(hosts)}: name ${missing.id} by peers too, or remove it first with quorate drain and quorate members leave`,
    )
  return {
    plan: checked(options, grown(options, plan, hosts)),
    hosts: withAddresses(hosts, peers),
  }
}

async function joined(
  options: StoreOptions,
  before: HostFile | undefined,
  isFresh: boolean,
): Promise<Found> {
  const id = idOf(options)
  const { join: places = [], joinToken, peers = {}, rejoin = false } = options
  const addresses = typeof places === 'string' ? [places] : places
  const peer = peers[id] ?? ''
  if (before === undefined) await checkPortsFree(options, peer)
  const request = { id, peer, fresh: isFresh, rejoin, expected: expectedOf(options) }
  const authorization = joinToken === undefined ? undefined : `Bearer ${joinToken.trim()}`
  try {
    return await askToJoin(addresses, request, { authorization })
  } catch (error) {
    if (!(error instanceof CommandEnd)) throw refusal(inProgram((error as Error).message))
    const isAway = error.exit === 'unavailable'
    // The other hosts may be starting too: the record of a known host suffices.
    if (isAway && before !== undefined && !rejoin) return continued(options, before)
    throw new QuorateError(isAway ? 'UNAVAILABLE' : 'INVALID_OPTIONS', inProgram(error.message), {
      cause: error,
    })
  }
}

/** Hosts answer with options as the command has them. */
function inProgram(message: string): string {
  return message
    .replace('--rejoin', 'rejoin: true')
    .replace('--token-file', 'joinToken')
    .replaceAll('--', '')
}

/** The store reserves the name at the first request: a port that is in use is reported before. */
async function checkPortsFree({ clients, transport }: StoreOptions, own: string): Promise<void> {
  const { host: bind, port } = boundTo(own)
  if (transport === undefined)
    await checkPort(port, bind, 'stop the program that uses it, or choose another one in peers')
  if (typeof clients === 'number' && clients > 0)
    await checkPort(clients, bind, 'stop the program that uses it, or choose another for clients')
}

/** A host alone has one replica of each shard, whatever it is to be later: it can still be changed. */
function grown(
  { peers, replicas }: StoreOptions,
  plan: ClusterPlan,
  hosts: readonly HostEntry[],
): ClusterPlan {
  if (hosts.length > 1) return plan
  const usual = peers === undefined ? plan.replicas : Math.max(3, plan.replicas)
  return { ...plan, replicas: replicas ?? usual }
}

/** The fixed values that options name. */
function expectedOf({ shards, replicas, host, consensus = raft() }: StoreOptions): ExpectedPlan {
  return { shards, replicas, cluster: host?.cluster, consensus: consensus.name }
}

function checked(options: StoreOptions, plan: ClusterPlan): ClusterPlan {
  const given = expectedOf(options)
  const name = differing(given, plan)
  if (name === undefined) return plan
  throw refusal(
    `it was founded with ${name}: ${plan[name]}, which cannot change; got ${given[name]}`,
  )
}

function checkPresent(
  id: string,
  { hosts }: HostFile,
  isFresh: boolean,
  options: StoreOptions,
): void {
  if (hosts.some((entry) => entry.id === id && entry.gone === true))
    throw refusal(`host ${id} has left it, and its name cannot be used again`)
  if (!isFresh || options.rejoin === true) return
  const remedy =
    hosts.length > 1
      ? 'if it is lost for good, open the store once with rejoin: true'
      : `to begin with an empty store, remove ${recordPath(options)}`
  throw refusal(`the data of host ${id} is missing: ${remedy}`)
}

/** Only others can bring back what a host has lost. */
function checkRejoin({ rejoin }: StoreOptions, { hosts }: Found): void {
  if (rejoin !== true || presentHosts(hosts).length > 1) return
  throw invalid(
    'rejoin needs other hosts to recover from: start a single host without it, or from a backup with quorate restore',
  )
}

async function readRecord(path: string): Promise<HostFile | undefined> {
  try {
    return await readHostFile(path)
  } catch (error) {
    const [code, why] =
      error instanceof CommandEnd
        ? ([
            'STORAGE_CORRUPT',
            'is damaged: remove it, and open the store with the peers, shards and replicas that it was founded with',
          ] as const)
        : (['STORAGE_FAILED', `cannot be read: ${(error as Error).message}`] as const)
    throw new QuorateError(code, `${path} ${why}`, { cause: error })
  }
}

function names(hosts: readonly HostEntry[]): string {
  return presentHosts(hosts)
    .map((entry) => entry.id)
    .join(', ')
}

function refusal(why: string): QuorateError {
  return invalid(`the store cannot be opened like this: ${why}`)
}

/**
 * Refuses another number of shards than a directory without a record has, such as one that a program has made
 * from the parts: their keys would not be found.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkStored(
  host: Pick<Host, 'stores'>,
  name = 'kv',
  { plan: { shards }, hosts }: Layout,
): void {
  // Of several hosts, each has some of the shards only.
  if (hosts.length > 1 || !host.stores(`${name}-0`)) return
  let stored = 1
  while (host.stores(`${name}-${stored}`)) stored++
  if (stored === shards) return
  throw refusal(`it has ${stored} shards, not ${shards}: set shards: ${stored}`)
}
