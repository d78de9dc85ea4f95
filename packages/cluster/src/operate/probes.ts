// The responses to `/livez`, `/readyz` and `/metrics`, for any HTTP server.
import { QuorateError } from '@quorate/core'
import type { PrometheusMetrics } from '@quorate/runtime'
import { hasJoined } from '../sets/readiness.ts'
import type { Obstacle, Readiness } from '../sets/readiness.ts'
import type { ProbeResponse } from './api.ts'
import type { OperatedStore } from './operated-store.ts'
import { processGauges } from './process-gauges.ts'

/** The content type of Prometheus' text format. */
export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'
const ADDRESSES = / \(\S+ is at \S+\)| at wss?:\/\/[^;]*|, but its address is \S+(?=: )/g

/** Removes the addresses from the transport's causes, and with them the system errors that repeat an address. */
function withoutAddresses(obstacle: Obstacle): Obstacle {
  return { ...obstacle, message: obstacle.message.replaceAll(ADDRESSES, '') }
}

/** Returns a function that measures the host and its process, and renders `metrics`. */
export function metricsRenderer(
  { host, monitor }: OperatedStore,
  metrics: PrometheusMetrics,
): () => string {
  const measureProcess = processGauges(metrics, host.clock.wallNow())
  return () => {
    monitor.measure()
    measureProcess()
    return metrics.text()
  }
}

/** What the probes report. */
export interface ProbedHost {
  readiness(): Readiness
  /** Why the host has stopped serving permanently, if it has. */
  failure?(): QuorateError | undefined
}

/** The probes of one host. */
export class Probes {
  readonly #host: ProbedHost
  /** Never reset: a later move or election can affect all hosts at once, and must not take them out of service. */
  #hasJoined = false

  constructor(host: ProbedHost) {
    this.#host = host
  }

  /**
   * Responds to a GET request; `undefined` if it is no probe.
   *
   * @param target - the path and query
   * @param showsAddresses - whether the caller may learn where the peers are, although probes do not authenticate
   */
  respond(target: string, showsAddresses: () => boolean = () => false): ProbeResponse | undefined {
    const [path, query = ''] = target.split('?', 2)
    if (path === '/livez') return this.#liveness()
    if (path !== '/readyz') return undefined
    try {
      return this.#readiness(flag(query, 'strict'), flag(query, 'joined'), showsAddresses())
    } catch (error) {
      if (!(error instanceof QuorateError && error.code === 'INVALID_ARGUMENT')) throw error
      return json(400, { error: { code: error.code, message: error.message } })
    }
  }

  #liveness(): ProbeResponse {
    const error = this.#host.failure?.()
    return error ? json(503, { alive: false, code: error.code }) : json(200, { alive: true })
  }

  #readiness(isStrict: boolean, needsJoin: boolean, showsAddresses: boolean): ProbeResponse {
    const readiness = this.#host.readiness()
    const reasons = showsAddresses ? readiness.reasons : readiness.reasons.map(withoutAddresses)
    this.#hasJoined ||= hasJoined(readiness)
    const failsStrict = isStrict && readiness.reasons.length > 0
    const ready = readiness.ready && !failsStrict && (!needsJoin || this.#hasJoined)
    return json(ready ? 200 : 503, { ready, reasons })
  }
}

/** Reads a switch: `name`, `name=true` or `name=false`. */
function flag(query: string, name: string): boolean {
  const [given, twice] = query.split('&').filter((part) => part.split('=', 1)[0] === name)
  const value = given?.slice(name.length + 1) ?? 'false'
  if (twice === undefined && ['', 'true', 'false'].includes(value)) return value !== 'false'
  const fault = twice === undefined ? 'takes true or false' : 'must be given once'
  throw new QuorateError('INVALID_ARGUMENT', `${name} ${fault}`)
}

function json(status: number, value: object): ProbeResponse {
  return { status, type: 'application/json', body: JSON.stringify(value) }
}
