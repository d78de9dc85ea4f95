// A start that is refused for another storage or partitioner gets the steps of that change in its error: as
// code from here, or as shell commands from the CLI. A replicated store swaps its storage host by host; all other
// changes take a backup and a restore. An algorithm needs that only if other parts change too, or it cannot change live.
import { existsSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { isQuorateError, QuorateError } from '@quorate/core'
import type { ClusterPlan, ExpectedPlan } from '../membership/host-table.ts'
import {
  currentShards,
  differing,
  hostFilePath,
  presentHosts,
  readHostFile,
} from '../membership/host-table.ts'
import { hasLevelDatabase } from '../state/level-database.ts'
import { idOf } from './checks.ts'
import { expectedOf } from './layout.ts'
import type { StartOptions } from './start-options.ts'
import { chosenStorage, storedStorage } from './storage-pairing.ts'
import {
  namesToSetAside,
  replicaCount,
  ROLLING_REPLICAS_MIN,
  setAsidePath,
} from './storage-swap.ts'
import { unreplicatedIn } from './unreplicated.ts'

const CONVERTIBLE: readonly unknown[] = ['consensus', 'storage', 'files', 'shards', 'redisSlots']

const NOT_CONVERTED = 'Groups of replicate and createReplica are not converted.'

/** What a host directory was created with, as far as it is recorded there. */
export interface StoredParts {
  readonly plan?: ClusterPlan | undefined
  readonly hasPeers?: boolean
  /** Whether every shard keeps its quorum without this host. */
  readonly isReplicated?: boolean
  /** The options that have put data on disk. A new directory needs them again, although the old one remembers them. */
  readonly onDisk?: readonly ('state' | 'records')[]
  readonly storage?: string | undefined
}

/** Whether a start was refused for a change that a conversion can make. */
export function needsConversion(error: unknown): error is QuorateError {
  if (!isQuorateError(error)) return false
  // The host record is the only witness of the stored options if there is no address table.
  return CONVERTIBLE.includes(error.details['mismatch']) || 'storedOption' in error.details
}

/** Reads the parts of a host without opening its storage. */
export async function storedParts(data: string, id: string): Promise<StoredParts> {
  const table = await readHostFile(hostFilePath(data, id)).catch(() => undefined)
  const plan = table && {
    ...table.plan,
    replicas: table.plan.replicasOverride ?? table.plan.replicas,
  }
  const hasPeers = presentHosts(table?.hosts ?? []).length > 1
  return {
    plan,
    hasPeers,
    isReplicated:
      table !== undefined &&
      replicaCount(table) >= ROLLING_REPLICAS_MIN &&
      unreplicatedIn(join(data, id)) === undefined,
    onDisk: (['state', 'records'] as const).filter((name) =>
      hasLevelDatabase(join(data, id, name)),
    ),
    storage: await storedStorage(join(data, id)),
  }
}

/** Whether only the storage is to change, and the other hosts can serve meanwhile. */
export function canSwapByHost(
  error: QuorateError,
  { plan, isReplicated }: StoredParts,
  expected: ExpectedPlan,
): boolean {
  if (!isStorageRefusal(error) || isReplicated !== true || plan === undefined) return false
  // The option may still have the initial replication factor, which is no change.
  return differing({ ...expected, replicas: undefined }, plan) === undefined
}

/** Whether only the algorithm is to change. The refusal then names the command that does so in the running store. */
export function isAlgorithmOnly(
  { plan, storage }: StoredParts,
  expected: ExpectedPlan,
  chosen: string | undefined,
): boolean {
  if (plan === undefined || storage !== chosen || differing(expected, plan) !== 'consensus')
    return false
  const areBuiltIn = [plan, expected].every(
    ({ consensus }) => consensus === 'raft' || consensus === 'paxos',
  )
  return (
    areBuiltIn &&
    differing({ ...expected, consensus: undefined, replicas: undefined }, plan) === undefined
  )
}

function isStorageRefusal({ details }: QuorateError): boolean {
  return details['mismatch'] === 'storage' || details['mismatch'] === 'files'
}

/** Unused paths beside `data`, so that a repeated conversion cannot restore the backup of an earlier attempt. */
export function conversionPaths(data: string): { directory: string; backup: string } {
  for (let count = 2; ; count++) {
    const directory = `${resolve(data)}-${count}`
    const backup = `${directory}.qbk`
    if (!existsSync(directory) && !existsSync(backup)) return { directory, backup }
  }
}

/** Adds the program that converts the store to a refusal of `openStore`. */
export async function withConversionCode(
  error: QuorateError,
  options: StartOptions,
): Promise<QuorateError> {
  const { data, storage, partitioner, shards, replicas, host } = options
  const stored = data === undefined ? {} : await storedParts(data, idOf(options))
  if (data !== undefined && canSwapByHost(error, stored, expectedOf(options)))
    return withSwapCode(error, { ...options, data }, stored)
  const canChangeLive = options.consensus === undefined || options.consensus.recovery?.takeOver
  if (
    canChangeLive &&
    !isStorageRefusal(error) &&
    !partitioner &&
    isAlgorithmOnly(stored, expectedOf(options), chosenStorage(options))
  )
    return error
  const { plan } = stored
  const { directory, backup } = conversionPaths(data ?? 'store')
  const isStorageNew =
    error.details['mismatch'] === 'storage' &&
    chosenStorage(options) !== 'fs' &&
    !isInside(data, storage)
  const target = [
    data !== undefined && `data: ${JSON.stringify(directory)}`,
    storage && !isStorageNew && 'storage: emptyStorage',
    ...(['blobs', 'topics'] as const).map(
      (name) =>
        directoryOf(options[name]) !== undefined &&
        `${name}: { ...options().${name}, directory: ${JSON.stringify(`${directory}-${name}`)} }`,
    ),
    // Omitted options stood for the stored values.
    ...diskOptions(stored, options),
    plan &&
      !partitioner &&
      shards === undefined &&
      `shards: ${JSON.stringify(currentShards(plan))}`,
    plan && !partitioner && replicas === undefined && `replicas: ${plan.replicas}`,
    plan &&
      plan.cluster !== (host?.cluster ?? 'quorate') &&
      `host: { ...options().host, cluster: '${plan.cluster}' }`,
    kvOverrides(options),
  ]
  const file = JSON.stringify(backup)
  // Once the new store has created its first administrator, it gets only the users that a restore names.
  const users = options.adminPassword === undefined ? '' : ", { users: ['*'] }"
  const cluster =
    options.peers === undefined
      ? ''
      : '; open and close each store on all hosts, and back up and restore on one'
  const lines = [
    `${error.message}. To convert the store, run this, where options() returns your new options${cluster}. ${NOT_CONVERTED} Then keep the options of target:`,
    "const fs = await import('node:fs')",
    `const source = ${openCall(originalOptions(error, options, stored))}`,
    `await fs.promises.writeFile(${file}, source.kv.backup(), { mode: 0o600 })`,
    'await source.close()',
    `const target = ${openCall(target)}`,
    `await target.kv.restore(() => fs.createReadStream(${file})${users})`,
    'await target.close()',
  ]
  return new QuorateError(error.code, lines.join('\n  '), { details: error.details })
}

function withSwapCode(
  error: QuorateError,
  options: StartOptions & { readonly data: string },
  stored: StoredParts,
): QuorateError {
  const { data, kv } = options
  const id = idOf(options)
  const old = setAsidePath(data, id)
  const topics = directoryOf(options.topics)
  const target = [
    ...diskOptions(stored, options),
    topics !== undefined &&
      `topics: { ...options().topics, directory: ${JSON.stringify(conversionPaths(topics).directory)} }`,
    kv?.database && 'kv: { ...options().kv, database: emptyDatabase }',
  ]
  const lines = [
    `${error.message}. To swap the storage without an outage, run this on one host at a time, where options() returns your new options with an empty storage. Only then delete ${old} and continue with the next host:`,
    "const fs = await import('node:fs')",
    `fs.mkdirSync(${JSON.stringify(old)})`,
    ...namesToSetAside(data, id).map(
      (name) =>
        `fs.renameSync(${JSON.stringify(join(data, name))}, ${JSON.stringify(join(old, name))})`,
    ),
    `const store = ${openCall(target)}`,
    'await store.ready()',
  ]
  return new QuorateError(error.code, lines.join('\n  '), { details: error.details })
}

type Overrides = readonly (string | false | undefined)[]

function diskOptions({ onDisk = [] }: StoredParts, options: StartOptions): Overrides {
  return onDisk.map((name) => options[name] === undefined && `${name}: 'disk'`)
}

function directoryOf(part: unknown): string | undefined {
  const directory: unknown = Reflect.get(Object(part), 'directory')
  return typeof directory === 'string' ? directory : undefined
}

/** The old directory will be deleted, so the new storage must not be in it. */
function isInside(data: string | undefined, storage: unknown): boolean {
  const directory = directoryOf(storage)
  return (
    data !== undefined &&
    directory !== undefined &&
    (resolve(directory) + sep).startsWith(resolve(data) + sep)
  )
}

function kvOverrides({ kv }: StartOptions): string | false {
  const changes = [
    kv?.bootstrap === false && 'bootstrap: true',
    kv?.database && 'database: emptyDatabase',
  ].filter(Boolean)
  return changes.length > 0 && `kv: { ...options().kv, ${changes.join(', ')} }`
}

function openCall(overrides: Overrides): string {
  return `await openStore({ ${['...options()', ...overrides].filter(Boolean).join(', ')} })`
}

/** Parts that only the program can make appear as variables, such as `originalStorage`. */
function originalOptions(
  error: QuorateError,
  options: StartOptions,
  { plan, storage }: StoredParts,
): Overrides {
  const { details } = error
  const { storedOption: field, storedValue: value } = details
  const given = options.consensus?.name ?? 'raft'
  const name = plan?.consensus ?? (field === 'consensus' ? value : given)
  const isBuiltIn = name === 'raft' || name === 'paxos'
  const consensus = isBuiltIn ? `(await import('quorate/${name}')).${name}()` : 'originalConsensus'
  const isOtherPartitioner = !plan && field !== undefined && field !== 'consensus'
  const layout = (['shards', 'replicas'] as const)
    .filter((option) => options[option] !== undefined)
    .map((option) => `${option}: undefined`)
  return [
    name !== given && `consensus: ${consensus}`,
    isStorageRefusal(error) && `storage: ${storage === 'fs' ? 'undefined' : 'originalStorage'}`,
    ...(plan || isOtherPartitioner ? layout : []),
    typeof details['shards'] === 'number' && `shards: ${details['shards']}`,
    plan && options.partitioner && 'partitioner: undefined',
    isOtherPartitioner && 'partitioner: originalPartitioner',
  ]
}
