// Sends admin requests about a store's records from a remote client, such as the CLI, to a host.
import type { RemoteHosts } from '../remote/remote-hosts.ts'
import type { RecordAdmin } from './protocol.ts'
import type { AskRestores } from '../../protocol/restore-state.ts'

export function remoteRecords(hosts: RemoteHosts): RecordAdmin {
  const routing = hosts.layouts()?.version
  return (request, timeoutMs) =>
    hosts.callJson<never>(
      request.op === 'write' ? 'write-records' : 'read-records',
      { ...request, routing },
      { timeoutMs },
    )
}

/** Reads and changes the cluster's restore state through the connection of a store. */
export function remoteRestores(hosts: RemoteHosts): AskRestores {
  return (change, options) => hosts.callJson('read-records', { op: 'restores', change }, options)
}
