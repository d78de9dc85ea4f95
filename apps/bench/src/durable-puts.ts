// Durable puts through three processes on loopback, with disks, sockets and client included.
//
//   bench durable-puts [--peers pipeline,zookeeper,nats,etcd] [--shards auto,16] [--consensus raft,paxos]
//                      [--clients 1,64,256] [--connections 1] [--seconds 0.8] [--rounds 7] [--warm-up 12]
//                      [--baseline CHECKOUT] [--dir DIRECTORY] [--port 17400] [--record NAME]
import { parseArgs } from 'node:util'
import {
  compare,
  comparisonOptions,
  etcdCluster,
  etcdWithOwnClient,
  ifInstalled,
  putsOf,
  quorateClusters,
} from './durable-puts/compare.ts'
import type { StartCluster } from './durable-puts/compare.ts'
import type { MeasuredStore } from './durable-puts/etcd.ts'
import { hasNats, startNats } from './durable-puts/nats.ts'
import type { PipelineMember } from './durable-puts/pipeline.ts'
import { runMember, startPipeline } from './durable-puts/pipeline.ts'
import { hasZooKeeper, startZooKeeper } from './durable-puts/zookeeper.ts'

const { values } = parseArgs({
  options: {
    ...comparisonOptions,
    consensus: { type: 'string', default: 'raft,paxos' },
    peers: { type: 'string', default: 'zookeeper,nats,etcd' },
    baseline: { type: 'string' },
    member: { type: 'string' },
  },
})

function peerCluster(name: string): StartCluster<MeasuredStore>[] {
  if (name === 'none') return []
  if (name === 'pipeline') return [startPipeline]
  if (name === 'zookeeper') return ifInstalled(hasZooKeeper(), 'zookeeper', startZooKeeper)
  if (name === 'nats') return ifInstalled(hasNats(), 'nats-server', startNats)
  if (name === 'etcd') return etcdWithOwnClient()
  if (name === 'etcd-node') return etcdCluster()
  throw new Error(
    `--peers must name pipeline, zookeeper, nats, etcd, etcd-node or none, got "${name}"`,
  )
}

if (values.member === undefined) {
  const clusters = [...quorateClusters(values), ...values.peers.split(',').flatMap(peerCluster)]
  await compare('durable-puts', values, clusters, putsOf)
} else {
  await runMember(JSON.parse(values.member) as PipelineMember)
}
