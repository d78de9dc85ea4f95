// Opens topics, blobs and the example store on a simulated host and its simulated files.
import { startBlobs } from '@quorate/blobs'
import type { ConsensusFactory } from '@quorate/core'
import { defined } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import type { MachineFiles } from '@quorate/sim'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { openCounters } from '../../../../examples/sharded-counters/store.ts'
import { createLogOn } from '../../../../packages/log/src/host/create-log.ts'
import type { Services } from './services.ts'
import { BLOCK_BYTES, servicesOf } from './services.ts'

export async function openServices(
  kv: HostedKv,
  files: MachineFiles,
  options: { readonly consensus: ConsensusFactory; readonly snapshots: object | undefined },
): Promise<Services> {
  const cluster = defined(kv.cluster, 'the cluster')
  const { host } = cluster
  const random = host.random.fork('ids')
  const newId = (): string => `${random.uint32()}-${random.uint32()}`
  const blobs = startBlobs({
    host,
    kv,
    directory: '/blobs',
    blockBytes: BLOCK_BYTES,
    reserveBytes: 0,
    scrubBytesPerSecond: 0,
    simulation: { ...files, newId },
  })
  const log = await createLogOn(simFiles(files), newId, {
    ...options,
    host,
    cluster,
    directory: '/topics',
  })
  return servicesOf(log, blobs, openCounters(cluster))
}
