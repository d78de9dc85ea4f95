// The records of a store for a process that is not one of its hosts, such as the CLI.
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
