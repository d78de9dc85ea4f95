// HTTP with users: each operation of the API and of the dashboard with the rights that it needs, by the list of
// routes, and the ways to sign in.
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { QuorateError } from '@quorate/core'
import type { KvRight } from '@quorate/kv'
import { routes } from '../../../src/server/http/api.ts'
import { hashPassword } from '../../../src/server/auth/passwords.ts'
import { newToken } from '../../../src/server/auth/tokens.ts'
import type { Rig, Sent } from './rig.ts'
import { blobRig } from './rig.ts'

const RIGHTS: Readonly<Record<string, readonly KvRight[]>> = {
  none: [],
  read: ['read'],
  write: ['write'],
  both: ['read', 'write'],
}
const PASSWORD = 'correct horse: ü'
const HOUR = 3_600_000
const json = { 'content-type': 'application/json' }

let rig: Rig
const tokens = new Map<string, string>()

const bearer = (token: string): Sent => ({ headers: { authorization: `Bearer ${token}` } })
const basic = (user: string, password: string): Sent => {
  const text = Buffer.from(`${user}:${password}`).toString('base64')
  return { headers: { authorization: `Basic ${text}` } }
}

/** The status of an answer, whose body may have no end. */
async function statusOf(
  method: string,
  path: string,
  { headers, body = '' }: Sent,
): Promise<number> {
  const length = { 'content-length': Buffer.byteLength(body) }
  const options = { port: rig.port, host: '127.0.0.1', method, path, agent: false }
  const call = request({ ...options, headers: { ...headers, ...length } })
  call.end(body)
  const [response] = (await once(call, 'response')) as [IncomingMessage]
  response.destroy()
  return response.statusCode ?? 0
}

beforeAll(async () => {
  rig = await blobRig()
  const { admin } = rig.store.kv
  const password = await hashPassword(PASSWORD)
  await admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  for (const [name, rights] of Object.entries(RIGHTS)) {
    await admin.changeUsers({ type: 'add', name })
    for (const prefix of ['k/', 'quorate.blob/b/', 'quorate.store/s/'].map((text) =>
      Buffer.from(text).toString('hex'),
    ))
      if (rights.length > 0) await admin.changeUsers({ type: 'grant', name, prefix, rights })
  }
  for (const name of [...Object.keys(RIGHTS), 'root']) {
    const { text, token } = newToken(HOUR)
    await admin.changeUsers({ type: 'add-token', name, token })
    tokens.set(name, text)
  }
})
afterAll(() => rig.close())

const ALL = 'none read write both root'
const READ = 'read both root'
const WRITE = 'write both root'

/** Each operation with a request on keys that begin with `k/`, and the users that may make it. */
const CASES: Readonly<Record<string, readonly [path: string, may: string, sent?: Sent]>> = {
  'GET /v1/kv': ['/v1/kv?prefix=k/', READ],
  'GET /v1/count': ['/v1/count?prefix=k/', READ],
  'GET /v1/kv/{key}': ['/v1/kv/k/1', READ],
  'PUT /v1/kv/{key}': ['/v1/kv/k/1', WRITE, { body: 'v' }],
  'DELETE /v1/kv/{key}': ['/v1/kv/k/1', WRITE],
  'POST /v1/txn': [
    '/v1/txn',
    WRITE,
    { headers: json, body: '{"do": [{"type": "put", "key": "k/1", "value": "v"}]}' },
  ],
  'GET /v1/watch': ['/v1/watch?prefix=k/', READ],
  'GET /v1/blobs': ['/v1/blobs?prefix=b/', READ],
  'GET /v1/blobs/{name}': ['/v1/blobs/b/1', READ],
  'PUT /v1/blobs/{name}': ['/v1/blobs/b/1', WRITE, { body: 'v' }],
  'DELETE /v1/blobs/{name}': ['/v1/blobs/b/1', WRITE],
  'POST /v1/blob-gc/resume': ['/v1/blob-gc/resume', 'root'],
  'GET /v1/store-keys/{store}': ['/v1/store-keys/s', READ],
  'GET /v1/stores': ['/v1/stores', ALL],
  'GET /v1/stores/{store}/{function}': ['/v1/stores/s/f', READ],
  'POST /v1/stores/{store}/{function}': ['/v1/stores/s/f', WRITE, { headers: json, body: '[]' }],
  'GET /': ['/', ALL],
  'GET /metrics': ['/metrics', ALL],
  'GET /api/cluster': ['/api/cluster', ALL],
  'GET /api/key': ['/api/key?key=k/1', READ],
  'POST /api/key': ['/api/key', WRITE, { headers: json, body: '{"key": "k/1", "value": "v"}' }],
  'GET /api/hosts': ['/api/hosts?id=a', 'root'],
  'POST /api/hosts': ['/api/hosts', 'root', { headers: json, body: '{}' }],
  'DELETE /api/hosts': ['/api/hosts', 'root', { headers: json, body: '{}' }],
}

describe('an operation', () => {
  it('of the API has a line here', () => {
    const named = Object.keys(CASES).filter((name) => name.includes(' /v1/'))
    expect(named.sort()).toEqual(routes.map(({ method, path }) => `${method} ${path}`).sort())
  })

  it.each(Object.entries(CASES))('%s needs its rights', async (name, [path, may, sent = {}]) => {
    const [method = ''] = name.split(' ')
    expect(await statusOf(method, path, sent)).toBe(401)
    const allowed: string[] = []
    for (const [user, token] of tokens) {
      const headers = { ...sent.headers, ...bearer(token).headers }
      if ((await statusOf(method, path, { ...sent, headers })) !== 403) allowed.push(user)
    }
    expect(allowed.join(' ')).toBe(may)
  })

  it.each(['/v1/blobs', '/v1/blobs/k/1', '/v1/kv/blobs/default/store'])(
    'on %s is outside a blob permission',
    async (path) => {
      expect(await statusOf('GET', path, bearer(tokens.get('both') ?? ''))).toBe(403)
    },
  )

  it('on other keys is refused with the words of the store', async () => {
    const answer = await rig.ask('GET', '/v1/kv/other', bearer(tokens.get('both') ?? ''))
    expect(answer.json()).toEqual({
      error: { code: 'UNAUTHORIZED', message: 'user both has no permission to read "other"' },
    })
  })
})

describe('a client', () => {
  it('signs in with a name and password, or a token in its place', async () => {
    expect((await rig.ask('GET', '/v1/kv/x', basic('root', PASSWORD))).status).toBe(404)
    expect((await rig.ask('GET', '/v1/kv', basic('root', tokens.get('root') ?? ''))).status).toBe(
      200,
    )
    for (const wrong of [
      basic('root', 'wrong'),
      basic('none', PASSWORD),
      basic('gone', PASSWORD),
      basic('none', tokens.get('root') ?? ''),
      bearer('wrong'),
      bearer(`${tokens.get('root')}x`),
      { headers: { authorization: 'Digest x' } },
    ]) {
      const answer = await rig.ask('GET', '/v1/kv', wrong)
      expect([answer.status, answer.headers['www-authenticate']]).toEqual([
        401,
        'Basic realm="quorate", charset="UTF-8"',
      ])
    }
  })

  it('is out once its token or password is no more', async () => {
    const { admin } = rig.store.kv
    const over = newToken(-1)
    await admin.changeUsers({ type: 'add-token', name: 'root', token: over.token })
    expect((await rig.ask('GET', '/v1/kv', bearer(over.text))).status).toBe(401)
    const short = newToken(HOUR)
    await admin.changeUsers({ type: 'add-token', name: 'root', token: short.token })
    expect((await rig.ask('GET', '/v1/kv', bearer(short.text))).status).toBe(200)
    await admin.changeUsers({ type: 'remove-token', token: short.token.id })
    expect((await rig.ask('GET', '/v1/kv', bearer(short.text))).status).toBe(401)
    const next = await hashPassword('another one')
    await admin.changeUsers({ type: 'password', name: 'root', password: next })
    expect((await rig.ask('GET', '/v1/kv', basic('root', PASSWORD))).status).toBe(401)
    expect((await rig.ask('GET', '/v1/kv', basic('root', 'another one'))).status).toBe(200)
  })

  it('of another site tries no passwords', async () => {
    const headers = { ...basic('root', 'another one').headers, host: 'evil.example' }
    expect((await rig.ask('GET', '/v1/kv', { headers })).status).toBe(403)
  })

  it('that is a probe needs none', async () => {
    expect(await statusOf('GET', '/livez', {})).toBe(200)
    expect(await statusOf('GET', '/readyz', {})).toBe(200)
  })
})

it('serves metrics but no keys to the last known users while they cannot be confirmed', async () => {
  const { access, admin } = rig.store.kv
  const [reader, other] = [newToken(HOUR), newToken(HOUR)]
  for (const { token } of [reader, other])
    await admin.changeUsers({ type: 'add-token', name: 'read', token })
  expect(await statusOf('GET', '/metrics', bearer(reader.text))).toBe(200)
  const cutOff = vi.spyOn(access, 'tokenOf').mockImplementation(() => {
    throw new QuorateError('UNAVAILABLE', 'no majority')
  })
  try {
    expect(await statusOf('GET', '/metrics', bearer(reader.text))).toBe(200)
    expect(await statusOf('GET', '/metrics', bearer(other.text))).toBe(200)
    expect(await statusOf('GET', '/metrics', {})).toBe(401)
    expect(await statusOf('GET', '/v1/kv/k/1', bearer(reader.text))).toBe(503)
    await admin.changeUsers({ type: 'remove-token', token: reader.token.id })
    expect(await statusOf('GET', '/metrics', bearer(reader.text))).toBe(503)
  } finally {
    cutOff.mockRestore()
  }
})

it('drops the expired tokens of a user that gets a new one', async () => {
  const { admin } = rig.store.kv
  await admin.changeUsers({ type: 'add', name: 'daily' })
  const made = [HOUR, -HOUR, HOUR].map((lifetimeMs) => newToken(lifetimeMs).token)
  for (const token of made) await admin.changeUsers({ type: 'add-token', name: 'daily', token })
  const daily = (await admin.users()).find(({ name }) => name === 'daily')
  expect(daily?.tokens.map(({ id }) => id)).toEqual([made[0]?.id, made[2]?.id])
})

it('gives no token an id that looks like an option', () => {
  const ids = Array.from({ length: 2_000 }, () => newToken(HOUR).token.id)
  expect(ids.filter((id) => id.startsWith('-'))).toEqual([])
})
