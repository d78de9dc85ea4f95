// Reads the links of the app of 0.4.0 and 0.5.0, which ran one `replicate` group per shard.
// This runs once, until `cluster.json` holds the links. It deletes nothing, so it can be interrupted.
// The test of an interrupted import in test/app.long.test.ts opens such data.
import { existsSync, promises as fs } from 'node:fs'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate, switchable } from '@quorate/runtime'
import { webSockets } from '@quorate/transport-ws'
import { storages } from '../compose.ts'
import type { Link } from '../links.ts'
import type { Choice } from '../setup.ts'

type Links = Record<string, Link>

interface Checkpoint {
  choice: Choice
  /** Since 0.5.0: the algorithm that created the shards, and the storage of each host. */
  hostParts?: Record<string, Choice>
  /** Since 0.5.0: a description that contains `shards N`. */
  ring?: string
  /** Present if the hosts did not have the links on disk. */
  links?: Link[]
}

/** The commands in the logs of those releases. */
const commands = {
  add(links: Links, link: Link): boolean {
    if (links[link.name]) return false
    links[link.name] = link
    return true
  },
  click(links: Links, name: string): string | undefined {
    const link = links[name]
    if (link) link.clicks++
    return link?.url
  },
}

/** Returns `undefined` if no earlier release has used the directory. */
export async function readEarlierRelease(
  data: string,
): Promise<{ choice: Choice; links: Link[] } | undefined> {
  const file = `${data}/checkpoint.json`
  if (!existsSync(file)) return undefined
  const checkpoint: Checkpoint = JSON.parse(await fs.readFile(file, 'utf8'))
  const links = checkpoint.links ?? (await readLogs(`${data}/link-hosts`, checkpoint))
  return { choice: checkpoint.choice, links }
}

/** Runs the old hosts in this process, because only a quorum knows which entries are committed. */
async function readLogs(folder: string, { choice, hostParts, ring }: Checkpoint): Promise<Link[]> {
  const ids = hostParts ? Object.keys(hostParts) : await fs.readdir(folder)
  const secret = crypto.randomUUID()
  const hosts = await Promise.all(
    ids.map(async (id) => {
      const parts = hostParts?.[id] ?? choice
      const storage = storages[parts.storage](`${folder}/${id}`)
      const transport = webSockets({ listen: 0, secret })
      return { parts, transport, host: await createHost({ id, storage, transport }) }
    }),
  )
  for (const { host } of hosts)
    for (const peer of hosts)
      if (peer.host !== host) host.setPeer(peer.host.id, `ws://127.0.0.1:${peer.transport.port}`)

  const holdersOf = (shard: number) => hosts.filter(({ host }) => host.stores(`links-${shard}`))

  async function readShard(shard: number): Promise<Link[]> {
    const replicas = await Promise.all(
      holdersOf(shard).map(({ host, parts }) => {
        const consensus =
          parts.consensus === 'raft' ? switchable(raft(), paxos()) : switchable(paxos(), raft())
        const group = { group: `links-${shard}`, consensus, voters: undefined }
        return replicate(host, { ...group, initial: {} as Links, commands })
      }),
    )
    const options = { mode: 'quorum', timeoutMs: 60_000 } as const
    const reads = replicas.map((replica) => replica.read(Object.values<Link>, options))
    return Promise.any(reads).catch(() => {
      throw new Error(`Shard ${shard} in ${folder} has no quorum. Restore the missing directories.`)
    })
  }

  // Version 0.4.0 did not record its number of shards.
  let shards = Number(/shards (\d+)/.exec(ring ?? '')?.[1] ?? 1)
  while (holdersOf(shards).length > 0) shards++
  try {
    return (await Promise.all(Array.from({ length: shards }, (_, at) => readShard(at)))).flat()
  } finally {
    await Promise.all(hosts.map(({ host }) => host.close()))
  }
}
