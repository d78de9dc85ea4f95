// Waits until hosts have seen each other. Until then, a status depends on which host responds.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { connect } from '@quorate/kv'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { webSocketDialer } from '@quorate/transport-ws'

/** The hosts that the host at `address` reaches; `undefined` if it tells only its users. */
async function reachedFrom(address: string): Promise<string[] | undefined> {
  const sockets = webSocketDialer()
  // A client would also ask the other hosts that it learns of.
  const dialer: ClientDialer = {
    dial: (to, ...rest) =>
      to === address
        ? sockets.dial(to, ...rest)
        : Promise.reject(new QuorateError('UNAVAILABLE', `only ${address} is asked`)),
  }
  try {
    await using client = await connect({ addresses: [address], dialer, timeoutMs: 2_000 })
    const { hosts } = await client.status()
    return hosts.filter(({ reachable }) => reachable).map(({ id }) => id)
  } catch (error) {
    if (isQuorateError(error, 'UNAUTHORIZED')) return undefined
    throw error
  }
}

/**
 * Resolves when each running host lists all of them as reachable.
 *
 * @param running - the client address of each running host; read at each poll, because a host may end meanwhile
 */
export function untilHostsKnown(running: ReadonlyMap<string, string>): Promise<void> {
  return eventuallyPasses(async () => {
    if (running.size < 2) return
    for (const [id, address] of running) {
      const reached = await reachedFrom(address)
      const missing = [...running.keys()].filter((other) => reached?.includes(other) === false)
      if (missing.length > 0) throw new Error(`host ${id} does not reach ${missing.join(', ')}`)
    }
  })
}
