// Typed JSON calls between hosts, over `host.serve` and `host.call`.
import type { NodeId } from '@quorate/core'
import { decode, encode } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { jsonCodec } from '@quorate/runtime'

export type Service<Request, Reply> = (to: NodeId, request: Request) => Promise<Reply>

/** Serves `handle` until the host closes, and returns a function that calls it on any host. */
export function service<Request, Reply>(
  host: Host,
  name: string,
  timeoutMs: number,
  handle: (request: Request, from: NodeId) => Reply | Promise<Reply>,
): Service<Request, Reply> {
  const requests = jsonCodec<Request>()
  const replies = jsonCodec<Reply>()
  host.serve(name, async (bytes, { from }) =>
    encode(replies, await handle(decode(requests, bytes), from)),
  )
  return async (to, request) =>
    decode(replies, await host.call(to, name, encode(requests, request), { timeoutMs }))
}
