// Writes a data directory as the app of 0.4.0 did: one `replicate` group per shard on three hosts.
import { writeFileSync } from 'node:fs'
import { paxos } from '@quorate/paxos'
import { createHost, replicate } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSockets } from '@quorate/transport-ws'
import type { Link } from '../../src/links.ts'

const voters = ['a', 'b', 'c']
const commands = {
  add: (links: Record<string, Link>, link: Link) => void (links[link.name] = link),
  click: (links: Record<string, Link>, name: string) => links[name]!.clicks++,
}

/** Stores each link in a shard of its own, and clicks it once. */
export async function writeEarlierRelease(data: string, links: Link[]): Promise<void> {
  const hosts = await Promise.all(
    voters.map(async (id) => {
      const storage = fsStorage(`${data}/link-hosts/${id}`, { segmentBytes: 2 ** 21 })
      const transport = webSockets({ listen: 0 })
      return { transport, host: await createHost({ id, storage, transport }) }
    }),
  )
  for (const { host } of hosts)
    for (const peer of hosts)
      if (peer.host !== host) host.setPeer(peer.host.id, `ws://127.0.0.1:${peer.transport.port}`)
  await Promise.all(
    links.map(async (link, shard) => {
      const options = { group: `links-${shard}`, voters, initial: {}, commands }
      const [group] = await Promise.all(
        hosts.map(({ host }) => replicate(host, { ...options, consensus: paxos() })),
      )
      await group!.with({ timeoutMs: 60_000 }).add(link)
      await group!.with({ timeoutMs: 60_000 }).click(link.name)
    }),
  )
  await Promise.all(hosts.map(({ host }) => host.close()))
  writeFileSync(`${data}/checkpoint.json`, '{"choice":{"consensus":"paxos","storage":"fs"}}')
}
