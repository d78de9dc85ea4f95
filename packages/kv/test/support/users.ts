// A cluster whose first user tests add, and that user.
import type { ConsensusStatus } from '@quorate/core'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { ClusterOptions, TestCluster } from '@quorate/test-support/kv/cluster'
import type { KvCaller, KvUserChange } from '../../src/index.ts'

/** What adds the first user. */
export const ROOT: KvUserChange = {
  type: 'add',
  name: 'root',
  admin: true,
  password: { id: 'p1', hash: 'x' },
}

/** The first user, signed in with its password. */
export const root: KvCaller = { user: 'root', credential: 'p1', address: '10.0.0.9' }

/** How the cluster places its shards. */
export const MANAGED = { intervalMs: 30, balanceLeaders: false, replaceAfterMs: 60_000 }

/** Starts a cluster that can have users. */
export function clusterForUsers(options: ClusterOptions = {}): Promise<TestCluster> {
  return testCluster({ ...options, kv: { managed: MANAGED, ...options.kv } })
}

/** The status of a stand-in for the map's replica, which applies each proposal at once. */
export function consensus(): Pick<ConsensusStatus, 'epoch' | 'lastIndex' | 'appliedIndex'> {
  return { epoch: 1, lastIndex: 0, appliedIndex: 0 }
}
