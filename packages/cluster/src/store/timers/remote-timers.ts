// Manages the timers and tasks of a store from a remote client, such as the CLI.
import { isQuorateError } from '@quorate/core'
import type { RemoteHosts } from '../remote/remote-hosts.ts'
import { resolveNotSupported, timersNotSupported } from './protocol.ts'
import type { ResolvedPage, TimerAdmin, TimerPage } from './protocol.ts'

export function remoteTimers(hosts: RemoteHosts): TimerAdmin {
  const explain = (error: unknown): never => {
    throw isQuorateError(error, 'MALFORMED') ? timersNotSupported() : error
  }
  return {
    list: (filter, timeoutMs) =>
      hosts.callJson<TimerPage>('list-timers', filter, { timeoutMs }).catch(explain),
    cancel: (timer, timeoutMs) =>
      hosts.callJson<boolean>('cancel-timer', timer, { timeoutMs }).catch(explain),
    resolve: (action, filter, timeoutMs) =>
      hosts
        .callJson<ResolvedPage>(`${action}-failures`, filter, { timeoutMs })
        .catch((error: unknown) => {
          throw isQuorateError(error, 'MALFORMED') ? resolveNotSupported() : error
        }),
  }
}
