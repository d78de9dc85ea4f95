// Durable puts through three processes on loopback, with disks, sockets and client included: Quorate, etcd and
// optionally a bare pipeline, in turn in one run.
//
//   bench durable-puts [--seconds 8] [--rounds 3] [--clients 64,1,256] [--consensus raft,paxos] [--shards 16,auto]
//                      [--connections 1] [--warm-up 20] [--pipeline] [--dir DIRECTORY] [--port 17400] [--record NAME]
import { parseArgs } from 'node:util'
import { compare, comparisonOptions, quorateAndEtcd } from './durable-puts/compare.ts'
import type { PipelineMember } from './durable-puts/pipeline.ts'
import { runMember, startPipeline } from './durable-puts/pipeline.ts'

const { values } = parseArgs({
  options: { ...comparisonOptions, pipeline: { type: 'boolean' }, member: { type: 'string' } },
})
if (values.member === undefined) {
  const starts = [
    ...(values.pipeline === true
      ? [(directory: string) => startPipeline(directory, Number(values.port) + 200)]
      : []),
    ...quorateAndEtcd(values),
  ]
  await compare('durable-puts', values, starts, (store) => store.put)
} else {
  await runMember(JSON.parse(values.member) as PipelineMember)
}
