// Sends admin requests about a store's records from a remote client, such as the CLI, to a host.
import type { RemoteHosts } from '../remote/remote-hosts.ts'
import type { RecordAdminInJson } from './protocol.ts'
import type { AskRestores } from '../../protocol/restore-state.ts'

export function remoteRecords(hosts: RemoteHosts): RecordAdminInJson {
  return (op, payload, timeoutMs) => {
    const kind = op === 'write' ? 'write-records' : 'read-records'
    return hosts.call({ kind, shard: 0, payload }, { timeoutMs })
  }
}

/** Reads and changes the cluster's restore state through the connection of a store. */
export function remoteRestores(hosts: RemoteHosts): AskRestores {
  return (change, options) => hosts.callJson('read-records', { op: 'restores', change }, options)
}
