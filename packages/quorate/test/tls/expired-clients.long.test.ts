// What each protocol and the log say about an expired token or client certificate.
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { Command } from 'commander'
import { systemClock } from '@quorate/core'
import { defaultLogger } from '@quorate/runtime/internal'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { webSocketDialer } from '@quorate/transport-ws'
import type { RunningHost } from '../../src/cli/host/run-host.ts'
import { runHost } from '../../src/cli/host/run-host.ts'
import { servedHost, withServe } from '../../src/cli/host/serve.ts'
import { withConnection } from '../../src/cli/options/options.ts'
import { STORES_PATH } from '../../src/client/addresses.ts'
import type { NodeOptions } from '../../src/config/host-options.ts'
import { connect, connectStore, defineStore } from '../../src/index.ts'
import { askHost } from '../../src/membership/ask-host.ts'
import { hashPassword } from '../../src/server/auth/passwords.ts'
import { newToken } from '../../src/server/auth/tokens.ts'
import { TOPICS_PATH } from '../../src/server/topics/names.ts'
import type { PemPair } from '../../src/tls/issue.ts'
import { createCa, issue } from '../../src/tls/issue.ts'
import { DAY_MS, daysAgo } from './dated.ts'

const ORIGIN = 'https://shop.example'
const data = await mkdtemp(join(tmpdir(), 'quorate-expired-'))
const file = (name: string): string => join(data, name)
const ca = await daysAgo(9, () => createCa(100))
const valid = await issue(ca, { name: 'ada' }, 9)
const expired = await daysAgo(3, () => issue(ca, { name: 'ada' }, 1))
const likes = defineStore({
  name: 'likes',
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
})
const log: string[] = []
let host: RunningHost

beforeAll(async () => {
  const own = await issue(
    ca,
    { name: 'a', host: { cluster: 'playground', addresses: ['127.0.0.1'] } },
    90,
  )
  const flags =
    `--shards 1 --client-port 0 --peer-port 0 --redis 0 --topics --store-origins ${ORIGIN}`.split(
      ' ',
    )
  for (const [name, pem] of Object.entries({ ...own, ca: ca.cert })) {
    await writeFile(file(name), pem)
    flags.push(`--tls-${name}`, file(name))
  }
  const command = withServe(new Command())
    .exitOverride()
    .parse([...flags, '--data', data], { from: 'user' })
  // The default logger of `openStore` prints the least.
  host = await runHost(servedHost(command.opts<NodeOptions>()), defaultLogger('a', systemClock()))
  const password = await hashPassword('correct horse')
  await host.kv.admin.changeUsers({ type: 'add', name: 'ada', admin: true, password })
})
beforeEach(() => {
  const printing = vi
    .spyOn(console, 'error')
    .mockImplementation((_format, _host, message: string, fields: string) => {
      log.push(`${message} ${fields}`)
    })
  return () => printing.mockRestore()
})
afterAll(async () => {
  await host.close()
  await rm(data, { recursive: true })
})

async function addToken(leftMs: number, ageMs = 90 * DAY_MS): Promise<string> {
  const created = newToken(leftMs)
  const token = { ...created.token, createdMs: Date.now() - ageMs }
  await host.kv.admin.changeUsers({ type: 'add-token', name: 'ada', token })
  // A new host judges no token until it knows the cluster time.
  await eventuallyPasses(() => host.kv.access.tokenOf(token.id))
  return created.text
}

const redis = (pair: Partial<PemPair>) =>
  connectTls({
    host: '127.0.0.1',
    port: Number(new URL(host.redisAddress ?? '').port),
    ca: ca.cert,
    ...pair,
  })

function redisReplies(pair: Partial<PemPair>, command: string): Promise<string> {
  const socket = redis(pair)
  socket.write(`${command}\r\nQUIT\r\n`)
  return text(socket).catch(() => '')
}

/** The code or status, and the message, that each kind of client gets. */
async function refusals(pair: PemPair, token: string): Promise<Record<string, string>> {
  const address = host.clientAddress
  const tls = { ...pair, ca: ca.cert }
  const authorization = `Bearer ${token}`
  const failure = (attempt: Promise<unknown>): Promise<string> =>
    attempt.then(
      () => 'accepted',
      (error: NodeJS.ErrnoException) => `${error.code} ${error.message}`,
    )
  const dial = (path: string) =>
    webSocketDialer({ tls, headers: { authorization } }).dial(new URL(path, address).href, {
      onFrame() {},
      onClose() {},
    })
  const http = async (path: string): Promise<string> => {
    const answer = await askHost(address, 'GET', path, undefined, { ...tls, authorization })
    return `${answer.status} ${answer.text}`
  }
  const page = webSocketDialer({ tls, headers: { authorization, origin: ORIGIN } })
  const files = {
    tlsCa: file('ca'),
    tlsCert: file('ada.crt'),
    tlsKey: file('ada.key'),
    tokenFile: file('token'),
  }
  await writeFile(files.tlsCert, pair.cert)
  await writeFile(files.tlsKey, pair.key)
  await writeFile(files.tokenFile, token)
  const found = {
    keys: await failure(connect(address, { tls, token })),
    topics: await failure(dial(TOPICS_PATH)),
    stores: await failure(dial(STORES_PATH)),
    page: await failure(connectStore(likes, address, { dialer: page })),
    cli: await failure(
      withConnection({ ...files, connect: address, data, timeout: 20_000 }, (client) =>
        client.status(),
      ),
    ),
  }
  expect(Object.values(found).filter((line) => !line.startsWith('UNAUTHORIZED '))).toEqual([])
  return {
    ...found,
    http: await http('/v1/kv'),
    metrics: await http('/metrics'),
    redis: await redisReplies(pair, `AUTH ada ${token}`),
  }
}

const lacking = (found: Record<string, string>, reason: RegExp) =>
  Object.entries(found).filter(([, line]) => !reason.test(line))

it('every protocol and the log name an expired client certificate', async () => {
  const found = await refusals(expired, await addToken(90 * DAY_MS))
  expect(lacking(found, /the client certificate expired on \d{4}-/)).toEqual([])
  expect(found['http']).toMatch(/^403/)
  expect(found['cli']).toMatch(/status 401.*renew it$/)
  expect(log.join('\n')).toMatch(/audit .*"subject":"ada".*certificate expired on/)
  expect(log.join('\n')).toMatch(/a Redis client was rejected .*certificate expired on/)
})

it('Redis closes the connection without a certificate, and for one from another CA', async () => {
  const stranger = await issue(await createCa(1), { name: 'ada' }, 1)
  expect([await redisReplies({}, 'PING'), await redisReplies(stranger, 'PING')]).toEqual(['', ''])
})

it('every protocol and the log name an expired token, but only to the holder of its secret', async () => {
  const token = await addToken(-DAY_MS)
  const found = await refusals(valid, token)
  expect(lacking(found, /token \S+ of user ada expired on \d{4}-/)).toEqual([])
  expect(found['http']).toMatch(/^401/)
  expect(found['redis']).toMatch(/^-WRONGPASS/)
  expect(log.join('\n')).toMatch(/audit .*of user ada expired on/)
  expect(log.join('\n')).not.toContain(token.slice(-43))
  const unknown = newToken(DAY_MS).text
  expect(await refusals(valid, token.slice(0, -43) + unknown.slice(-43))).toEqual(
    await refusals(valid, unknown),
  )
})

it('the metric counts tokens that are due, but no fresh short-lived or expired token', async () => {
  await addToken(15 * DAY_MS)
  await addToken(13 * DAY_MS)
  await addToken(DAY_MS, 0)
  await addToken(-DAY_MS)
  const metrics = await askHost(host.clientAddress, 'GET', '/metrics', undefined, {
    ...valid,
    ca: ca.cert,
  })
  expect(metrics.text).toContain('\nquorate_tokens_expiring 1\n')
})

it('an open Redis connection learns that its token has expired', async () => {
  const token = await addToken(DAY_MS)
  const socket = redis(valid)
  socket.write(`AUTH ada ${token}\r\n`)
  expect(String(await once(socket, 'data'))).toBe('+OK\r\n')
  // Replacing the stored token with an expired copy avoids waiting for the clock.
  const { user: name, ...stored } = host.kv.access.tokenOf(token.split('.')[1]!)!
  await host.kv.admin.changeUsers({ type: 'remove-token', token: stored.id })
  await host.kv.admin.changeUsers({
    type: 'add-token',
    name,
    token: { ...stored, expiresMs: Date.now() - DAY_MS },
  })
  const replies = text(socket)
  socket.write('GET k\r\nQUIT\r\n')
  expect(await replies).toMatch(/^-NOAUTH Authentication required.*of user ada has expired/)
})
