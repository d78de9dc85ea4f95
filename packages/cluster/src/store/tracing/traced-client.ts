// Creates tracing spans for the calls of a custom store. Tracing is a wrapper around the client, so
// a client without the wrapper has no tracing overhead.
import { requirePart } from '@quorate/core/internal'
import { SPAN_KINDS, STORE_NAME, inSpan } from './spans.ts'
import type { StoreTracer } from './spans.ts'

type Call = (...args: unknown[]) => unknown

/** The client methods that select a key or shards, and return an object of commands and queries. */
const SELECTORS: readonly PropertyKey[] = ['key', 'shard', 'all']

/**
 * Wraps the client of a custom store so that each command and query creates an OpenTelemetry span.
 *
 * A span records the store's name, the function's name and any error code, but not the key or the
 * arguments. One span covers all retries of a call. Subscriptions and the client's methods `keys`
 * and `each` are not traced.
 *
 * Pass the original client, not the wrapper, to `serveStores` and `storeAdmin`. To trace tasks, use
 * the option `tracer` of {@link withTasks}.
 *
 * @typeParam Client - the result of `hostStore`, `connectStore` or `use`
 * @throws `TypeError` if `client` is not a store client, or `tracer` is not a tracer.
 *
 * @example
 * ```ts
 * import { tracedClient, type StoreClient, type StoreTracer } from '@quorate/cluster'
 *
 * declare const seats: StoreClient<{ release(state: object, seat: string): void }, unknown>
 * declare const tracer: StoreTracer // trace.getTracer('shop')
 *
 * await tracedClient(seats, tracer).key('12A').release('12A') // span "release seats"
 * ```
 */
export function tracedClient<Client extends object>(client: Client, tracer: StoreTracer): Client {
  requirePart('the client of tracedClient', client, ['key'], 'hostStore(cluster, definition)')
  checkTracer('tracedClient', tracer)
  const store = String(Reflect.get(client, STORE_NAME))
  const traced = ([name, call]: [string, Call]): [string, Call] => {
    const attributes = {
      'db.system.name': 'quorate',
      'db.collection.name': store,
      'db.operation.name': name,
    }
    const options = { kind: SPAN_KINDS.client, attributes }
    return [
      name,
      (...args) =>
        tracer.startActiveSpan(`${name} ${store}`, options, (span) =>
          inSpan(span, () => call(...args)),
        ),
    ]
  }
  return new Proxy(client, {
    get(target, property) {
      const member: unknown = Reflect.get(target, property)
      if (typeof member !== 'function') return member
      const bound = member.bind(target) as (...given: unknown[]) => Record<string, Call>
      if (!SELECTORS.includes(property)) return bound
      return (...given: unknown[]) =>
        Object.fromEntries(Object.entries(bound(...given)).map(traced))
    },
  })
}

/** @throws TypeError if `tracer` is not an OpenTelemetry tracer */
export function checkTracer(caller: string, tracer: StoreTracer): void {
  requirePart(`the tracer of ${caller}`, tracer, ['startActiveSpan'], "trace.getTracer('shop')")
}
