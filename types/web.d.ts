// The part of the web platform that Node, browsers, Deno and Bun all have, and nothing more:
// packages that run everywhere compile against this instead of the DOM's or Node's types.

interface AbortSignal {
  readonly aborted: boolean
  readonly reason: unknown
  throwIfAborted(): void
  addEventListener(type: 'abort', listener: () => void, options?: { once?: boolean }): void
  removeEventListener(type: 'abort', listener: () => void): void
}
declare var AbortSignal: {
  any(signals: Iterable<AbortSignal>): AbortSignal
  abort(reason?: unknown): AbortSignal
  timeout(ms: number): AbortSignal
}
interface AbortController {
  readonly signal: AbortSignal
  abort(reason?: unknown): void
}
declare var AbortController: { new (): AbortController }

interface TextEncoder {
  encode(text: string): Uint8Array<ArrayBuffer>
  encodeInto(text: string, target: Uint8Array): { read: number; written: number }
}
declare var TextEncoder: { new (): TextEncoder }
interface TextDecoder {
  decode(bytes: Uint8Array): string
}
declare var TextDecoder: {
  new (label?: string, options?: { fatal?: boolean; ignoreBOM?: boolean }): TextDecoder
}

declare function setTimeout(callback: () => void, ms: number): unknown
declare function clearTimeout(timer: unknown): void
declare var setImmediate: undefined | ((callback: () => void) => unknown)
declare function atob(base64: string): string
declare function btoa(binary: string): string
declare function queueMicrotask(callback: () => void): void
declare var performance: { now(): number }
declare var crypto: { getRandomValues<T extends Uint32Array | Uint8Array>(target: T): T }

interface Response {
  readonly status: number
}
declare var Response: {
  new (body: string, init: { status: number; headers: Record<string, string> }): Response
}

interface ByteTransform {
  readonly writable: {
    getWriter(): { write(bytes: Uint8Array): Promise<void>; close(): Promise<void> }
  }
  readonly readable: {
    getReader(): {
      read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array | undefined }>
      cancel(): Promise<void>
    }
  }
}
interface CompressionStream extends ByteTransform {}
declare var CompressionStream: { new (format: 'deflate-raw'): CompressionStream }
interface DecompressionStream extends ByteTransform {}
declare var DecompressionStream: { new (format: 'deflate-raw'): DecompressionStream }
