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

/** Registered, because the adapter may come from another copy of this package. */
const ADAPTED = Symbol.for('quorate.fetchServer')

type Addable = OperatedServer | Pick<Closeable, 'close'>

/**
 * Adapts a server of `Bun.serve` or `Deno.serve` for {@link Operations.add}.
 *
 * The shutdown then finishes its requests while the stores still accept calls.
 *
 * @example
 * ```ts
 * import { fetchServer, type OperatedFetchServer, type Operations } from '@quorate/cluster'
 *
 * declare const ops: Operations, server: OperatedFetchServer // Bun.serve(…) or Deno.serve(…)
 *
 * ops.add(fetchServer(server))
 * ```
 */
export function fetchServer(server: OperatedFetchServer): Pick<Closeable, 'close'> {
  requirePart(
    'the server',
    server,
    ['stop' in Object(server) ? 'stop' : 'shutdown'],
    'Bun.serve(…) or Deno.serve(…)',
  )
  const close = async (): Promise<void> => void (await stopOf(server, false))
  const adapted = { close, [ADAPTED]: server }
  return adapted
}

/** @throws TypeError if `given` cannot be stopped */
export function added(given: Addable, host: Host): Added {
  const has = (method: string): boolean => typeof Reflect.get(Object(given), method) === 'function'
  const such = 'createServer(…), fetchServer(Bun.serve(…)) or await serveStores({ … })'
  requirePart('the server', given, ['close'], such)
  if (ADAPTED in given) return bunOrDeno(given[ADAPTED] as OperatedFetchServer, host)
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

function stopOf(server: OperatedFetchServer, isForced: boolean): unknown {
  return 'stop' in server ? server.stop(isForced) : server.shutdown()
}

function bunOrDeno(server: OperatedFetchServer, host: Host): Added {
  const { logger } = host
  const end = async (isForced: boolean): Promise<void> => {
    try {
      await stopOf(server, isForced)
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
