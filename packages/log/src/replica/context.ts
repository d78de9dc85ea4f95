// What all replicas and placements of a log share on one host.
import type { Clock, ConsensusFactory } from '@quorate/core'
import type { Host, SnapshotPolicy } from '@quorate/runtime'
import type { Files } from '../disk/files.ts'
import type { Peers } from '../wire/peers.ts'
import type { LogTime } from './log-time.ts'

export interface HostContext {
  readonly host: Host
  readonly consensus: ConsensusFactory
  readonly name: string
  readonly files: Files
  /** Has one directory for each replica. */
  readonly directory: string
  readonly snapshots: SnapshotPolicy
  readonly maintenanceMs: number
  readonly replicasMax: number
  readonly peers: Peers
  readonly time: LogTime
  /** Ends the polls of idle readers in batches. */
  readonly pollTimers: Pick<Clock, 'setTimer'>
  readonly newId: () => string
}
