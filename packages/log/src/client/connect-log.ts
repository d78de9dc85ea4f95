// A log in a process that is not one of its hosts.
import { randomUUID } from 'node:crypto'
import type { CallOptions, ClientDialer, ConnectionObserver, Logger } from '@quorate/core'
import { createRandom, QuorateError, silentLogger, systemClock } from '@quorate/core'
import {
  checkInteger,
  randomSeed,
  readableErrors,
  rejectUnknownOptions,
  requirePart,
} from '@quorate/core/internal'
import type { Log } from '../log.ts'
import { bufferBytesOf, LogClient } from './log-client.ts'
import type { ClientContext } from './log-calls.ts'
import { LogCalls } from './log-calls.ts'
import { RemoteHosts } from './remote-hosts.ts'
import { withTopicsPath } from './topics-path.ts'

/**
 * Options of {@link connectLog}.
 *
 * `signal` and `timeoutMs` apply only while connecting.
 */
export interface ConnectLogOptions extends CallOptions, ConnectionObserver {
  /**
   * Addresses of hosts: a client port, a proxy's path to that port, or the listener of `serveLog`.
   *
   * Each host serves all topics, and reports the other hosts.
   */
  readonly addresses: readonly string[]
  /** Opens the connections; usually `webSocketDialer()`. */
  readonly dialer: ClientDialer
  /**
   * Maximum size of this client's unacknowledged appends, in bytes; at least 2,097,152.
   *
   * @defaultValue 33,554,432 (32 MiB)
   */
  readonly bufferBytes?: number | undefined
  /**
   * Logger for consumer failures.
   *
   * @defaultValue no logging
   */
  readonly logger?: Logger | undefined
}

const OPTIONS: readonly (keyof ConnectLogOptions)[] = [
  'addresses',
  'dialer',
  'bufferBytes',
  'logger',
  'onConnectionChange',
  'signal',
  'timeoutMs',
]

/**
 * Connects to the topics of a cluster from another process.
 *
 * Resolves once a host has responded. The client reconnects automatically.
 *
 * @example
 * ```ts
 * import { connectLog } from '@quorate/log'
 * import { webSocketDialer } from '@quorate/transport-ws'
 *
 * const log = await connectLog({
 *   addresses: ['ws://10.0.0.1:7401/topics'],
 *   dialer: webSocketDialer(),
 * })
 * await log.append('orders', [{ key: 'ada', value: 'tea' }])
 * await log.close()
 * ```
 *
 * @throws `TIMEOUT` if no host responds within `timeoutMs`.
 * @throws `UNAUTHORIZED` if the host rejects the credentials.
 * @throws `ABORTED` if `signal` aborts.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 */
export function connectLog(options: ConnectLogOptions): Promise<Log> {
  return connectLogOn(
    { clock: systemClock(), random: createRandom(randomSeed()), newId: randomUUID },
    options,
  )
}

/** {@link connectLog} with any time and randomness. */
export async function connectLogOn(
  { clock, random, newId }: Omit<ClientContext, 'target' | 'logger'>,
  options: ConnectLogOptions,
): Promise<Log> {
  rejectUnknownOptions(options, OPTIONS, 'connectLog')
  const { addresses, dialer, onConnectionChange, signal, timeoutMs = 10_000 } = options
  requirePart('the dialer of connectLog', dialer, ['dial'], 'webSocketDialer()')
  if (
    !Array.isArray(addresses) ||
    addresses.length === 0 ||
    addresses.some((address) => typeof address !== 'string')
  ) {
    throw new QuorateError('INVALID_OPTIONS', 'addresses must list at least one host')
  }
  const logger = readableErrors(options.logger ?? silentLogger)
  const target = new RemoteHosts({
    addresses: [...addresses],
    dialer: withTopicsPath(dialer, addresses),
    clock,
    random,
    logger,
    onConnectionChange,
  })
  const log = new LogClient(
    new LogCalls({ target, clock, random, logger, newId }),
    bufferBytesOf(options.bufferBytes),
  )
  const untilMs = clock.now() + checkInteger('timeoutMs', Math.ceil(timeoutMs), 1)
  try {
    await target.pool.connect({ signal, timeoutMs }, 'TIMEOUT')
    await log.topics({ signal, timeoutMs: Math.max(1, untilMs - clock.now()) })
    return log
  } catch (error) {
    await log.close()
    throw error
  }
}
