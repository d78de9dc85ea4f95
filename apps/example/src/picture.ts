// Collects what the page shows. A shard without a quorum delays nothing: its last known links stay.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ShardMap } from '@quorate/cluster'
import { listShard, shards } from './client.ts'
import { storages } from './compose.ts'
import { record } from './deployment.ts'
import type { Link } from './links.ts'
import { obstacleTo } from './options.ts'
import { callAny } from './processes.ts'
import type { Choice, StorageName } from './setup.ts'
import { survey, type Survey } from './survey.ts'
import { markAction, watchWriter, type WriterReport } from './writer.ts'

export type PlacedLink = Link & { shard: number }

export interface Picture extends Survey {
  choice: Choice
  /** Each storage, with the reason if it cannot be used. */
  storages: { name: StorageName; obstacle?: string | undefined }[]
  links: PlacedLink[]
  /** The voters of each shard before the user's last action. */
  votersBefore: (readonly string[])[]
  writer: WriterReport
}

const READ_MS = 10_000
/** A read that takes longer appears in a later picture. */
const PATIENCE_MS = 200
const links: PlacedLink[][] = []
const reading = new Set<string>()
let placement: ShardMap
let votersBefore: Picture['votersBefore']

const voters = (): Picture['votersBefore'] => placement.sets![0]!.shards.map((s) => s.voters)

/** Reads the shard map and the links for the first picture. */
export async function openPicture(): Promise<void> {
  placement = await callAny('placement', { timeoutMs: 30_000 })
  votersBefore = voters()
  await refresh()
}

/** Marks the moment in the chart, and counts moved replicas from now on. */
export function beginAction(text: string): void {
  markAction(text)
  votersBefore = voters()
}

export async function picture(): Promise<Picture> {
  await Promise.race([refresh(), sleep(PATIENCE_MS)])
  const state = await survey(placement)
  const names = Object.keys(storages) as StorageName[]
  return {
    ...state,
    choice: record.choice,
    storages: names.map((name) => ({ name, obstacle: obstacleTo(name) })),
    links: links.flat().sort((a, b) => a.name.localeCompare(b.name)),
    votersBefore,
    writer: watchWriter(shards.filter((shard) => !state.shards[shard]!.hasQuorum)),
  }
}

async function refresh(): Promise<void> {
  await Promise.all([
    unlessReading('map', async () => {
      placement = await callAny('placement', { timeoutMs: READ_MS })
    }),
    ...shards.map((shard) =>
      unlessReading(`shard ${shard}`, async () => {
        links[shard] = (await listShard(shard, READ_MS)).map((link) => ({ ...link, shard }))
      }),
    ),
  ])
}

async function unlessReading(subject: string, read: () => Promise<void>): Promise<void> {
  if (reading.has(subject)) return
  reading.add(subject)
  await read().catch(() => {})
  reading.delete(subject)
}
