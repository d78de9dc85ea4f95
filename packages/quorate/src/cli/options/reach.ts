// Finds out what a command has connected to: a key-value store, or a cluster of `createCluster` behind `serveStores`.
import { setTimeout as sleep } from 'node:timers/promises'
import type { RemoteCluster } from '@quorate/cluster/internal'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { connect } from '@quorate/kv'
import type { KvClient } from '@quorate/kv'
import { STORES_PATH, storesAddress } from '../../client/addresses.ts'
import { withPlainPath } from '../../client/plain-path.ts'
import { withProxyPath } from '../../client/proxy-path.ts'

/** How long one protocol is tried before the other begins, or before the other's refusal counts. */
const GRACE_MS = 1_000
const PATH_HINT = `if that is a listener of serveStores, give it the path '${STORES_PATH}'`

/** The client of one of the two kinds of stores. */
export type Reached =
  | { readonly hasKeys: true; readonly client: KvClient }
  | { readonly hasKeys: false; readonly client: RemoteCluster }

/**
 * Connects to the key-value store. Once a host turns out to serve none, it also tries the addresses of `quorate stores`.
 *
 * Addresses that end in `/stores` are tried in the opposite order, because hosts log a warning for each wrong attempt.
 */
export async function reach(
  addresses: readonly string[],
  dialer: ClientDialer,
  timeoutMs: number,
): Promise<Reached> {
  const ended = new AbortController()
  const { signal } = ended
  let composed: Promise<RemoteCluster | undefined> | undefined
  let refusal: unknown
  const tryComposed = (): void => {
    if (signal.aborted) return
    composed ??= connectComposed(addresses, dialer, timeoutMs, signal).then(
      (client) => (ended.abort(), client),
      (error: unknown) => {
        if (!isRefusal(error)) return undefined
        refusal = error
        setTimeout(() => ended.abort(), GRACE_MS).unref()
        return undefined
      },
    )
  }
  const connectKeys = async (): Promise<KvClient> => {
    if (areStoreAddresses(addresses)) {
      tryComposed()
      await sleep(GRACE_MS, undefined, { signal })
    }
    const keys = withProxyPath(withPlainPath(dialer), addresses, '/client')
    return connect({ addresses, dialer: noticingNoKeys(keys, tryComposed), timeoutMs, signal })
  }
  const [keys] = await Promise.allSettled([connectKeys()])
  ended.abort()
  const client = await composed
  if (keys.status === 'fulfilled') {
    await client?.close()
    return { hasKeys: true, client: keys.value }
  }
  if (client !== undefined) return { hasKeys: false, client }
  const cause: unknown = refusal ?? keys.reason
  if (!isQuorateError(cause, 'UNAVAILABLE') || !cause.message.includes('malformed frame'))
    throw cause
  throw new QuorateError('UNAVAILABLE', `${cause.message}; ${PATH_HINT}`, { cause })
}

/** Whether the addresses lead to a composed store. */
export async function isComposed(
  addresses: readonly string[],
  dialer: ClientDialer,
): Promise<boolean> {
  const client = await connectComposed(addresses, dialer, GRACE_MS).catch(() => undefined)
  await client?.close()
  return client !== undefined
}

export function areStoreAddresses(addresses: readonly string[]): boolean {
  return addresses.every((address) => address.endsWith(STORES_PATH))
}

async function connectComposed(
  addresses: readonly string[],
  dialer: ClientDialer,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<RemoteCluster> {
  const { connectCluster } = await import('./composed-client.ts')
  return connectCluster(addresses.map(storesAddress), {
    dialer: withProxyPath(dialer, addresses, STORES_PATH),
    timeoutMs,
    signal,
  })
}

/** Whether a server of custom stores has turned the command down. An end-user port is no place for it at all. */
function isRefusal(error: unknown): boolean {
  if (isQuorateError(error, 'UNAUTHORIZED')) return error.details['reason'] !== 'end-user-port'
  return isQuorateError(error) && error.details['hasKeys'] === true
}

/** A server of custom stores has no path for keys, or closes the connection of a key client without a response. */
function noticingNoKeys(dialer: ClientDialer, onNoKeys: () => void): ClientDialer {
  return {
    dial(address, handlers, options) {
      let hasResponded = false
      const onFrame = (frame: Uint8Array): void => {
        hasResponded = true
        handlers.onFrame(frame)
      }
      const onClose = (reason: string): void => {
        if (!hasResponded) onNoKeys()
        handlers.onClose(reason)
      }
      return dialer.dial(address, { onFrame, onClose }, options).catch((error: unknown) => {
        if (isQuorateError(error) && error.details['status'] === 404) onNoKeys()
        throw error
      })
    },
  }
}
