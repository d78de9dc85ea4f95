// Logins as users of Express and Fastify have them, with a server of each host: one outlives the host that wrote
// it, and one that has ended stays so.
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import fastifyCookie from '@fastify/cookie'
import fastifySession from '@fastify/session'
import { kvLimits } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import express from 'express'
import session from 'express-session'
import fastify from 'fastify'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { describe, expect, it } from 'vitest'
import { SessionStore as FastifyStore } from '../src/fastify.ts'
import { SessionStore } from '../src/index.ts'
import { Browser, gate } from './support/browser.ts'
import type { Gate } from './support/browser.ts'

declare module 'express-session' {
  interface SessionData {
    user?: string
    visits?: number
  }
}

declare module 'fastify' {
  interface Session {
    user?: string
    visits?: number
  }
}

/** Gates of requests to `/slow`: the first tells that it has begun, the second lets it end. */
interface Slow {
  readonly begun: Gate
  readonly end: Gate
}

interface TestServer extends AsyncDisposable {
  readonly port: number
}

// Without their types, which would augment the same modules a second time.
const require = createRequire(import.meta.url)
const oldestExpress = require('express-session-oldest') as typeof session
const oldestFastify = require('fastify-session-oldest') as typeof fastifySession

const secret = 'a secret of at least thirty-two characters'
const maxAge = 3_600_000

async function serveExpress(kv: HostedKv, slow: Slow, middleware = session): Promise<TestServer> {
  const app = express()
  const store = new SessionStore(kv)
  app.use(
    middleware({ store, secret, resave: false, saveUninitialized: false, cookie: { maxAge } }),
  )
  app.get('/login', (request, response, next) => {
    request.session.regenerate((error) => {
      if (error) return next(error)
      request.session.user = 'ada'
      response.send('welcome')
    })
  })
  app.get('/me', (request, response) => {
    response.send(request.session.user ?? 'nobody')
  })
  app.get('/oversized', (request, response) => {
    request.session.user = 'x'.repeat(kvLimits.valueBytesMax)
    response.send('saved')
  })
  app.get('/slow', async (request, response) => {
    slow.begun.open()
    await slow.end.passed
    request.session.visits = 1
    response.send('done')
  })
  app.get('/logout', (request, response, next) => {
    request.session.destroy((error) => (error ? next(error) : response.send('bye')))
  })
  const server = createServer(app)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    port: (server.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}

async function serveFastify(
  kv: HostedKv,
  slow: Slow,
  plugin = fastifySession,
): Promise<TestServer> {
  const app = fastify({ forceCloseConnections: true })
  await app.register(fastifyCookie)
  const store = new FastifyStore(kv)
  await app.register(plugin, { store, secret, cookie: { maxAge, secure: false } })
  app.get('/login', async (request) => {
    await request.session.regenerate()
    request.session.user = 'ada'
    return 'welcome'
  })
  app.get('/me', (request) => Promise.resolve(request.session.user ?? 'nobody'))
  app.get('/oversized', (request) => {
    request.session.user = 'x'.repeat(kvLimits.valueBytesMax)
    return Promise.resolve('saved')
  })
  app.get('/slow', async (request) => {
    slow.begun.open()
    await slow.end.passed
    request.session.visits = 1
    return 'done'
  })
  app.get('/logout', async (request) => {
    await request.session.destroy()
    return 'bye'
  })
  await app.listen({ port: 0, host: '127.0.0.1' })
  const { port } = app.server.address() as AddressInfo
  return { port, [Symbol.asyncDispose]: () => app.close() }
}

describe.each([
  ['Express', serveExpress],
  ['Fastify', serveFastify],
  [
    'the oldest express-session',
    (kv: HostedKv, slow: Slow) => serveExpress(kv, slow, oldestExpress),
  ],
  [
    'the oldest @fastify/session',
    (kv: HostedKv, slow: Slow) => serveFastify(kv, slow, oldestFastify),
  ],
])('a login with %s', (_name, serve) => {
  const slow = (): Slow => ({ begun: gate(), end: gate() })

  it('outlives the host that wrote it', async () => {
    await using cluster = await testCluster()
    const browser = new Browser()
    {
      await using first = await serve(cluster.kv('a'), slow())
      expect(await browser.get(first.port, '/login')).toBe('welcome')
    }
    cluster.network.cut('a')
    await using second = await serve(cluster.kv('b'), slow())
    expect(await browser.get(second.port, '/me')).toBe('ada')
    expect(await new Browser().get(second.port, '/me')).toBe('nobody')
  })

  it('stays ended, also where a request of before ends later', async () => {
    await using cluster = await testCluster()
    const gates = slow()
    await using first = await serve(cluster.kv('a'), gates)
    await using second = await serve(cluster.kv('b'), gates)
    const browser = new Browser()
    await browser.get(first.port, '/login')
    const tab = browser.copy()
    const late = browser.get(second.port, '/slow')
    await gates.begun.passed
    expect(await browser.get(first.port, '/logout')).toBe('bye')
    gates.end.open()
    expect(await late).toBe('done')
    expect(await tab.get(first.port, '/me')).toBe('nobody')
  })

  it('fails the request if the session cannot be saved', async () => {
    await using cluster = await testCluster({ hosts: ['a'], replicas: 1 })
    await using server = await serve(cluster.kv('a'), slow())
    const body = await new Browser().get(server.port, '/oversized').catch(() => 'aborted')
    expect(body).toMatch(/^aborted$|LIMIT_EXCEEDED/)
  })

  it('lasts from the latest request on', async () => {
    await using cluster = await testCluster()
    const kv = cluster.kv('a')
    await using server = await serve(kv, slow())
    const browser = new Browser()
    await browser.get(server.port, '/login')
    for await (const { key } of kv.scan()) await kv.touch(key, { ttlMs: 60_000 })
    expect(await browser.get(server.port, '/me')).toBe('ada')
    const lifetimes: (number | undefined)[] = []
    for await (const { ttlMs } of kv.scan({ lifetimes: true })) lifetimes.push(ttlMs)
    expect(lifetimes).toEqual([expect.closeTo(maxAge, -5)])
  })
})

it.each([
  ['Express', serveExpress],
  ['Fastify', serveFastify],
])('%s requests that leave the session unchanged write nothing', async (_name, serve) => {
  await using cluster = await testCluster({ hosts: ['a'], replicas: 1 })
  const kv = cluster.kv('a')
  await using server = await serve(kv, { begun: gate(), end: gate() })
  const browser = new Browser()
  await browser.get(server.port, '/login')
  const versions = new Set<number>()
  for (let request = 0; request < 3; request++) {
    expect(await browser.get(server.port, '/me')).toBe('ada')
    for await (const { version } of kv.scan()) versions.add(version)
  }
  expect(versions.size).toBe(1)
})
