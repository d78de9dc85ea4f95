// What a broker needs to know about topics and their replicas, whether the cluster places them or their hosts are fixed.
import type { NodeId } from '@quorate/core'
import type { RetentionChange, Topic, TopicOptions } from '../log.ts'
import type { Partition } from '../replica/partition.ts'
import type { Address } from '../wire/requests.ts'

/** The list of topics. Each call makes one attempt. */
export interface TopicList {
  /** This host's copy, by id. */
  readonly topics: ReadonlyMap<number, Topic>
  /** Differs between clusters and changes with each restore, so that clients can tell a restore from a deletion. */
  readonly generation?: string | undefined
  /** Changes the generation. */
  beginRestore?(): Promise<void>
  /** Makes the copy current. */
  refresh(): Promise<unknown>
  /** Call `refresh` first, as for `change` and `finishRestore`. */
  create(name: string, options: TopicOptions, restoring?: true): Promise<Topic>
  change(topic: number, retention: RetentionChange): Promise<Topic>
  finishRestore(topic: number): Promise<unknown>
  delete(topic: number): Promise<unknown>
  /** The hosts that topics can be placed on. */
  hosts(): readonly NodeId[]
  /** The replication factor of a topic; `undefined` if it has the default. */
  ownReplicas(topic: Topic): number | undefined
}

/** The topics of a log, and this host's replicas of them. */
export interface Placement {
  /** Throws `UNAVAILABLE` while this host does not know where topics are listed. */
  list(): TopicList
  /** This host's replica of a partition, which may have stopped. */
  find(address: Address): Partition | undefined
  /** Why a replica could not be opened. */
  failureOf(address: Address): unknown
  locals(): readonly Partition[]
  close(): Promise<void>
}
