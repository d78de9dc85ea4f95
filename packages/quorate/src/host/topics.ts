// Turns the option `topics` of a host into a log whose partitions the store's cluster places.
import { join } from 'node:path'
import { defined } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { rejectUnknownOptions } from '@quorate/core/internal'
import type { HostedKv } from '@quorate/kv'
import type { Log } from '@quorate/log'
import { createLog } from '@quorate/log'
import type { Host } from '@quorate/runtime'
import { LOG_NAME } from '../server/topics/names.ts'
import { idOf, invalid } from './checks.ts'
import type { Layout } from './layout.ts'
import type { StartOptions } from './start-options.ts'

type OpenTopics = (
  host: Host,
  kv: HostedKv,
  consensus: ConsensusFactory,
  layout: Layout | undefined,
) => Promise<Log>

/**
 * Checks the option before anything is opened; `undefined` for a host without topics.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function planTopics(options: StartOptions): OpenTopics | undefined {
  const { topics = false, data, isVolatile } = options
  if (topics === false) return undefined
  if (isVolatile === true && options.hasScratchFiles !== true)
    throw invalid('topics are kept on disk: use --storage fs or sqlite, or omit --topics')
  const given = topics === true ? {} : topics
  rejectUnknownOptions(
    given,
    ['directory', 'maintenanceMs', 'snapshots', 'bufferBytes', 'replicasMax'],
    'the option topics',
  )
  // No host has a dot in its name.
  const directory = given.directory ?? (data && join(data, `${idOf(options)}.topics`))
  if (directory === undefined)
    throw invalid(
      "topics need a directory: pass data beside storage, or topics: { directory: './topics' }",
    )
  return (host, kv, consensus, layout) =>
    createLog({
      ...given,
      host,
      consensus,
      directory,
      name: LOG_NAME,
      cluster: defined(kv.cluster, 'a started store is managed'),
      members: layout && options.formerTopicHosts?.(layout.plan),
      rejoin: () => options.rejoin === true || kv.identity.status().replacesDisk,
    })
}
