// The handlers, the failure and the shutdown of `operate`, and the monitor that a host's clusters share.
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import type { AddressInfo } from 'node:net'
import { silentLogger } from '@quorate/core'
import { closeAll } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { createHost, prometheusMetrics } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/test-support/cluster/memory-network'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster, hostStore, operate } from '../../src/index.ts'
import type { OperateOptions } from '../../src/index.ts'
import { notesOf, operatedHosts } from './operated-hosts.ts'

const ABC = ['a', 'b', 'c']

class FakeProcess extends EventEmitter {
  readonly exits: number[] = []
  exit(code: number): void {
    this.exits.push(code)
  }
}

/** One host on the system clock, without metrics. */
async function soleCluster(quotaBytes?: number) {
  const parts = { storage: memoryStorage(), transport: memoryNetwork().transport() }
  const host = await createHost({ id: 'a', logger: silentLogger, ...parts })
  const cluster = await createCluster({ host, consensus: raft(), members: ['a'], quotaBytes })
  onTestFinished(() => closeAll([host, cluster]))
  return cluster
}

test('the handlers respond to GET and HEAD of their paths, and to nothing else', async () => {
  const { ops } = (await operatedHosts(['a'], 1)).on('a')
  const statusOf = (path: string, method = 'GET') =>
    ops.fetch(new Request(`http://localhost:80${path}`, { method }))?.status
  const served = ['/livez', '/readyz', '/readyz?strict&joined=true', '/metrics?x=1']
  expect(served.map((path) => statusOf(path))).toEqual([200, 200, 200, 200])
  expect([statusOf('/readyz?strict=yes'), statusOf('/readyz?joined&joined')]).toEqual([400, 400])
  expect([statusOf('/livez', 'HEAD'), statusOf('/livez', 'POST')]).toEqual([200, undefined])
  const others = ['/', '/livez/', '/app/readyz', '/?/metrics']
  expect(others.filter((path) => statusOf(path) !== undefined)).toEqual([])
  expect(await ops.fetch(new Request('http://a/metrics'))?.text()).toMatch(/^quorate_ready 1$/m)
})

test.each<[string, Partial<OperateOptions> & Record<string, unknown>]>([
  ['cluster must be', { cluster: undefined }],
  ['shutdownDelay', { shutdownDelay: 1 }],
  ['shutdownDelayMs must be', { shutdownDelayMs: -1 }],
  ['drainTimeoutMs must be', { drainTimeoutMs: Infinity }],
  ['pass the same metrics to createHost', { metrics: prometheusMetrics() }],
  ["Node's process", { process: true as never }],
])('invalid options are refused with "%s", and leave the cluster usable', async (text, options) => {
  const cluster = await soleCluster()
  expect(() => operate({ cluster, ...options })).toThrow(text)
  expect(operate({ cluster }).respond('/metrics')).toBeUndefined()
  expect(() => operate({ cluster })).toThrow(expect.objectContaining({ code: 'CONFLICT' }))
})

test('a shutdown is unready first, serves during the delay, finishes calls, hands over and leaves no timer', async () => {
  const options = { shutdownDelayMs: 2_000 }
  const { clock, links, run, on, readiness } = await operatedHosts(ABC, 6, { options })
  const { ops, notes, host } = on('a')
  const leaders = () =>
    on('b')
      .host.replicas()
      .map((replica) => replica.consensus().leader)
  expect(leaders()).toContain('a')
  const closing = ops.close()
  expect(readiness()).toMatchObject({ ready: false, reasons: [{ code: 'SHUTTING_DOWN' }] })
  await clock.advance(1_990)
  links.delayMs = 20
  const calls = Promise.all(ABC.map((key) => notes.key(key).set('in flight')))
  await clock.advance(15)
  await expect(notes.key('a').set('late')).rejects.toMatchObject({ code: 'CLOSED' })
  await run(Promise.all([calls, closing]))
  await clock.advance(100)
  expect(host.status).toBe('closed')
  expect(leaders().filter((leader) => leader !== 'b' && leader !== 'c')).toEqual([])
  expect(() => ops.add(createServer())).toThrow(expect.objectContaining({ code: 'CLOSED' }))
  await run(Promise.all([on('b').ops.close(), on('c').ops.close()]))
  await clock.advance(20)
  expect(clock.timers).toBe(0)
})

test('with metrics: false, /metrics is not served although the host has a registry', async () => {
  const { ops } = (await operatedHosts(['a'], 1, { options: { metrics: false } })).on('a')
  expect(ops.respond('/metrics')).toBeUndefined()
})

test('the shutdown finishes the calls of a store that started after operate, and closes it', async () => {
  const cluster = await soleCluster()
  const ops = operate({ cluster, drainTimeoutMs: 600_000 })
  const notes = hostStore(cluster, notesOf(1))
  const call = notes.key('a', { timeoutMs: 120_000 }).set('in flight')
  await ops.close()
  await expect(call).resolves.toBeUndefined()
  await expect(notes.key('a').set('late')).rejects.toThrow('the store is closed')
})

test('an HTTP request in flight can still call a store, and an endless one does not block the shutdown', async () => {
  const cluster = await soleCluster()
  const notes = hostStore(cluster, notesOf(1))
  const ops = operate({ cluster, drainTimeoutMs: 600_000 })
  const server = ops.add(createServer()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const [reply, [, response]] = [fetch(url), await once(server, 'request')]
  const endless = fetch(url).catch(() => 'cut off')
  await once(server, 'request')
  const impatience = new AbortController()
  const closing = ops.close({ signal: impatience.signal })
  await notes.key('a', { timeoutMs: 120_000 }).set('during the shutdown')
  response.end('done')
  expect([await (await reply).text(), server.listening]).toEqual(['done', false])
  impatience.abort()
  await closing.catch(() => {})
  expect([await endless, cluster.host.status]).toEqual(['cut off', 'closed'])
})

test('the shutdown does not wait for an upgraded connection', async () => {
  const cluster = await soleCluster()
  const ops = operate({ cluster, drainTimeoutMs: 3_600_000 })
  const server = ops.add(createServer()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  client.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
  const [, socket] = await once(server, 'upgrade')
  for (const each of [client, socket]) each.on('error', () => {})
  await ops.close()
  expect(cluster.host.status).toBe('closed')
  for (const each of [client, socket]) each.destroy()
})

test('health reports a quota that large records stop just short of, until data is deleted', async () => {
  const cluster = await soleCluster(1_048_576)
  const notes = hostStore(cluster, notesOf(1))
  onTestFinished(() => notes.close())
  const fill = async (): Promise<never> => {
    for (let key = 0; ; key++) await notes.key(`${key}`).set('x'.repeat(60_000))
  }
  await expect(fill()).rejects.toMatchObject({ code: 'NO_SPACE' })
  expect(cluster.host.health().quotaExceeded).toContain('quota')
  await notes.key('0').set('')
  expect(cluster.host.health().quotaExceeded).toBeUndefined()
})

test('a failed disk resolves failed, fails /livez and calls, and closes added servers', async () => {
  const { broken, run, on, metrics } = await operatedHosts(['a'], 1)
  const { ops, notes } = on('a')
  let closes = 0
  ops.add({ close: async () => void closes++ })
  broken.add('a')
  await run(Promise.allSettled([notes.key('a').set('lost')]))
  expect((await ops.failed).code).toBe('STORAGE_FAILED')
  expect(ops.respond('/livez')?.body).toBe('{"alive":false,"code":"STORAGE_FAILED"}')
  expect([ops.respond('/readyz')?.status, closes]).toEqual([503, 1])
  expect(metrics()).toContain('\nquorate_ready 0\n')
  await expect(notes.key('a').set('later')).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  await run(ops.close())
  expect(closes).toBe(1)
})

test('a definition that conflicts with the stored data fails the host', async () => {
  const { run, start, on } = await operatedHosts(ABC, 2)
  await start('c', true, 4)
  expect((await run(on('c').ops.failed)).code).toBe('INVALID_OPTIONS')
})

test('with process, a signal shuts the host down and exits with 0, and a later one exits at once', async () => {
  const process = new FakeProcess()
  const options = { process, shutdownDelayMs: 5_000 }
  const { clock, on } = await operatedHosts(['a'], 1, { options })
  process.emit('SIGINT')
  process.emit('SIGINT')
  await clock.advance(2_000)
  expect([process.exits, on('a').ops.respond('/readyz')?.status]).toEqual([[], 503])
  process.emit('SIGTERM')
  await clock.advance(4_000)
  expect([process.exits, on('a').host.status]).toEqual([[130, 0], 'closed'])
  expect(process.eventNames()).toEqual([])
})

test('with process, a failed host closes without the delay and exits with 1', async () => {
  const process = new FakeProcess()
  const options = { process, shutdownDelayMs: 600_000 }
  const { clock, broken, run, on } = await operatedHosts(['a'], 1, { options })
  broken.add('a')
  await run(Promise.allSettled([on('a').notes.key('a').set('lost')]))
  await clock.advance(6_000)
  expect([process.exits, on('a').host.status]).toEqual([[1], 'closed'])
})

test('two clusters of a host share one outage log, which outlives the first to close', async () => {
  const { clock, network, lines, run, on } = await operatedHosts(ABC, 1)
  const { host, metrics } = on('a')
  const other = await run(createCluster({ host, name: 'x', consensus: raft(), members: ['a'] }))
  network.cut('c')
  await clock.advance(8_000)
  await run(other.close())
  expect(metrics.text()).toContain('\nquorate_peers_unreachable 1\n')
  network.heal()
  await clock.advance(8_000)
  expect(lines).toEqual(['peer is unreachable c', 'peer is reachable again c'])
  expect(metrics.text()).toContain('\nquorate_peers_unreachable 0\n')
})
