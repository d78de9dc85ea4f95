// Collects what the page shows. A shard without a quorum delays nothing: its last known links stay.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReshardProgress, ShardMap } from '@quorate/cluster'
import { actions, type Action } from './actions.ts'
import { keys, read } from './client.ts'
import { storages } from './compose.ts'
import { record } from './deployment.ts'
import { layoutOf } from './layout.ts'
import type { Link } from './links.ts'
import { obstacleTo } from './options.ts'
import { callAny } from './processes.ts'
import { reshardObstacle } from './reshard.ts'
import type { Choice, StorageName } from './setup.ts'
import { survey, type Survey } from './survey.ts'
import { markAction, watchWriter, type WriterReport } from './writer.ts'

/** `shard` is a position in the picture's `shards`. */
export type PlacedLink = Link & { shard: number }

export interface Picture extends Survey {
  choice: Choice
  /** Each storage, with the reason if it cannot be used. */
  storages: { name: StorageName; obstacle?: string | undefined }[]
  links: PlacedLink[]
  /** The voters of each shard before the user's last action. */
  votersBefore: (readonly string[])[]
  writer: WriterReport
  /** The actions that are running or waiting. */
  actions: Action[]
  /** The label of the oldest running action. */
  action: string | undefined
  /** Present while a reshard runs. */
  reshard: ReshardProgress | undefined
  /** Why the partitioner cannot be resharded. */
  reshardObstacle: string | undefined
}

const READ_MS = 10_000
/** A read that takes longer appears in a later picture. */
const PATIENCE_MS = 200
/** The keys of all known records. No record is ever deleted. */
const names = new Set<string>()
const links = new Map<string, Link>()
const reading = new Set<string>()
let placement: ShardMap
/** By group. Empty until the first action, since a new cluster moves replicas by itself. A newer shard has no entry either. */
let votersBefore = new Map<string, readonly string[]>()

/** Reads the shard map and the links for the first picture. */
export async function openPicture(): Promise<void> {
  placement = await callAny('placement', { timeoutMs: 30_000 })
  await readNames().catch(() => {})
  await refresh()
}

/** Marks the moment in the chart, and counts moved replicas from now on. */
export function noteAction(label: string): void {
  markAction(label)
  votersBefore = new Map(layoutOf(placement).shards.map(({ group, voters }) => [group, voters]))
}

/** Shows a new link even while the keys cannot be listed, because another shard has no quorum. */
export function noteLink(link: Link): void {
  names.add(link.name)
  links.set(link.name, link)
}

export async function picture(): Promise<Picture> {
  await Promise.race([refresh(), sleep(PATIENCE_MS)])
  const layout = layoutOf(placement)
  const state = await survey(placement)
  const storageNames = Object.keys(storages) as StorageName[]
  return {
    ...state,
    choice: record.choice,
    storages: storageNames.map((name) => ({ name, obstacle: obstacleTo(name) })),
    links: [...links.values()]
      .map((link) => ({ ...link, shard: layout.shardOf(link.name) }))
      .sort((a, b) => a.name.localeCompare(b.name)),
    votersBefore: state.shards.map(({ group, voters }) => votersBefore.get(group) ?? voters),
    writer: watchWriter(layout, state.shards),
    actions: [...actions],
    action: [...actions].find(({ isWaiting }) => !isWaiting)?.label,
    reshard: layout.reshard,
    reshardObstacle,
  }
}

async function readNames(): Promise<void> {
  for (const name of await keys(READ_MS)) names.add(name)
}

async function refresh(): Promise<void> {
  const { shards, shardOf } = layoutOf(placement)
  const namesOf = shards.map((): string[] => [])
  for (const name of names) namesOf[shardOf(name)]!.push(name)
  await Promise.all([
    unlessReading('map', async () => {
      placement = await callAny('placement', { timeoutMs: READ_MS })
    }),
    unlessReading('names', readNames),
    ...shards.map(({ group }, shard) =>
      unlessReading(group, async () => {
        for (const link of await read(namesOf[shard]!, READ_MS)) links.set(link.name, link)
      }),
    ),
  ])
}

async function unlessReading(subject: string, work: () => Promise<void>): Promise<void> {
  if (reading.has(subject)) return
  reading.add(subject)
  await work().catch(() => {})
  reading.delete(subject)
}
