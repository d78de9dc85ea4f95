// The timers of a store for a process that is not one of its hosts, such as the CLI.
import { decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import type { RemoteHosts } from '../remote/remote-hosts.ts'
import { timersNotSupported } from './protocol.ts'
import type { TimerAdmin } from './protocol.ts'

export function remoteTimers(hosts: RemoteHosts): TimerAdmin {
  async function ask<Result>(
    kind: 'list-timers' | 'cancel-timer',
    request: object,
    timeoutMs: number,
  ): Promise<Result> {
    const payload = encodeUtf8(JSON.stringify(request))
    try {
      return JSON.parse(
        decodeUtf8(await hosts.call({ kind, shard: 0, payload }, { timeoutMs })),
      ) as Result
    } catch (error) {
      throw isQuorateError(error, 'MALFORMED') ? timersNotSupported() : error
    }
  }
  return {
    list: (filter, timeoutMs) => ask('list-timers', filter, timeoutMs),
    cancel: (timer, timeoutMs) => ask('cancel-timer', timer, timeoutMs),
  }
}
