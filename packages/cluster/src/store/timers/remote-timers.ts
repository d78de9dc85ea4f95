// Manages the timers and tasks of a store from a remote client, such as the CLI.
import type { RemoteHosts } from '../remote/remote-hosts.ts'
import type { ResolvedPage, TimerAdmin, TimerPage } from './protocol.ts'

export function remoteTimers(hosts: RemoteHosts): TimerAdmin {
  return {
    list: (filter, timeoutMs) => hosts.callJson<TimerPage>('list-timers', filter, { timeoutMs }),
    cancel: (timer, timeoutMs) => hosts.callJson<boolean>('cancel-timer', timer, { timeoutMs }),
    resolve: (action, filter, timeoutMs) =>
      hosts.callJson<ResolvedPage>(`${action}-failures`, filter, { timeoutMs }),
  }
}
