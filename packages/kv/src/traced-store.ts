// Spans for the calls of a store, in a program that uses OpenTelemetry. The store itself knows nothing of it: without
// this wrapper, nothing is spent.
import { isQuorateError } from '@quorate/core'
import type { KvView } from './kv-view.ts'

/** What is used of a span of OpenTelemetry. */
export interface KvSpan {
  /** Adds an attribute. */
  setAttribute(name: string, value: string): unknown
  /** Says how it went. */
  setStatus(status: { code: number; message?: string }): unknown
  /** Called when the operation has settled. */
  end(): void
}

/** What is used of a tracer of OpenTelemetry; `trace.getTracer('…')` of `@opentelemetry/api` fits. */
export interface KvTracer {
  /** Begins a span below the active one. */
  startSpan(name: string, options: { kind: number; attributes: Record<string, string> }): KvSpan
}

/** `SpanKind.CLIENT` and `SpanStatusCode.ERROR`, which are numbers for good. */
const CLIENT = 2
const ERROR = 2

/** The calls that end, and so have a span. Those that hold something, such as a lock, have one until they have it. */
const CALLS: readonly (keyof KvView)[] = [
  'put',
  'get',
  'getMany',
  'delete',
  'compareAndSet',
  'batch',
  'transact',
  'atomically',
  'increment',
  'touch',
  'page',
  'count',
  'deleteRange',
  'lock',
  'semaphore',
  'lease',
]

/**
 * The same store or client, whose calls are spans of OpenTelemetry with the kind, the name of the operation and the code of
 * an error, and without keys and values. A scan is one span, from its first entry to its end.
 */
export function tracedStore<S extends object>(store: S, tracer: KvTracer): S {
  const begin = (operation: string): KvSpan =>
    tracer.startSpan(`quorate ${operation}`, {
      kind: CLIENT,
      attributes: { 'db.system.name': 'quorate', 'db.operation.name': operation },
    })
  return new Proxy(store, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name, target)
      if (typeof member !== 'function') return member
      const call = (...given: unknown[]): unknown => Reflect.apply(member, target, given)
      if (name === 'withCodec' || name === 'at')
        return (...given: unknown[]) => tracedStore(call(...given) as S, tracer)
      if (name === 'scan') {
        return (...given: unknown[]) => tracedScan(call(...given) as AsyncIterable<unknown>, begin)
      }
      if (!CALLS.some((known) => known === name)) return call
      return async (...given: unknown[]) => {
        const span = begin(String(name))
        try {
          return await call(...given)
        } catch (error) {
          fail(span, error)
          throw error
        } finally {
          span.end()
        }
      }
    },
  })
}

async function* tracedScan<T>(
  entries: AsyncIterable<T>,
  begin: (operation: string) => KvSpan,
): AsyncGenerator<T> {
  const span = begin('scan')
  try {
    yield* entries
  } catch (error) {
    fail(span, error)
    throw error
  } finally {
    span.end()
  }
}

function fail(span: KvSpan, error: unknown): void {
  const code = isQuorateError(error) ? error.code : 'Error'
  span.setAttribute('error.type', code)
  // Not the message of the error: it names the key, and that of a codec may show the value.
  span.setStatus({ code: ERROR, message: code })
}
