// Starts a log on a host: checks the options and the directory, and opens the catalog.
import { randomUUID } from 'node:crypto'
import { resolve } from 'node:path'
import type { ConsensusFactory, NodeId } from '@quorate/core'
import {
  defaultLimits,
  membershipOf,
  QuorateError,
  rejectUnknownOptions,
  requirePart,
} from '@quorate/core'
import type { Host, SnapshotPolicy } from '@quorate/runtime'
import { checkInteger } from '../checks.ts'
import { bufferBytesOf, LogClient } from '../client/log-client.ts'
import type { Files } from '../disk/files.ts'
import { loadDocument, saveDocument } from '../disk/files.ts'
import { nodeFiles } from '../disk/node-files.ts'
import type { Log } from '../log.ts'
import { Broker } from './broker.ts'
import { unpack } from '../wire/message.ts'
import type { CatalogCommand } from './catalog.ts'
import { Catalog } from './catalog.ts'

/** What a log is made of on one host. */
export interface LogOptions {
  /** The host. Close it after the log. */
  readonly host: Host
  /** The algorithm, the same on all hosts. */
  readonly consensus: ConsensusFactory
  /** All hosts of the log, the same on each of them, and fixed for its life. */
  readonly members: readonly NodeId[]
  /** Where records are kept, under `<host>/<name>`. Not inside the directory of the host's storage. */
  readonly directory: string
  /** Distinguishes logs on the same hosts: 1 to 32 letters, digits and `_`. Default `'log'`. */
  readonly name?: string | undefined
  /** Declares that this host has lost its data, together with `rejoin` of `createHost`. Default `false`. */
  readonly rejoin?: boolean | undefined
  /** The pause between rounds of retention and compaction, in milliseconds. Default 10,000. */
  readonly maintenanceMs?: number | undefined
  /** When a partition is flushed and its consensus log truncated. Default: every 8 MiB or 10,000 entries. */
  readonly snapshots?: Omit<SnapshotPolicy, 'initial'> | undefined
  /** Most bytes of unacknowledged appends of this object; at least 2,097,152. Default 33,554,432 (32 MiB). */
  readonly bufferBytes?: number | undefined
}

interface Identity {
  readonly cluster: string
  readonly disk: string
  /** Whether it replaces a lost disk. Later starts need to know this without the option. */
  readonly rejoined: boolean
}

const OPTIONS: readonly (keyof LogOptions)[] = [
  'host',
  'consensus',
  'members',
  'directory',
  'name',
  'rejoin',
  'maintenanceMs',
  'snapshots',
  'bufferBytes',
]

/** The brokers of logs, for `serveLog`. */
export const brokers: WeakMap<Log, Broker> = new WeakMap()

/**
 * Starts this host's part of a log. It resolves without the other hosts; partitions start once a majority is up.
 *
 * @throws QuorateError `INVALID_OPTIONS`, `CLUSTER_MISMATCH`, `CONFLICT` if the host runs a log of this name,
 * `STORAGE_CORRUPT` if only one of the directory and the host's storage has the log's data, `STORAGE_FAILED`
 */
export function createLog(options: LogOptions): Promise<Log> {
  return createLogOn(nodeFiles, randomUUID, options)
}

/** {@link createLog} with any file system and source of ids. */
export async function createLogOn(
  files: Files,
  newId: () => string,
  options: LogOptions,
): Promise<Log> {
  checkOptions(options)
  const { host, consensus, name = 'log', rejoin = false } = options
  const maintenanceMs = checkInteger('maintenanceMs', options.maintenanceMs ?? 10_000, 10)
  const bufferBytes = bufferBytesOf(options.bufferBytes)
  const snapshots = snapshotPolicy(options.snapshots ?? {})
  const directory = resolve(options.directory, host.id, name)
  const group = `${name}-topics`
  const { clock, logger } = host
  const random = host.random.fork(`log/${host.id}/${name}`)
  const fresh = { cluster: host.cluster, disk: newId(), rejoined: rejoin }
  const { disk, rejoined } = await identify(files, directory, host.stores(group), fresh)
  const catalog = new Catalog()
  const catalogReplica = await host.createReplica({
    group,
    consensus,
    stateMachine: catalog,
    members: rejoin || rejoined ? undefined : { voters: options.members },
    snapshots,
    mayGrow: (command) => unpack<CatalogCommand>(command).head.op === 'createTopic',
  })
  const broker = new Broker({
    host,
    consensus,
    name,
    files,
    directory,
    disk,
    catalog,
    catalogReplica,
    snapshots,
    maintenanceMs,
  })
  const log = new LogClient({ channel: broker, clock, random, logger, newId }, bufferBytes)
  brokers.set(log, broker)
  return log
}

function checkOptions(options: LogOptions): void {
  rejectUnknownOptions(options, OPTIONS, 'createLog')
  const { host, members, directory, name = 'log' } = options
  requirePart('the host of createLog', host, ['createReplica'], 'await createHost({ … })')
  requirePart('the consensus of createLog', options.consensus, ['create'], 'raft()')
  const { commandBytesMax } = defaultLimits
  const rules: readonly (readonly [boolean, string])[] = [
    [
      Array.isArray(members) && members.includes(host.id),
      `members must be a list that includes this host, ${host.id}`,
    ],
    [typeof directory === 'string' && directory !== '', 'directory must be a path'],
    [/^\w{1,32}$/.test(name), 'name must be 1 to 32 letters, digits and "_"'],
    [
      host.limits.commandBytesMax >= commandBytesMax,
      `a log needs a host with a commandBytesMax of at least ${commandBytesMax}`,
    ],
  ]
  for (const [holds, message] of rules)
    if (!holds) throw new QuorateError('INVALID_OPTIONS', message)
  membershipOf({ voters: members })
}

function snapshotPolicy(given: SnapshotPolicy): SnapshotPolicy {
  rejectUnknownOptions(given, ['everyBytes', 'everyEntries', 'keepEntries'], 'snapshots')
  return {
    everyBytes: checkInteger('everyBytes', given.everyBytes ?? 8_388_608, 1),
    everyEntries: checkInteger('everyEntries', given.everyEntries ?? 10_000, 1),
    keepEntries:
      given.keepEntries === undefined
        ? undefined
        : checkInteger('keepEntries', given.keepEntries, 0),
  }
}

/** The identity of the directory. Records and consensus logs are only valid together. */
async function identify(
  files: Files,
  directory: string,
  isStored: boolean,
  fresh: Identity,
): Promise<Identity> {
  const known = await loadDocument<Identity>(files, directory, 'identity')
  if (known !== undefined && known.cluster !== fresh.cluster) {
    throw new QuorateError(
      'CLUSTER_MISMATCH',
      `${directory} belongs to cluster "${known.cluster}"; use another directory`,
    )
  }
  const hasPartitions = (await files.list(directory)).some((name) => /^\d/.test(name))
  if (isStored ? known === undefined : hasPartitions) {
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `only one of ${directory} and the host's storage has data of this log; correct the paths, or delete both and start with rejoin`,
    )
  }
  if (known !== undefined && (isStored || !fresh.rejoined)) return known
  await saveDocument(files, directory, 'identity', fresh)
  return fresh
}
