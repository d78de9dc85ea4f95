// Starts the hosts that the data directory records, or a new cluster, and keeps that record current.
import { promises as fs } from 'node:fs'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { add, count, list } from './client.ts'
import { partitioner, storages } from './compose.ts'
import { readEarlierRelease } from './stored-formats/earlier-releases.ts'
import { samples, type Link } from './links.ts'
import { data, wanted } from './options.ts'
import { addresses, call, callAny, kill, refusal, start } from './processes.ts'
import { readRecord, writeRecord, type ClusterRecord } from './record.ts'

const secret = crypto.randomUUID()
const ranges = 'ranges' in partitioner ? partitioner.fingerprint : undefined

export const record: ClusterRecord = {
  choice: { consensus: 'raft', storage: 'fs' },
  members: ['a', 'b', 'c', 'd'],
  hosts: { a: 'fs', b: 'fs', c: 'fs', d: 'fs' },
  hostsNamed: 4,
}

export const hostIds = (): string[] => Object.keys(record.hosts)
export const pathOf = (id: string): string => `${data}/hosts/${id}`
const usesMemory = (): boolean => Object.values(record.hosts).includes('memory')
/** Also true from the beginning of a swap to memory. */
export const mayUseMemory = (): boolean => usesMemory() || record.choice.storage === 'memory'

/** Records a host with a name that has not been used, and returns that name. */
export function nameHost(): string {
  const id = 'abcdefghijklmnopqrstuvwxyz'[record.hostsNamed] ?? `h${record.hostsNamed + 1}`
  record.hostsNamed++
  record.hosts[id] = record.choice.storage
  return id
}

export function startHost(id: string): Promise<void> {
  return start({
    id,
    members: record.members,
    storage: record.hosts[id]!,
    path: pathOf(id),
    secret,
  })
}

/** Adds a running host to the cluster. For a member, this stores its address and cancels a drain. */
export function joinHost(id: string, timeoutMs = 60_000): Promise<void> {
  return callAny('join', id, { address: addresses.get(id), timeoutMs })
}

export async function untilAllCaughtUp(): Promise<void> {
  await Promise.all(hostIds().map((id) => call(id, 'untilCaughtUp')))
}

/** Writes the record, with all links if a host would lose them at a stop. */
export async function save(): Promise<void> {
  await writeRecord({ ...record, links: usesMemory() ? await list() : undefined })
}

export async function open(): Promise<void> {
  // An open storage locks its directory, which keeps a second copy of the app out.
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await storages.fs(`${data}/lock`).open({ cluster: 'example', host: 'web', ...context })

  const stored = (await readRecord()) ?? (await readEarlierRelease(data)) ?? { links: samples }
  const { links, ...rest } = stored
  Object.assign(record, rest)
  const storedStorage = record.choice.storage
  Object.assign(record.choice, wanted)
  if (links) return createFrom(links)
  await resume()
  // Unlike a live swap, a copy also works with fewer than three replicas.
  if (record.choice.storage !== storedStorage) await createFrom(await list())
}

async function resume(): Promise<void> {
  if (record.ranges !== ranges) throw changedPartitioner('their key ranges differ')
  await Promise.all(hostIds().map(startHost))
  const reason = await Promise.race([rejoin(), refusal]).catch((error) => {
    if (error.code !== 'INVALID_OPTIONS') throw error
    return error.message
  })
  if (reason) throw changedPartitioner(reason)
}

/** The hosts have new ports, and the app may have stopped while it added or removed a host. */
async function rejoin(): Promise<void> {
  const { hosts } = await callAny('placement', { timeoutMs: 90_000 })
  for (const id of hostIds())
    if (hosts[id] !== 'active' || !record.members.includes(id)) await joinHost(id)
  await untilAllCaughtUp()
}

/** Replaces the cluster. The links stay in the record until the new hosts have all of them. */
async function createFrom(links: Link[]): Promise<void> {
  // A cluster of fewer initial members would need a restart before it grows.
  while (hostIds().length < 3) nameHost()
  record.members = hostIds()
  record.ranges = ranges
  for (const id of hostIds()) record.hosts[id] = record.choice.storage
  if (ranges || record.resharded?.from !== partitioner.shards) record.resharded = undefined
  await writeRecord({ ...record, links })
  await Promise.all(hostIds().map(kill))
  await fs.rm(`${data}/hosts`, { recursive: true, force: true })
  await Promise.all(hostIds().map(startHost))
  await untilAllCaughtUp()
  await count('!') // the first command creates the shards
  if (record.resharded) await callAny('reshard', record.resharded.to)
  for (let at = 0; at < links.length; at += 100)
    await Promise.all(links.slice(at, at + 100).map(add))
  await untilAllCaughtUp()
  await save()
}

function changedPartitioner(detail: string): Error {
  return new Error(`The partitioner in compose.ts is not the one that stored the links in ${data}:
  ${detail}
To start without the links, delete that directory or pass another one with --data.
To keep the links, undo the edit, start with --storage memory, stop the app, and edit again.
Then start with --storage fs or --storage sqlite.`)
}
