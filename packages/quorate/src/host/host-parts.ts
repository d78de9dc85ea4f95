// What the services of a host are built on.
import type { HostedBlobs } from '@quorate/blobs'
import type { HostFailure } from '@quorate/cluster/internal'
import type { Closeable, ConsensusFactory } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import type { Log } from '@quorate/log'
import type { Host } from '@quorate/runtime'
import type { HostDirectory } from '../membership/host-directory.ts'
import type { StartStep } from './after-decision.ts'
import type { LiveCredentials } from './credentials.ts'
import type { Layout } from './layout.ts'
import type { HostStores } from './stores.ts'

/** The parts of a host that clients are served from. */
export interface HostParts {
  readonly host: Host
  readonly kv: HostedKv
  readonly blobs: HostedBlobs | undefined
  readonly topics: Log | undefined
  readonly stores: HostStores
  readonly consensus: ConsensusFactory
  /** `undefined` with a partitioner of the caller. */
  readonly layout: Layout | undefined
  /** Admits hosts; `undefined` if none can join. */
  readonly directory: HostDirectory | undefined
  readonly failure: HostFailure
  readonly credentials: LiveCredentials
  /** What is added here is closed with the host, last first. */
  readonly open: Pick<Closeable, 'close'>[]
  /** Runs a step once the store has started its replicas, which may be after the start has resolved. */
  readonly whenStarted: (step: StartStep) => Promise<void>
}

/** The parts that an application calls. */
export function storesOf(parts: Pick<HostParts, 'kv' | 'topics' | 'blobs' | 'stores'>): object[] {
  const { kv, topics, blobs, stores } = parts
  return [kv, topics, blobs, ...stores.hosted.values()].filter((part) => part !== undefined)
}
