// Refuses to create a store where the options probably miss an existing one: beside its data, or beside its hosts.
import { existsSync, readdirSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { isRanged, storedLayouts } from '@quorate/cluster/internal'
import type { HostStorage, Logger, NodeId, Partitioner } from '@quorate/core'
import { isId, QuorateError } from '@quorate/core'
import { hostFilePath, readHostFile } from '../membership/host-table.ts'
import { idOf, invalid } from './checks.ts'
import type { Layout } from './layout.ts'
import { isOpenInProcess } from './shared-stores.ts'
import type { StartOptions } from './start-options.ts'
import { isPaired } from './storage-pairing.ts'
import { PROGRAM_WORDING } from './wording.ts'

/**
 * Refuses a new store in a directory with data that another `data`, `id` or `storage` would open. Changes nothing on disk.
 *
 * @param layout - `undefined` with a partitioner of the caller
 * @throws QuorateError `INVALID_OPTIONS`
 */
export async function checkDirectory(
  options: StartOptions,
  layout: Layout | undefined,
): Promise<void> {
  const { data, storage, wording = PROGRAM_WORDING } = options
  const id = idOf(options)
  const members = initialMembersOf(options, layout)
  if (members === undefined) return
  const refusal = (found: string, remedy: string): Error =>
    invalid(`${found}: ${remedy}; a new store needs another directory`)
  const directory: unknown = storage && Reflect.get(storage, 'directory')
  if (typeof directory === 'string' && hasLog(directory)) return
  if (data === undefined) {
    if (typeof directory !== 'string') return
    const host = hostsIn(directory).find((name) => existsSync(hostFilePath(directory, name)))
    if (host === undefined) return
    throw refusal(
      `${directory} holds the data of host ${host} in a subdirectory`,
      `pass data: ${JSON.stringify(directory)} and id: "${host}" ${isPaired(join(directory, host)) ? 'beside its original' : 'instead of'} storage`,
    )
  }
  if (options.isVolatile === true) {
    if (!hasLog(join(data, id))) return
    const remedy = `omit ${wording.option('storage', 'memory')} to open it`
    const { message } = refusal(`${data} holds the data of host ${id}`, remedy)
    throw new QuorateError('INVALID_OPTIONS', message, { details: { mismatch: 'storage' } })
  }
  for (const member of hostsIn(data).filter((host) => members.includes(host))) {
    if ((await listsHost(data, member, id)) !== false) continue
    const remedy = `start ${id} with ${wording.option('join')} to add it to that store`
    throw refusal(`${data} holds the data of host ${member}, whose store has no host ${id}`, remedy)
  }
  if (hasLog(join(data, id))) return
  if (hasLog(data)) {
    const [parent, name] = [dirname(resolve(data)), basename(resolve(data))]
    throw refusal(
      `${data} is itself the directory of a host`,
      name === id || existsSync(hostFilePath(parent, name))
        ? `open it with ${wording.option('data', parent)} and ${wording.option('id', name)}`
        : `open it with storage: ${hasSqliteLog(data) ? 'sqlite' : 'fs'}Storage(${JSON.stringify(data)}), or move its files to ${join(data, id)}`,
    )
  }
  if (existsSync(join(data, id))) return
  const others = await hostsOfOtherStores(data, options, members)
  const otherwise = `to start with empty data, use another directory, or first create ${join(data, id)}`
  if (others.length > 0)
    throw invalid(
      `${data} holds the data of host ${others.join(', ')}, and none of host ${id}: open it with ${wording.option('id', others[0])} and its other options; ${otherwise}`,
    )
  // A host of a cluster may have set its damaged data aside there.
  const below = members.every((member) => member === id) ? dataBelow(data, id) : undefined
  if (below !== undefined)
    throw invalid(
      `${below} holds the data of host ${id}: open it with ${wording.option('data', below)}; ${otherwise}`,
    )
}

/** The hosts of one cluster may share `data`, and so may stores that one program has open together. */
async function hostsOfOtherStores(
  data: string,
  options: StartOptions,
  members: readonly NodeId[],
): Promise<readonly NodeId[]> {
  const id = idOf(options)
  const isReachable = options.peers !== undefined || options.transport !== undefined
  const others: NodeId[] = []
  for (const host of hostsIn(data)) {
    const isListed = await listsHost(data, host, id)
    if (isReachable && (isListed ?? members.includes(host))) return []
    // A name such as `a-old` is this host's directory, set aside.
    const isSetAside = isListed === undefined && host.startsWith(`${id}-`)
    if (!isSetAside && !isOpenInProcess(data, host)) others.push(host)
  }
  return others
}

/** Whether the address table of `host` has `id`; `undefined` for a host that is starting, or has its own partitioner. */
async function listsHost(data: string, host: NodeId, id: NodeId): Promise<boolean | undefined> {
  const table = await readHostFile(hostFilePath(data, host)).catch(() => undefined)
  return table?.hosts.some((entry) => entry.id === id)
}

/** A subdirectory that was the `data` of this host. */
function dataBelow(data: string, id: NodeId): string | undefined {
  return namesIn(data)
    .map((name) => join(data, name))
    .find(
      (below) =>
        existsSync(hostFilePath(below, id)) &&
        hasLog(join(below, id)) &&
        !isOpenInProcess(below, id),
    )
}

function hostsIn(directory: string): readonly NodeId[] {
  return namesIn(directory).filter((name) => isId(name) && hasLog(join(directory, name)))
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory)
  } catch {
    // The storage creates a missing directory, and reports one that it cannot use.
    return []
  }
}

function hasSqliteLog(directory: string): boolean {
  return existsSync(join(directory, 'log.sqlite'))
}

function hasLog(directory: string): boolean {
  if (isPaired(directory) || hasSqliteLog(directory)) return true
  return ['log', 'meta', 'snapshots'].every((name) => existsSync(join(directory, name)))
}

/** The members of the store that this host would create on an empty disk; `undefined` if it would create none. */
function initialMembersOf(
  options: StartOptions,
  layout: Layout | undefined,
): readonly NodeId[] | undefined {
  const { partitioner, rejoin, kv } = options
  if (layout?.exists === true || rejoin === true || kv?.bootstrap === false) return undefined
  const members = partitioner ? ownersOf(partitioner) : layout?.plan.members
  return members?.includes(idOf(options)) === true ? members : undefined
}

function ownersOf(partitioner: Partitioner): readonly NodeId[] {
  // For ranges, `shards` is only an upper bound.
  if (isRanged(partitioner)) return partitioner.ranges.flatMap(({ owners }) => owners)
  return Array.from({ length: partitioner.shards }, (_, shard) => partitioner.owners(shard)).flat()
}

/**
 * Refuses the storage of a `createCluster` host, unless the store of the options runs beside that cluster.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export async function checkNotComposed(storage: HostStorage, options: StartOptions): Promise<void> {
  const { kv: { name = 'kv' } = {} } = options
  const layouts = await storedLayouts(storage)
  const hasOwn = storage.groups().some(({ id }) => id === `${name}-host`)
  const candidates = hasOwn ? [name] : [...layouts.keys()]
  const composed = candidates.find((each) => layouts.get(each)?.shards === 0)
  if (composed === undefined) return
  const lines = [
    `the data of host ${idOf(options)} belongs to the cluster "${composed}" of createCluster, and cannot be converted in place. Back it up in that program, with all its stores open, and restore the backup into a new directory:`,
    "const fs = await import('node:fs')",
    "await fs.promises.writeFile('cluster.qbk', cluster.backup(), { mode: 0o600, flush: true })",
    'const target = await openStore({ data: newDirectory, stores })',
    "await target.kv.restore(() => fs.createReadStream('cluster.qbk'))",
  ]
  throw invalid(lines.join('\n  '))
}

/**
 * Refuses a new store in an open storage that has a store of another name, and a new store of one host whose
 * transport is configured for several.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkNewStore(
  storage: HostStorage,
  options: StartOptions,
  layout: Layout | undefined,
  logger: Logger,
): void {
  const { peers, partitioner, transport, kv: { name = 'kv' } = {} } = options
  const groups = storage.groups().map(({ id }) => id)
  if (groups.some((group) => group.replace(/-(\d+|map)$/, '') === name)) return
  if (groups.length === 0) checkNoLogNearby(storage, options)
  const other = groups.find((group) => group.endsWith('-map'))?.slice(0, -'-map'.length)
  const isStore = [`${other}-host`, `${other}-0`].some((group) => groups.includes(group))
  if (other !== undefined && isStore && !groups.includes(`${name}-host`))
    throw invalid(
      `the data of host ${idOf(options)} has the store "${other}", not "${name}": open it with kv: { name: '${other}' }; a new store needs another directory`,
    )
  if (!initialMembersOf(options, layout)?.every((member) => member === idOf(options))) return
  const known = transport?.configuredPeers?.().filter((peer) => peer !== idOf(options)) ?? []
  if (known.length === 0) return
  // These options name the members, and are right for a first host that the others join.
  if (peers !== undefined || partitioner !== undefined) {
    const message =
      'this host is the only initial member of its store, but its transport knows other hosts: they share its data only if they join it'
    return logger.error({ others: known }, message)
  }
  throw invalid(
    `the transport knows ${known.join(', ')}, but without peers host ${idOf(options)} would create a separate store: also pass peers to openStore, with the address of every host including this one`,
  )
}

/** A refused start leaves an empty log at the wrong path, which {@link checkDirectory} then takes for the host's. */
function checkNoLogNearby(storage: HostStorage, options: StartOptions): void {
  const given: unknown = Reflect.get(storage, 'directory')
  const own = typeof given === 'string' ? resolve(given) : undefined
  for (const parent of [options.data, own]) {
    const found = parent && resolve(parent, idOf(options))
    if (found && found !== own && hasSqliteLog(found))
      throw invalid(
        `the storage is empty, but ${found} holds the log of host ${idOf(options)}: open it with sqliteStorage(${JSON.stringify(found)}); a new store needs another directory`,
      )
  }
}
