// Compiles only if the objects that the library returns need no `?.` for the newer admin commands.
import { createCluster } from '@quorate/cluster'
import type { ClusterOptions } from '@quorate/cluster'
import { connect as connectKv, createKv } from '@quorate/kv'
import type { ConnectOptions, KvOptions } from '@quorate/kv'
import { connect, openStore } from 'quorate'

export async function reconfigure(
  own: ClusterOptions,
  keys: KvOptions,
  remote: ConnectOptions,
): Promise<void> {
  const { kv } = await openStore({ data: './data' })
  await kv.cluster?.admin.reshard(8)
  const all = [
    kv,
    await createCluster(own),
    await createKv(keys),
    await connectKv(remote),
    await connect('ws://host'),
  ]
  for (const { admin } of all) {
    await admin.reshard(8)
    await admin.setConsensus('paxos')
    await admin.verify()
    await admin.forget('store-seats')
  }
}
