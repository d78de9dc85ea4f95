// Gives a composed host the probes, the metrics response and the shutdown that `quorate serve` has.
import { QuorateError, noMetrics } from '@quorate/core'
import type { AbortOptions, Unsubscribe } from '@quorate/core'
import { checkOptionNames, closeAll, hostedStores, requirePart } from '@quorate/core/internal'
import type { OptionNames } from '@quorate/core/internal'
import type { Host, PrometheusMetrics } from '@quorate/runtime'
import { DRAIN_TIMEOUT_MS, drainBeforeSnapshots } from '@quorate/runtime/internal'
import { added } from './added.ts'
import type { Added } from './added.ts'
import type { OperateOptions, Operations } from './api.ts'
import type { ProbeRequest, ProbeResponse } from './api.ts'
import { checkBackupSchedule } from './backup-option.ts'
import { nameOf, named } from './close-parts.ts'
import type { Part } from './close-parts.ts'
import { HostFailure } from './failure.ts'
import { operatedStoreOf } from './operated-store.ts'
import type { OperatedStore } from './operated-store.ts'
import { METRICS_TYPE, Probes, metricsRenderer } from './probes.ts'
import { checkProcess, exitWithHost } from './process-exit.ts'
import { shutDown } from './shutdown.ts'
import { logUnhandledRejections } from './unhandled-rejections.ts'

const OPTIONS: OptionNames<OperateOptions> = {
  cluster: true,
  stores: true,
  metrics: true,
  backup: true,
  shutdownDelayMs: true,
  drainTimeoutMs: true,
  partTimeoutMs: true,
  process: true,
  logUnhandledRejections: true,
}
const OUTSIDER = {
  code: 'REMOVED',
  message: 'this host has left the cluster, or has not been added yet',
} as const
const WAIT_MS_MAX = 3_600_000
const PART_TIMEOUT_MS = 10_000
const ORIGIN = /^https?:\/\/[^/]*/

/**
 * Gives a composed host its health checks, its `/metrics` response and a graceful shutdown.
 *
 * The rules are those of `quorate serve`. Mount a handler of the result in your own HTTP server: the
 * call opens no port, and handles signals only if you pass `process`. Call it once per host. It
 * covers all custom stores, topics and blob stores of the host, including those that start later.
 *
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 * @throws `TypeError` if `metrics` or `process` is another kind of object.
 * @throws `CONFLICT` if the cluster is already operated, as that of `openStore` is.
 *
 * @example
 * ```ts
 * import { createServer } from 'node:http'
 * import { createCluster, operate } from '@quorate/cluster'
 * import { raft } from '@quorate/raft'
 * import { createHost, prometheusMetrics } from '@quorate/runtime'
 * import { memoryStorage } from '@quorate/storage-memory'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const metrics = prometheusMetrics()
 * const transport = memoryNetwork().transport()
 * const host = await createHost({ id: 'a', storage: memoryStorage(), transport, metrics })
 * const cluster = await createCluster({ host, consensus: raft(), members: ['a'] })
 * const ops = operate({ cluster }) // in production, add `process`
 * const server = createServer((req, res) => ops.handle(req, res) || res.writeHead(404).end())
 * ops.add(server).listen(0, '127.0.0.1')
 * console.log(ops.respond('/livez')?.status) // → 200
 * await ops.close()
 * ```
 */
export function operate(options: OperateOptions): Operations {
  const operated = checkOptions(options)
  operated.claim()
  const { host, readiness, identity, owner } = operated
  const { metrics = registryOf(host), process, drainTimeoutMs = DRAIN_TIMEOUT_MS } = options
  const { partTimeoutMs = process && PART_TIMEOUT_MS, shutdownDelayMs } = options
  const failure = new HostFailure()
  const stores = (): Part[] => [...hostedStores(host).values()]
  failure.watchStorage(host)
  failure.link(identity, () => [owner, ...stores()])
  operated.conflict.then(failure.fail, failure.fail)
  const open = [
    named('the host', host),
    named('the cluster', owner),
    failure.closeEarly(named('the stores', { close: (how) => closeAll(stores(), how) })),
    named('the leadership transfer', { close: (how) => drainBeforeSnapshots(host, how) }),
  ]
  if (options.logUnhandledRejections ?? process !== undefined)
    open.unshift(logUnhandledRejections(host.logger, process))
  const servers: Added[] = []
  const parts: Part[] = []
  if (options.backup !== undefined) operated.scheduleBackups(options.backup)
  readiness.add(() => (operated.isOutsider() ? OUTSIDER : undefined))

  let closing: Promise<void> | undefined
  const close = (how?: AbortOptions): Promise<void> => {
    if (closing !== undefined) return closing
    operated.stopBackups()
    for (const server of servers) server.endKeepAlive?.()
    const stopServers = (): Promise<unknown> =>
      Promise.all(servers.flatMap(({ stop }) => stop?.(drainTimeoutMs, how?.signal) ?? []))
    const limits = { shutdownDelayMs, drainTimeoutMs, partTimeoutMs }
    const plan = { host, readiness, failure, stores: [owner, ...stores()], open, added: parts }
    return (closing = shutDown({ ...plan, ...limits, stopServers }, how).finally(forgetSignals))
  }
  const forgetSignals: Unsubscribe | undefined =
    process && exitWithHost(process, host, failure, close)

  const probes = new Probes({ readiness: () => readiness.evaluate(), failure: () => failure.error })
  const scrape = metrics ? metricsRenderer(operated, metrics) : undefined
  return {
    ...handlersOf(probes, scrape),
    add(server) {
      if (closing !== undefined)
        throw new QuorateError('CLOSED', 'the host is shutting down: close the server yourself')
      const { part, ...stopping } = added(server, host)
      servers.push(stopping)
      if (part === undefined) return server
      const last = named(`${nameOf(part)} (add #${servers.length})`, part)
      // A server stays open after a failure, because its probes report the failure.
      parts.push(stopping.stop === undefined ? failure.closeEarly(last) : last)
      return server
    },
    failed: failure.failed,
    close,
    [Symbol.asyncDispose]: () => close(),
  }
}

function registryOf({ metrics }: Host): PrometheusMetrics | undefined {
  return 'text' in metrics ? (metrics as PrometheusMetrics) : undefined
}

function handlersOf(
  probes: Probes,
  scrape: (() => string) | undefined,
): Pick<Operations, 'respond' | 'handle' | 'fetch'> {
  const respond = (url: string): ProbeResponse | undefined => {
    const target = url.replace(ORIGIN, '')
    if (target.split('?', 1)[0] !== '/metrics') return probes.respond(target)
    return scrape && { status: 200, type: METRICS_TYPE, body: scrape() }
  }
  const responseTo = ({ method, url = '' }: ProbeRequest): ProbeResponse | undefined =>
    method === 'GET' || method === 'HEAD' ? respond(url) : undefined
  return {
    respond,
    handle(request, writer) {
      const response = responseTo(request)
      if (response === undefined) return false
      writer.writeHead(response.status, headersOf(response))
      writer.end(response.body)
      return true
    },
    fetch(request) {
      const response = responseTo(request)
      if (response === undefined) return undefined
      return new Response(response.body, { status: response.status, headers: headersOf(response) })
    },
  }
}

function headersOf({ type }: ProbeResponse): Record<string, string> {
  return { 'content-type': type, 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' }
}

/** Checks the options, and returns the store that they name. */
function checkOptions(options: OperateOptions): OperatedStore {
  checkOptionNames('operate', options, OPTIONS)
  const { cluster, metrics, process } = options
  const invalid = (rule: string): Error => new QuorateError('INVALID_OPTIONS', `operate: ${rule}`)
  const operated = operatedStoreOf(cluster)
  if (operated === undefined)
    throw invalid('cluster must be the result of createCluster or createKv, such as cluster: kv')
  if (metrics !== undefined && metrics !== false) {
    requirePart('the metrics of operate', metrics, ['text', 'gauge'], 'prometheusMetrics()')
    if (operated.host.metrics === noMetrics)
      throw invalid('the host reports no metrics: pass the same metrics to createHost')
  }
  checkBackupSchedule(options.backup)
  checkProcess('operate', process)
  if (typeof (options.logUnhandledRejections ?? false) !== 'boolean')
    throw invalid('logUnhandledRejections must be true or false')
  for (const name of ['shutdownDelayMs', 'drainTimeoutMs', 'partTimeoutMs'] as const) {
    const ms = options[name] ?? 0
    if (name === 'partTimeoutMs' && ms === Infinity) continue
    if (!(Number.isFinite(ms) && ms >= 0 && ms <= WAIT_MS_MAX))
      throw invalid(`${name} must be a number from 0 to ${WAIT_MS_MAX}, got ${String(ms)}`)
  }
  return operated
}
