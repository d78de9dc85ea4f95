// Starts the cluster. A checkpoint file records its parts, and also its links while a host
// runs in memory. A start that finds links in the file adds them to an empty cluster.
import { existsSync, promises as fs } from 'node:fs'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { kill, start, untilReady } from './cluster.ts'
import { members, parts, type Choice } from './compose.ts'
import { samples, type Link } from './links.ts'
import { data, fail, wanted } from './options.ts'
import { checkRing, layout } from './ring-check.ts'
import { add, list } from './router.ts'

const file = `${data}/checkpoint.json`
const secret = crypto.randomUUID()
const allWith = (each: Choice) => Object.fromEntries(members.map((id) => [id, { ...each }]))

/** The parts that the user chose last. */
export const choice: Choice = { consensus: 'raft', storage: 'fs' }
/** What each host starts with: the algorithm that created the shards, and its current storage. */
export let hostParts = allWith(choice)
export const usesMemory = () => members.some((id) => hostParts[id]!.storage === 'memory')
export const pathOf = (id: string) => `${data}/link-hosts/${id}`
export const startHost = (id: string) => start({ ...hostParts[id]!, id, path: pathOf(id), secret })

export async function open(): Promise<void> {
  // An open storage locks its directory, which keeps a second copy of the app out.
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await parts.storage.fs(`${data}/lock`).open({ cluster: 'example', host: 'web', ...context })
  const saved = existsSync(file) ? JSON.parse(await fs.readFile(file, 'utf8')) : { links: samples }
  Object.assign(choice, saved.choice, wanted)
  if (saved.links) return rebuild(saved.links)
  checkRing(data, saved.ring)
  hostParts = saved.hostParts ?? allWith(saved.choice)
  await Promise.all(members.map(startHost)).then(untilReady)
  // Unlike a live swap, a copy also works with fewer than three replicas.
  if (choice.storage !== saved.choice.storage) await rebuild(await list('quorum'))
}

async function rebuild(links: Link[]): Promise<void> {
  await save(links)
  await Promise.all(members.map(kill))
  await fs.rm(`${data}/link-hosts`, { recursive: true, force: true })
  hostParts = allWith(choice)
  await Promise.all(members.map(startHost)).then(untilReady)
  while (links.length > 0) await Promise.all(links.splice(0, 100).map(add))
  await save()
}

/** Replaces the checkpoint atomically. If this rejects, the file is unchanged. */
export async function save(links?: Link[]): Promise<void> {
  if (usesMemory()) links ??= await list('quorum')
  await using directory = await fs.open(data)
  const checkpoint = JSON.stringify({ choice, hostParts, ring: layout, links })
  await fs.writeFile(`${file}.new`, checkpoint, { flush: true })
  await fs.rename(`${file}.new`, file)
  if (process.platform !== 'win32') await directory.sync().catch(fail)
}
