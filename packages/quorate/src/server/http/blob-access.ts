// Applies the users of the store to blobs: a blob has the permissions of the key `quorate.blob/NAME`.
import type { HostedBlobs } from '@quorate/blobs'
import { QuorateError, encodeUtf8 } from '@quorate/core'
import type { KvNeed, KvRight } from '@quorate/kv'
import { keyNeed, prefixNeed } from '@quorate/kv/internal'
import type { Call } from './call.ts'

const PREFIX = 'quorate.blob/'

/** A blob request that has passed its permission check. */
interface Permitted {
  readonly blobs: HostedBlobs
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal
  /** Passes chunks on for as long as the user keeps the permission. */
  readonly guarded: (chunks: AsyncIterable<Uint8Array>) => AsyncGenerator<Uint8Array, undefined>
}

/** A permission for one blob. */
export function blobNeed(right: KvRight, name: string): KvNeed {
  return keyNeed(right, encodeUtf8(PREFIX + name))
}

/** A permission for all blobs whose names begin with a prefix. */
export function blobPrefixNeed(right: KvRight, prefix: string): KvNeed {
  return prefixNeed(right, encodeUtf8(PREFIX + prefix))
}

/**
 * Checks that the user of a request has a permission.
 *
 * @throws QuorateError `UNAUTHORIZED`; `NOT_SUPPORTED` if this host serves no blobs
 */
export async function permit(call: Call, operation: string, need: KvNeed): Promise<Permitted> {
  const { access, blobs, caller, kv, response } = call
  if (blobs === undefined) {
    throw new QuorateError(
      'NOT_SUPPORTED',
      'this host serves no blobs: start the hosts with --blobs, or open the store with blobs: true',
    )
  }
  const gone = new AbortController()
  const { signal } = gone
  if (response.destroyed) gone.abort()
  response.once('close', () => gone.abort())
  // A host on an empty disk learns that the cluster has users only from the response to a request.
  if (!access.isOn) await kv.get(PREFIX, { signal })
  const check = (): void => {
    const refusal = access.refusal(caller, operation, [need])
    if (refusal !== undefined) throw refusal
  }
  check()
  async function* guarded(
    chunks: AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array, undefined> {
    for await (const chunk of chunks) {
      check()
      yield chunk
    }
    check()
  }
  return { blobs, signal, guarded }
}
