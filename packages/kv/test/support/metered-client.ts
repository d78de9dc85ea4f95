// A served store on a manual clock, and a client whose traffic is counted and can be dropped.
import { createRandom } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { raft } from '@quorate/raft'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { connect, serveKv } from '../../src/index.ts'
import type { HostedKv, KvClient, KvOptions } from '../../src/index.ts'

interface Metered {
  readonly hosts: StillHosts
  /** The store of the last host. */
  readonly kv: HostedKv
  readonly stores: ReadonlyMap<string, HostedKv>
  readonly client: KvClient
  /** The bytes that the client has received, and the hosts whose responses are dropped. */
  readonly link: { bytes: number; readonly frozen: Set<string> }
}

/** Starts the hosts and connects to all of them. */
export async function meteredClient(
  ids = ['a'],
  options: Partial<KvOptions> = {},
): Promise<Metered> {
  const hosts = new StillHosts(...ids)
  const { clock, network } = hosts
  const consensus = raft({ electionTimeoutMs: 2_000, heartbeatIntervalMs: 500 })
  const stores: HostedKv[] = []
  for (const id of ids) {
    const kv = await hosts.store(id, { consensus, ...options })
    stores.push(kv)
    await hosts.run(serveKv({ kv, listener: network.listener(id), advertise: id }))
  }
  const link = { bytes: 0, frozen: new Set<string>() }
  const dialer: ClientDialer = {
    dial: (to, handlers, call) => {
      const onFrame = (frame: Uint8Array): void => {
        link.bytes += frame.length
        if (!link.frozen.has(to)) handlers.onFrame(frame)
      }
      return network.dialer().dial(to, { onFrame, onClose: (why) => handlers.onClose(why) }, call)
    },
  }
  const client = await hosts.run(
    connect({ addresses: ids, dialer, clock, random: createRandom(1) }),
  )
  await hosts.run(client.put('first', ''))
  return {
    hosts,
    kv: stores.at(-1) as HostedKv,
    stores: new Map(stores.map((kv) => [kv.host, kv])),
    client,
    link,
  }
}
