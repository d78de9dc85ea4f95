// The parts of OpenTelemetry that Quorate uses, described by their members so that it needs no dependency.
import { isQuorateError } from '@quorate/core'

/** The subset of an OpenTelemetry span that Quorate uses. */
export interface StoreSpan {
  /** Adds an attribute. */
  setAttribute(name: string, value: string): unknown
  /** Records that the operation failed. */
  setStatus(status: { code: number; message?: string }): unknown
  /** Called when the operation has settled. */
  end(): void
}

/** The subset of an OpenTelemetry tracer that Quorate uses, as `trace.getTracer(name)` of `@opentelemetry/api` returns it. */
export interface StoreTracer {
  /**
   * Calls `work` with a new span, which is active meanwhile.
   *
   * @typeParam Work - a function that ends the span
   */
  startActiveSpan<Work extends (span: StoreSpan) => unknown>(
    name: string,
    options: {
      /** A `SpanKind`. */
      kind: number
      /** Whether the span begins a trace of its own. */
      root?: boolean
      /** Describe the call or the attempt. */
      attributes: Record<string, string | number>
    },
    work: Work,
  ): ReturnType<Work>
}

/** The member of a client that has the name of its store. */
export const STORE_NAME: unique symbol = Symbol.for('@quorate/store-name')

/** The values of `SpanKind`, which the specification fixes. */
export const SPAN_KINDS = { client: 2, consumer: 4 } as const
/** `SpanStatusCode.ERROR`. */
const ERROR = 2

/** Ends a span once `work` has settled. */
export async function inSpan<T>(span: StoreSpan, work: () => T): Promise<Awaited<T>> {
  try {
    return await work()
  } catch (error) {
    failSpan(span, error)
    throw error
  } finally {
    span.end()
  }
}

/** Records the code of an error, but not its message, which may show a key or a value. */
export function failSpan(span: StoreSpan, error: unknown): void {
  const code = isQuorateError(error) ? error.code : 'Error'
  span.setAttribute('error.type', code)
  span.setStatus({ code: ERROR, message: code })
}
