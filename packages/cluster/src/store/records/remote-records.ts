// Sends admin requests about a store's records from a remote client, such as the CLI, to a host.
import { isQuorateError } from '@quorate/core'
import type { RemoteHosts } from '../remote/remote-hosts.ts'
import { recordsNotSupported } from './protocol.ts'
import type { RecordAdmin } from './protocol.ts'

export function remoteRecords(hosts: RemoteHosts): RecordAdmin {
  const routing = hosts.layouts()?.version
  return (request, timeoutMs) =>
    hosts
      .callJson<never>(
        request.op === 'write' ? 'write-records' : 'read-records',
        { ...request, routing },
        {
          timeoutMs,
        },
      )
      .catch((error: unknown) => {
        throw isQuorateError(error, 'MALFORMED') ? recordsNotSupported() : error
      })
}
