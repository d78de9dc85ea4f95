// Spans for the calls of a custom store. A client without this wrapper spends nothing on tracing.
import { requirePart } from '@quorate/core/internal'
import { SPAN_KINDS, STORE_NAME, inSpan } from './spans.ts'
import type { StoreTracer } from './spans.ts'

type Call = (...args: unknown[]) => unknown

/** The methods that return commands and queries. */
const SELECTORS: readonly PropertyKey[] = ['key', 'shard', 'all']

/**
 * Wraps the client of a custom store so that each command and query creates an OpenTelemetry span.
 *
 * A span has the names of the store and the function, and any error code, but no key or arguments.
 * It covers all retries. Subscriptions, `keys` and `each` are not traced. Pass the original client to
 * `serveStores` and `storeAdmin`. For tasks, use the option `tracer` of {@link withTasks}.
 *
 * @typeParam Client - the result of `hostStore`, `connectStore` or `use`
 * @throws `TypeError` if `client` or `tracer` is another kind of object.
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

/** @throws TypeError unless `tracer` is one */
export function checkTracer(caller: string, tracer: StoreTracer): void {
  requirePart(`the tracer of ${caller}`, tracer, ['startActiveSpan'], "trace.getTracer('shop')")
}
