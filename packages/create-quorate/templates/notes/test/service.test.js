// The whole service, as processes: what it has accepted is still there after any of them was killed.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { QuorateError } from 'quorate/core'
import { startCluster } from '../src/cluster.js'
import { createService } from '../src/service.js'

/** @param {number} count */
async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map(
    (server) => /** @type {import('node:net').AddressInfo} */ (server.address()).port,
  )
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

void test('notes outlive each process', async () => {
  const data = await mkdtemp(join(tmpdir(), 'notes-'))
  const ports = await freePorts(6)
  const cluster = await startCluster(ports, data)
  const ask = (/** @type {number} */ at, /** @type {RequestInit} */ init = {}) =>
    fetch(`http://127.0.0.1:${ports[at]}/today`, init)
  try {
    assert.equal((await ask(0)).status, 404)
    for (const [at, { child }] of cluster.hosts.entries()) {
      const note = `written before the loss of process ${at}`
      assert.equal((await ask(at, { method: 'PUT', body: note })).status, 204)
      const ended = once(child, 'exit')
      child.kill('SIGKILL')
      await ended
      assert.equal(await (await ask((at + 1) % 3)).text(), note)
      // It is started again, and has a say once more before the next one is killed.
      await cluster.hosts[at]?.ready
    }
    assert.equal((await ask(0, { method: 'DELETE' })).status, 204)
    const long = await ask(0, { method: 'PUT', body: 'x'.repeat(2_000_000) })
    assert.equal(long.status, 413)
    assert.match(await long.text(), /at most 1000000 bytes/)
  } finally {
    await cluster.stop()
    await rm(data, { recursive: true })
  }
})

void test('only what a client did wrong is its fault', async () => {
  let retryable = false
  const get = () => Promise.reject(new QuorateError('LIMIT_EXCEEDED', 'too much', { retryable }))
  const kv = /** @type {import('quorate').Kv} */ (/** @type {unknown} */ ({ get }))
  const server = createService(kv).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  const status = async () => (await fetch(`http://127.0.0.1:${port}/today`)).status
  try {
    assert.equal(await status(), 413)
    retryable = true
    assert.equal(await status(), 503)
  } finally {
    server.close()
    server.closeAllConnections()
  }
})
