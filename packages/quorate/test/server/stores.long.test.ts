// Custom stores on the client port: the remote client, HTTP and the CLI, with and without users.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gatewayOf } from '@quorate/cluster/internal'
import type { KvRight } from '@quorate/kv'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketDialer } from '@quorate/transport-ws'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { connectStore, defineStore, openStore } from '../../src/index.ts'
import type { ConnectStoreOptions, Store } from '../../src/index.ts'
import { hashPassword } from '../../src/server/auth/passwords.ts'
import { newToken } from '../../src/server/auth/tokens.ts'
import { ask } from './http/rig.ts'

const PAGE = 'http://localhost:3000'
const seats = defineStore({
  name: 'seats',
  shards: 2,
  initial: { holds: {} as Record<string, string> },
  commands: {
    hold(state, seat: string) {
      if (state.holds[seat]) throw Object.assign(new Error(`${seat} is taken`), { code: 'TAKEN' })
      return (state.holds[seat] = this.user ?? 'nobody')
    },
  },
  queries: {
    holder: (state, seat: string) => state.holds[seat],
    large: () => 'x'.repeat(1_000_000),
    me() {
      return this.user
    },
  },
})

let store: Store
beforeEach(async () => {
  store = await openStore({
    storage: memoryStorage(),
    shards: 1,
    stores: [seats],
    storeOrigins: [PAGE],
    clients: 0,
    http: true,
  })
})
afterEach(() => store.close())

async function connect(options?: ConnectStoreOptions, address = store.clientAddress!) {
  const client = await connectStore(seats, address, options)
  onTestFinished(() => client.close())
  return client
}

async function http(path: string, body?: string, more: object = {}): Promise<[number, unknown]> {
  const headers = { 'content-type': 'application/json', ...more }
  const port = Number(new URL(store.clientAddress!).port)
  const answer = await ask(port, body === undefined ? 'GET' : 'POST', `/v1/stores${path}`, {
    headers,
    ...(body && { body }),
  })
  return [answer.status, answer.json()]
}

const grant = (name: string, right: KvRight, of = 'seats') => ({
  name,
  rights: [right],
  prefix: Buffer.from(`quorate.store/${of}/`).toString('hex'),
})

async function user(name: string, right: KvRight, of?: string): Promise<string> {
  const { admin, access } = store.kv
  if (!access.isOn)
    await admin.changeUsers({
      type: 'add',
      name: 'root',
      admin: true,
      password: await hashPassword('pässword:long'),
    })
  const { text, token } = newToken(3_600_000)
  await admin.changeUsers({ type: 'add', name })
  await admin.changeUsers({ type: 'grant', ...grant(name, right, of) })
  await admin.changeUsers({ type: 'add-token', name, token })
  return text
}

const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
const outcome = (call: Promise<unknown>): Promise<unknown> =>
  call.catch(({ code }: { code: string }) => code)

it('a remote client gets results, errors, and more responses than its connection queues', async () => {
  const seat = (await connect({}, `${store.clientAddress}/client`)).key('1A')
  expect([await seat.hold('1A'), await outcome(seat.hold('1A'))]).toEqual(['nobody', 'TAKEN'])
  expect(await store.use(seats).key('1A').holder('1A')).toBe('nobody')
  expect(await outcome(seat.hold('x'.repeat(17_000_000)))).toBe('LIMIT_EXCEEDED')
  expect(await Promise.all(Array.from({ length: 12 }, () => seat.large()))).toHaveLength(12)
})

it('connectStore refuses invalid options, other paths, unlisted origins and hosts without stores', async () => {
  for (const options of [
    { user: 'ada' },
    { token: 'a\nb' },
    { token: 't', dialer: webSocketDialer() },
    { tokn: 't' },
  ])
    expect(await outcome(connect(options as ConnectStoreOptions))).toBe('INVALID_OPTIONS')
  expect(await outcome(connect({}, `${store.clientAddress}/other`))).toBe('NOT_SUPPORTED')
  const from = (origin: string) => connect({ dialer: webSocketDialer({ headers: { origin } }) })
  await from(PAGE)
  expect(await outcome(from('http://localhost:3001'))).toBe('UNAUTHORIZED')
  await user('ada', 'read')
  await expect(from(PAGE)).rejects.toThrow('credentials are missing')
  await store.close()
  await expect(openStore({ storage: memoryStorage(), storeOrigins: [`${PAGE}/`] })).rejects.toThrow(
    'without a path',
  )
  store = await openStore({ storage: memoryStorage(), shards: 1, clients: 0 })
  await expect(connect()).rejects.toThrow(/runs no custom stores: .* --stores/)
  await expect(connectStore(seats, 'http://127.0.0.1:1')).rejects.toThrow('must begin with ws://')
})

it('commands need write, queries and subscriptions need read, and functions know their caller', async () => {
  const [anonymous, no] = [await connect(), 'UNAUTHORIZED']
  const cases = [
    [await user('reader', 'read'), [no, 'reader', 'reader', 403, 'reader']],
    [await user('writer', 'write'), ['writer', no, no, 'writer', 403]],
    [await user('other', 'admin', 'seats2'), [no, no, no, 403, 403]],
  ] as const
  for (const [token, expected] of cases) {
    const client = await connect({ token })
    const viaHttp = (name: string): Promise<unknown> =>
      http(`/seats/${name}?shard=0`, '["2A"]', bearer(token)).then(
        ([status, body]) => (body as { value?: string }).value ?? status,
      )
    const first = client.watch
      .shard(0)
      .me()
      .next()
      .then(({ value }) => value as string)
    const calls = [
      client.shard(0).hold('1A'),
      client.shard(0).me(),
      first,
      viaHttp('hold'),
      viaHttp('me'),
    ]
    expect(await Promise.all(calls.map(outcome))).toEqual(expected)
  }
  const root = await connect({ user: 'root', password: 'pässword:long' })
  expect((await root.watch.all().me().next()).value).toEqual(['root', 'root'])
  expect([
    await outcome(anonymous.shard(0).me()),
    await outcome(connect()),
    (await http(''))[0],
  ]).toEqual([no, no, 401])
})

it.each(['revoke', 'remove'] as const)(
  'subscriptions get no result after "user %s"',
  async (type) => {
    const token = await user('ada', 'read')
    const results = (await connect({ token })).watch.key('1A').holder('1A')
    const url = `${store.httpAddress}/v1/stores/seats/holder?key=1A&args=["1A"]&watch`
    const events = await fetch(url, { headers: bearer(token) })
    await results.next()
    const next = outcome(results.next())
    await store.kv.admin.changeUsers(
      type === 'remove' ? { type, name: 'ada' } : { type, ...grant('ada', 'read') },
    )
    await store.use(seats).key('1A').hold('1A')
    expect(await next).toBe('UNAUTHORIZED')
    expect(await events.text()).toMatch(
      /^event: value\ndata: {}\n\nevent: failure\ndata: {"code":"UNAUTHORIZED"/,
    )
  },
)

it("HTTP calls share a session, and a function's own error has status 422", async () => {
  const send = vi.spyOn(gatewayOf(store.use(seats)), 'commands')
  expect(await http('/seats/hold?key=1A', '["1A"]')).toEqual([200, { value: 'nobody' }])
  send.mockClear()
  expect(await http('/seats/hold?key=1A', '["1A"]')).toEqual([
    422,
    {
      error: {
        code: 'APPLICATION_ERROR',
        message: '1A is taken',
        cause: { name: 'Error', code: 'TAKEN' },
      },
    },
  ])
  expect(send).toHaveBeenCalledOnce()
  const value = (await store.use(seats).all().holder('1A')).map((one) => one ?? null)
  expect(await http('/seats/holder?all&args=["1A"]')).toEqual([200, { value }])
  expect(await http('')).toMatchObject([200, { stores: [{ name: 'seats', commands: ['hold'] }] }])
})

it('HTTP refuses invalid calls, and commands by GET, from forms and from other origins', async () => {
  const hold = '/seats/hold?shard=0'
  const cases: [number, ...Parameters<typeof http>][] = [
    [400, `${hold}&args=["1A"]`],
    [400, hold, '["1A"]', { 'content-type': 'text/plain' }],
    [403, hold, '["1A"]', { origin: PAGE }],
    [400, hold, '"1A"'],
    [400, hold, '[1e999]'],
    [400, '/seats/hold?all', '["1A"]'],
    [400, '/seats/me'],
    [400, '/seats/me?shard=2'],
    [400, '/seats/me?shard=0&key=a'],
    [400, '/seats/constructor?shard=0'],
    [404, '/seat/me?shard=0'],
  ]
  for (const [status, ...call] of cases)
    expect([call, (await http(...call))[0]]).toEqual([call, status])
  expect(await store.use(seats).shard(0).holder('1A')).toBeUndefined()
})

it('the CLI lists, calls and watches a store without its definition', async () => {
  const bin = fileURLToPath(new URL('../../bin/quorate.mjs', import.meta.url))
  const cli = (line: string): Promise<unknown> =>
    outcome(
      promisify(execFile)(process.execPath, [
        bin,
        'stores',
        ...line.split(' '),
        '--connect',
        store.clientAddress!,
      ]).then(({ stdout }) => stdout),
    )
  expect(await cli('list')).toMatch(/seats +1 +2 +hold +holder, large, me/)
  expect(await cli('call seats hold 1A --key 1A')).toBe('"nobody"\n')
  expect(await store.use(seats).key('1A').holder('1A')).toBe('nobody')
  expect(await cli('watch seats holder "1A" --key 1A --count 1 --json')).toBe(
    '{"value":"nobody"}\n',
  )
  expect([
    await cli('call seats hold 1A --key 1A'),
    await cli('watch seats hold --shard 0'),
  ]).toEqual([1, 2])
  const args = `stores call seats hold 1A --key 1A --json --connect ${store.clientAddress}`.split(
    ' ',
  )
  await expect(promisify(execFile)(process.execPath, [bin, ...args])).rejects.toThrow(
    /APPLICATION_ERROR.*"cause":\{"name":"Error"/,
  )
})

it("a page runs as the user that it presents, never with the browser's cached password", async () => {
  const token = await user('ada', 'read')
  const me = (headers: Record<string, string>): Promise<unknown> =>
    outcome(
      connect({ dialer: webSocketDialer({ headers }) }).then((client) => client.shard(0).me()),
    )
  const authorization = `Basic ${Buffer.from('root:pässword:long').toString('base64')}`
  expect(await me({ authorization })).toBe('root')
  expect(await me({ authorization, origin: PAGE })).toBe('UNAUTHORIZED')
  expect(await me({ ...bearer(token), origin: PAGE })).toBe('ada')
})

it('commands are to be resent alone if the name of their user takes their batch over the size limit', async () => {
  const name = 'n'.repeat(64)
  const gateway = gatewayOf(store.use(seats))
  const call = JSON.stringify({
    type: 'call',
    session: '1-1',
    seq: 1,
    floor: 1,
    name: 'hold',
    args: { 0: 'x'.repeat(524_180), length: 1 },
  })
  expect(await gateway.commands(name, 0, [call, call], {})).toEqual(['-', '-'])
})

it('an HTTP subscription to all shards has null for undefined', async () => {
  await store.use(seats).shard(1).hold('1A')
  const { body } = await fetch(`${store.httpAddress}/v1/stores/seats/holder?all&args=["1A"]&watch`)
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader()
  expect((await reader.read()).value).toBe('event: value\ndata: {"value":[null,"nobody"]}\n\n')
  await reader.cancel()
})

it('a POST with an Idempotency-Key runs once for each user, and its reuse logs one warning', async () => {
  using warn = vi.spyOn(store.kv.cluster!.host.logger, 'warn')
  const warnings = () => warn.mock.calls.filter(([, text]) => text.includes('Idempotency-Key'))
  const [ada, bob] = [await user('ada', 'write'), await user('bob', 'write')]
  const hold = (token: string, key: string, body = '["1A"]') =>
    http('/seats/hold?key=1A', body, { ...bearer(token), 'idempotency-key': key })
  for (const key of ['one', 'one', '"one"'])
    expect(await hold(ada, key)).toEqual([200, { value: 'ada' }])
  expect(warnings()).toEqual([])
  for (const body of ['["2A"]', '["3A"]'])
    expect(await hold(ada, 'one', body)).toMatchObject([409, { error: { code: 'CONFLICT' } }])
  expect(warnings()).toEqual([
    [{ alarm: 'idempotency-key', store: 'seats', function: 'hold' }, expect.any(String)],
  ])
  expect(await hold(bob, 'one')).toMatchObject([422, { error: { cause: { code: 'TAKEN' } } }])
  expect((await hold(ada, 'x'.repeat(2_000)))[0]).toBe(400)
})

it('an HTTP argument with an integer that would be rounded is refused', async () => {
  const statusOf = async (number: string) => (await http('/seats/holder?key=1A', `[${number}]`))[0]
  expect(await statusOf('{"id":9007199254740993}')).toBe(400)
  for (const exact of ['9007199254740992', '"9007199254740993"', '1.0000000000000001e+23'])
    expect(await statusOf(exact)).toBe(200)
})
