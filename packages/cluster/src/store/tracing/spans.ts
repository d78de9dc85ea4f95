// Declares structural types for the parts of the OpenTelemetry API that Quorate uses, so that
// Quorate does not depend on an OpenTelemetry package.

/** The subset of an OpenTelemetry span that Quorate uses. */
export interface StoreSpan {
  /** Adds an attribute. */
  setAttribute(name: string, value: string): unknown
  /** Records that the operation failed. */
  setStatus(status: { code: number; message?: string }): unknown
  /** Ends the span. Quorate calls this when the operation has succeeded or failed. */
  end(): void
}

/**
 * The subset of an OpenTelemetry tracer that Quorate uses. `trace.getTracer(name)` of
 * `@opentelemetry/api` returns such a tracer.
 */
export interface StoreTracer {
  /**
   * Starts a span and passes it to `work`. The span is the active span while `work` runs.
   *
   * @typeParam Work - the type of `work`, which must end the span
   */
  startActiveSpan<Work extends (span: StoreSpan) => unknown>(
    name: string,
    options: {
      /** A value of OpenTelemetry's `SpanKind`. */
      kind: number
      /** Whether the span begins a trace of its own. */
      root?: boolean
      /** The attributes of the span, which describe the store call or the task attempt. */
      attributes: Record<string, string | number>
    },
    work: Work,
  ): ReturnType<Work>
}

/** The property under which a client keeps the name of its store. */
export const STORE_NAME: unique symbol = Symbol.for('@quorate/store-name')

/** The numeric values of OpenTelemetry's `SpanKind` that Quorate uses. */
export const SPAN_KINDS = { client: 2, consumer: 4 } as const
/** The numeric value of OpenTelemetry's `SpanStatusCode.ERROR`. */
const ERROR = 2

/** Runs `work`, and then ends the span. If `work` throws or rejects, marks the span as failed. */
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

/**
 * Marks a span as failed. Only the error's code or name is recorded, because the error's message may reveal
 * a key or a value.
 */
export function failSpan(span: StoreSpan, error: unknown): void {
  const { code: given, name } = Object(error) as { code?: unknown; name?: unknown }
  const code = String([given, name].find(isIdentifier) ?? 'Error')
  span.setAttribute('error.type', code)
  span.setStatus({ code: ERROR, message: code })
}

function isIdentifier(value: unknown): value is string | number {
  return typeof value === 'number' || (typeof value === 'string' && /^[\w.-]{1,64}$/.test(value))
}
