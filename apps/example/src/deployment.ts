// Swaps parts. One algorithm cannot read another's log, so a swap saves the links in a checkpoint
// file and rebuilds the cluster from them. The links stay in the file until the new hosts have
// them on disk, and a start that finds links in the file rebuilds again: a crash loses nothing.
import { existsSync, promises as fs } from 'node:fs'
import { noMetrics, QuorateError, silentLogger, systemClock } from '@quorate/core'
import { call, kill, start, status } from './cluster.ts'
import { members, parts, type Choice } from './compose.ts'
import { samples, type Link } from './links.ts'
import { data, fail, wanted } from './options.ts'
import { checkRing, layout } from './ring-check.ts'
import { add, hasQuorum, list } from './router.ts'

type Checkpoint = { choice: Choice; ring?: string; links?: Link[] }

const file = `${data}/checkpoint.json`
const secret = crypto.randomUUID()
export let choice: Choice = { consensus: 'raft', storage: 'fs', ...wanted }
export let previous: Choice = choice

export async function open(): Promise<void> {
  // An open storage locks its directory, which keeps a second copy of the app out.
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await parts.storage.fs(`${data}/lock`).open({ cluster: 'example', host: 'web', ...context })
  if (!existsSync(file)) return rebuild(choice, samples)
  const saved: Checkpoint = JSON.parse(await fs.readFile(file, 'utf8'))
  previous = choice = saved.choice
  if (saved.links) await rebuild(choice, saved.links)
  else {
    checkRing(data, saved.ring)
    await Promise.all(members.map(startHost))
  }
  await swap(wanted)
}

export async function swap(change: Partial<Choice>): Promise<void> {
  const [old, next] = [choice, { ...choice, ...change }]
  if (next.consensus === old.consensus && next.storage === old.storage) return
  const links = await list('quorum')
  await save(links)
  await rebuild(next, links).catch(async (error) => {
    await rebuild(old, links).catch(fail)
    throw error
  })
  previous = old
}

export async function exit(): Promise<never> {
  if (choice.storage === 'memory') await save(await list('quorum'))
  process.exit()
}

export function startHost(id: string): Promise<void> {
  return start(choice, { id, path: `${data}/link-hosts/${id}`, secret })
}

export async function killHost(id: string): Promise<void> {
  const others = await Promise.all(members.filter((other) => other !== id).map(status))
  if (choice.storage === 'memory' && !hasQuorum(others))
    throw new QuorateError(
      'CONFLICT',
      'in memory, this loses data unless each shard keeps a quorum',
    )
  await kill(id)
}

async function rebuild(next: Choice, links: Link[]): Promise<void> {
  await Promise.all(members.map(kill))
  await fs.rm(`${data}/link-hosts`, { recursive: true, force: true })
  choice = next
  await Promise.all(members.map(startHost))
  await Promise.all(members.map((id) => call(id, 'ready')))
  for (let at = 0; at < links.length; at += 100)
    await Promise.all(links.slice(at, at + 100).map(add))
  await save(choice.storage === 'memory' ? links : undefined)
}

/** Replaces the checkpoint atomically. If this rejects, the file is unchanged. */
async function save(links?: Link[]): Promise<void> {
  await using directory = await fs.open(data)
  await fs.writeFile(`${file}.new`, JSON.stringify({ choice, ring: layout, links }), {
    flush: true,
  })
  await fs.rename(`${file}.new`, file)
  if (process.platform !== 'win32') await directory.sync().catch(fail)
}
