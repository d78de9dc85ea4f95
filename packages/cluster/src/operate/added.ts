// Recognizes what `Operations.add` is given, and decides how the shutdown stops it.
import type { Closeable } from '@quorate/core'
import { requirePart } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { OperatedFetchServer, OperatedServer } from './api.ts'
import { endsBefore } from './close-parts.ts'
import { FollowedServer, logUnfinished } from './followed-server.ts'

/** How the shutdown stops something that was added. */
export interface Added {
  /** Called when the shutdown begins. */
  readonly endKeepAlive?: () => void
  /** Finishes requests while the stores still accept calls. Never rejects. */
  readonly stop?: (timeoutMs: number, signal: AbortSignal | undefined) => Promise<void>
  /** Closed once the calls in flight have finished. */
  readonly part?: Pick<Closeable, 'close'>
}

type Addable = OperatedServer | OperatedFetchServer | Pick<Closeable, 'close'>

/** @throws TypeError if `given` cannot be stopped */
export function added(given: Addable, host: Host): Added {
  const has = (method: string): boolean => typeof Reflect.get(Object(given), method) === 'function'
  if (!has('close') && (has('stop') || has('shutdown')))
    return fetchServer(given as OperatedFetchServer, host)
  requirePart('the server', given, ['close'], 'createServer(…) or await serveStores({ … })')
  if ('listening' in given) return nodeServer(given, host, 'cutOff')
  const part = given as Pick<Closeable, 'close'> & { readonly server?: OperatedServer }
  if (!has('addHook') || part.server === undefined) return { part }
  // Fastify ends its remaining connections by its own options, and takes an argument of `close` for a callback.
  const fastify = { name: 'Fastify', close: () => part.close() }
  return { ...nodeServer(part.server, host, 'report'), part: fastify }
}

function nodeServer(server: OperatedServer, host: Host, end: 'cutOff' | 'report'): Added {
  const followed = new FollowedServer(server, host)
  return {
    endKeepAlive: () => followed.endKeepAlive(),
    async stop(timeoutMs, signal) {
      await followed.drain(timeoutMs, signal)
      followed[end]()
    },
  }
}

function fetchServer(server: OperatedFetchServer, host: Host): Added {
  const { logger } = host
  const end = async (isForced: boolean): Promise<void> => {
    try {
      await ('stop' in server ? server.stop(isForced) : server.shutdown())
    } catch (error) {
      logger.error({ error }, 'a server did not stop cleanly')
    }
  }
  return {
    async stop(timeoutMs, signal) {
      if (await endsBefore(host, end(false), timeoutMs, signal)) return
      logUnfinished(logger, {})
      // Deno's server cannot be forced.
      if ('stop' in server) end(true).catch(() => {})
    },
  }
}
