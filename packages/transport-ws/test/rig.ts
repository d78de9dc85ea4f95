// Helpers for the transport tests. They start hosts, and record what hosts and clients receive, so
// that a test can wait for a particular frame or log line.
import {
  createRandom,
  defaultLimits,
  noMetrics,
  silentLogger,
  systemClock,
  type Connection,
  type ConnectionHandlers,
  type LogFields,
  type Logger,
  type TransportContext,
  type TransportHandlers,
} from '@quorate/core'
import { webSockets, type WebSocketsOptions, type WebSocketTransport } from '../src/index.ts'

export function context(host: string, over: Partial<TransportContext> = {}): TransportContext {
  return {
    cluster: 'c',
    host,
    wireVersion: 1,
    clock: systemClock(),
    random: createRandom(1),
    limits: defaultLimits,
    logger: silentLogger,
    metrics: noMetrics,
    ...over,
  }
}

export const bytes = (value: string): Uint8Array => new TextEncoder().encode(value)
export const text = (value: Uint8Array): string => new TextDecoder().decode(value)

/** Records lines of text, and lets a test wait until an expected line appears. */
export class Log {
  readonly lines: string[] = []
  #waiting: (() => void)[] = []
  add(line: string): void {
    this.lines.push(line)
    for (const wake of this.#waiting.splice(0)) wake()
  }
  async until(what: string | ((lines: readonly string[]) => boolean)): Promise<void> {
    const done =
      typeof what === 'function' ? what : (lines: readonly string[]) => lines.includes(what)
    while (!done(this.lines)) await new Promise<void>((resolve) => this.#waiting.push(resolve))
  }
}

export class Inbox extends Log implements TransportHandlers {
  readonly frames: Uint8Array[] = []
  onFrame = (from: string, frame: Uint8Array): void => {
    this.frames.push(frame)
    this.add(`${from}:${frame.length > 40 ? `${frame.length} bytes` : text(frame)}`)
  }
  readonly refusals: Log = new Log()
  onRefused = (_peer: string, reason: string): void => this.refusals.add(reason)
  readonly gone: Log = new Log()
  onGone = (peer: string): void => this.gone.add(peer)
  onPeer = (peer: string, state: string): void => this.add(`${peer} ${state}`)
}

/** Records the received frames and the close reason at either end of a client connection. */
export class Caller extends Log implements ConnectionHandlers {
  readonly frames: Uint8Array[] = []
  connection: Connection | undefined
  onFrame = (frame: Uint8Array): void => {
    this.frames.push(frame)
    this.add(frame.length > 40 ? `${frame.length} bytes` : text(frame))
  }
  onClose = (reason: string): void => this.add(`closed: ${reason}`)
}

/**
 * Returns a logger that adds one line to `log` for each entry. The line holds the entry's message,
 * followed by its fields as JSON.
 */
export function loggerTo(log: Log): Logger {
  const write = (fields: LogFields, message: string): void => {
    log.add(`${message} ${JSON.stringify(fields)}`)
  }
  return { debug: write, info: write, warn: write, error: write }
}

export interface TestHost {
  readonly id: string
  readonly transport: WebSocketTransport
  readonly inbox: Inbox
  readonly log: Log
  readonly url: string
}

const started = new Set<TestHost>()

/** Starts one host on a free loopback port. */
export async function host(
  id: string,
  options: WebSocketsOptions = {},
  over: Partial<TransportContext> = {},
): Promise<TestHost> {
  const transport = webSockets({ listen: 0, ...options })
  const inbox = new Inbox()
  const log = new Log()
  await transport.start(context(id, { logger: loggerTo(log), ...over }), inbox)
  const scheme = options.tls === undefined ? 'ws' : 'wss'
  const each = { id, transport, inbox, log, url: `${scheme}://127.0.0.1:${transport.port}` }
  started.add(each)
  return each
}

/** Starts one host per ID, and configures each host with all the others as peers. */
export async function cluster(
  ids: readonly string[],
  options: WebSocketsOptions = {},
  over: Partial<TransportContext> = {},
): Promise<TestHost[]> {
  const hosts = await Promise.all(ids.map((id) => host(id, options, over)))
  for (const one of hosts) {
    for (const other of hosts) if (other !== one) one.transport.setPeer(other.id, other.url)
  }
  return hosts
}

/** Closes every host that the test started. Pass this function to `afterEach`. */
export async function closeHosts(): Promise<void> {
  const hosts = [...started]
  started.clear()
  await Promise.all(hosts.map(({ transport }) => transport.close()))
}
