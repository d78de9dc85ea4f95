// Redis clients of a store with users: each command with what it needs, by the list of commands of the server, and
// what signing in changes on a connection.
import type { KvCaller, KvRight } from '@quorate/kv'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { commands } from '../src/commands/table.ts'
import { serveRedis } from '../src/index.ts'
import type { RedisServer } from '../src/index.ts'
import { encodeCommand, rawClient } from '@quorate/test-support/resp/raw-client'
import type { RawClient } from '@quorate/test-support/resp/raw-client'
import { openStore } from './support/store.ts'

type Opened = Awaited<ReturnType<typeof openStore>>

const PASSWORD = 'the right one'
const RIGHTS: Readonly<Record<string, readonly KvRight[]>> = {
  none: [],
  read: ['read'],
  write: ['write'],
  both: ['read', 'write'],
}
const USERS = Object.keys(RIGHTS)
const ALL = 'none read write both'
const READ = 'read both'
const WRITE = 'write both'
const BOTH = 'both'

/** Each command with its words, and the users that may do it on keys that begin with `k`. */
const CASES: Readonly<Record<string, readonly [words: string, may: string]>> = {
  get: ['k', READ],
  strlen: ['k', READ],
  getrange: ['k 0 1', READ],
  substr: ['k 0 1', READ],
  mget: ['k k2', READ],
  exists: ['k', READ],
  touch: ['k', READ],
  type: ['k', READ],
  ttl: ['k', READ],
  pttl: ['k', READ],
  expiretime: ['k', READ],
  pexpiretime: ['k', READ],
  scan: ['0 MATCH k*', READ],
  keys: ['k*', READ],
  watch: ['k', READ],
  set: ['k v', WRITE],
  setex: ['k 100 v', WRITE],
  psetex: ['k 100000 v', WRITE],
  mset: ['k v', WRITE],
  del: ['k2', WRITE],
  unlink: ['k2', WRITE],
  setnx: ['k v', BOTH],
  getset: ['k v', BOTH],
  getdel: ['k2', BOTH],
  getex: ['k', BOTH],
  append: ['k v', BOTH],
  setrange: ['k 0 v', BOTH],
  msetnx: ['k v', BOTH],
  incr: ['kn', BOTH],
  decr: ['kn', BOTH],
  incrby: ['kn 1', BOTH],
  decrby: ['kn 1', BOTH],
  incrbyfloat: ['kn 1', BOTH],
  expire: ['k 100', BOTH],
  pexpire: ['k 100000', BOTH],
  expireat: ['k 9999999999', BOTH],
  pexpireat: ['k 9999999999999', BOTH],
  persist: ['k', BOTH],
  rename: ['k3 k4', BOTH],
  renamenx: ['k3 k4', BOTH],
  eval: ["return(redis.call('set',KEYS[1],'v')) 1 k", BOTH],
  eval_ro: ["return(redis.call('get','k')) 0", READ],
  evalsha: ['0 1 k', READ],
  evalsha_ro: ['0 1 k', READ],
  script: ['EXISTS 0', ALL],
  flushdb: ['', ''],
  flushall: ['', ''],
  dbsize: ['', ALL],
  randomkey: ['', ''],
  multi: ['', ALL],
  discard: ['', ALL],
  exec: ['', ALL],
  unwatch: ['', ALL],
  ping: ['', ALL],
  echo: ['x', ALL],
  client: ['ID', ALL],
  select: ['0', ALL],
  time: ['', ALL],
  readonly: ['', ALL],
  readwrite: ['', ALL],
  command: ['COUNT', ALL],
  info: ['', ALL],
  config: ['GET *', ALL],
  cluster: ['MYID', ALL],
  // They end what the connection has signed in as.
  auth: ['x', ALL],
  hello: ['3', ALL],
  reset: ['', ALL],
  quit: ['', ALL],
}

let store: Opened
let server: RedisServer
const clients = new Map<string, RawClient>()

async function signIn(user: string, password: string): Promise<KvCaller | undefined> {
  return password === PASSWORD ? { user, address: '' } : undefined
}

beforeAll(async () => {
  store = await openStore({ managed: { intervalMs: 50 } })
  const { admin } = store.kv
  const password = { id: 'p', hash: 'x' }
  await admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  await admin.changeUsers({ type: 'add', name: 'default' })
  for (const [name, rights] of Object.entries(RIGHTS)) {
    await admin.changeUsers({ type: 'add', name })
    if (rights.length > 0) await admin.changeUsers({ type: 'grant', name, prefix: '6b', rights })
  }
  server = await serveRedis(store.kv, { port: 0, signIn, timeoutMs: 60_000 })
  for (const user of USERS) {
    const client = await rawClient(server.port)
    await client.send('AUTH', user, PASSWORD)
    clients.set(user, client)
  }
})

afterAll(async () => {
  for (const client of clients.values()) client.socket.destroy()
  await server.close()
  await store[Symbol.asyncDispose]()
})

describe('a command', () => {
  it('has a line here', () => {
    expect(Object.keys(CASES).sort()).toEqual([...commands.keys()].sort())
  })

  const onKeys = Object.entries(CASES).filter(
    ([name]) => !['auth', 'hello', 'reset', 'quit'].includes(name),
  )
  it.each(onKeys)('%s needs its rights', async (name, [words, may]) => {
    const allowed: string[] = []
    for (const [user, client] of clients) {
      const reply = await client.send(name, ...words.split(' ').filter((word) => word !== ''))
      if (!String(reply).startsWith('-NOPERM')) allowed.push(user)
      if (name === 'multi') await client.send('DISCARD')
      if (name === 'watch') await client.send('UNWATCH')
    }
    expect(allowed.join(' ')).toBe(may)
  })

  it('needs the rights for all of its keys, and for all that a pattern can find', async () => {
    const client = clients.get('both') as RawClient
    for (const words of [
      ['MGET', 'k', 'other'],
      ['MSET', 'k', 'v', 'other', 'v'],
      ['DEL', 'other'],
      ['KEYS', '*'],
      ['SCAN', '0'],
      ['WATCH', 'other'],
      ['RENAME', 'k', 'other'],
      ['SCRIPT', 'FLUSH'],
      ['EVAL', "return redis.call('get', 'other')", '0'],
      ['EVAL', "return redis.pcall('set', 'other', 'v')", '0'],
      ['EVAL', "return redis.call('keys', '*')", '0'],
    ]) {
      expect([words, await client.send(...words)]).toEqual([
        words,
        expect.stringMatching(/^-NOPERM user both has no permission/),
      ])
    }
  })

  it('is refused in a transaction, and so is the transaction', async () => {
    const client = clients.get('read') as RawClient
    await client.send('MULTI')
    expect(await client.send('SET', 'k', 'v')).toMatch(/^-NOPERM/)
    expect(await client.send('EXEC')).toMatch(/^-EXECABORT/)
    // A right that is taken away before the end counts too.
    const change = { name: 'read', prefix: '6b', rights: ['write'] } as const
    await store.kv.admin.changeUsers({ type: 'grant', ...change })
    await client.send('MULTI')
    expect(await client.send('SET', 'k', 'changed')).toBe('+QUEUED')
    await store.kv.admin.changeUsers({ type: 'revoke', ...change })
    expect(await client.send('EXEC')).toMatch(/^-NOPERM/)
    expect((await store.kv.get('k'))?.text()).not.toBe('changed')
  })
})

describe('a connection', () => {
  it('can do nothing before it has signed in, nor after a wrong password', async () => {
    using client = await rawClient(server.port)
    for (const words of [['GET', 'k'], ['PING'], ['CLIENT', 'LIST'], ['HELLO', '3']]) {
      expect(await client.send(...words)).toMatch(/^-NOAUTH/)
    }
    expect(await client.send('AUTH', 'both', 'wrong')).toMatch(/^-WRONGPASS/)
    expect(await client.send('AUTH', PASSWORD)).toBe('+OK')
    expect(await client.send('GET', 'k')).toMatch(/^-NOPERM/)
    expect(await client.send('RESET')).toBe('+RESET')
    expect(await client.send('GET', 'k')).toMatch(/^-NOAUTH/)
    expect(await client.send('HELLO', '2', 'AUTH', 'both', PASSWORD)).toContain('$redis')
    expect(await client.send('GET', 'k')).not.toMatch(/^-/)
  })

  it('signs in before the commands that were sent right behind', async () => {
    using client = await rawClient(server.port)
    const both = [
      ['AUTH', 'both', PASSWORD],
      ['GET', 'k'],
    ].map((words) => encodeCommand(words))
    client.socket.write(Buffer.concat(both))
    expect(await client.reply()).toBe('+OK')
    expect(await client.reply()).not.toMatch(/^-/)
  })

  it('has to sign in again once its user is removed', async () => {
    const { admin } = store.kv
    await admin.changeUsers({ type: 'add', name: 'brief' })
    using client = await rawClient(server.port)
    await client.send('AUTH', 'brief', PASSWORD)
    expect(await client.send('PING')).toBe('+PONG')
    await admin.changeUsers({ type: 'remove', name: 'brief' })
    for (const name of ['PING', 'INFO', 'DBSIZE']) {
      expect(await client.send(name)).toMatch(/^-NOAUTH/)
    }
  })

  it('sees those of its own user alone', async () => {
    const list = String(await clients.get('read')?.send('CLIENT', 'LIST'))
    expect(list).toContain('user=read')
    expect(list).not.toMatch(/user=(?!read)/)
  })

  it('cannot sign in where the server has no way to', async () => {
    await using closed = await serveRedis(store.kv, { port: 0, password: 'old password' })
    using client = await rawClient(closed.port)
    expect(await client.send('AUTH', 'old password')).toMatch(/^-WRONGPASS/)
    expect(await client.send('GET', 'k')).toMatch(/^-NOAUTH/)
  })
})

it('FLUSHALL by an administrator deletes the keys and keeps the users', async () => {
  using client = await rawClient(server.port)
  await client.send('AUTH', 'root', PASSWORD)
  await client.send('SET', 'k', 'v')
  expect(await client.send('FLUSHALL')).toBe('+OK')
  expect(await clients.get('read')?.send('GET', 'k')).toBe('$-1')
})

it('a script does not change the Lua state of another user', async () => {
  await clients.get('none')?.send('EVAL', 'cjson.encode_number_precision(1)', '0')
  expect(await clients.get('read')?.send('EVAL', 'return cjson.encode(123)', '0')).toBe('$123')
})

it('a SCAN cursor works on all connections of its user, and for no other user', async () => {
  await clients.get('both')?.send('MSET', 'k-secret', '1', 'k-trailing', '2')
  const [first] = (await clients.get('read')!.send('SCAN', '0', 'MATCH', 'k-*', 'COUNT', '1')) as [
    string,
  ]
  const cursor = first.slice(1)
  expect(await clients.get('none')?.send('SCAN', cursor)).toMatch(/^-ERR invalid cursor/)
  using second = await rawClient(server.port)
  await second.send('AUTH', 'read', PASSWORD)
  expect(await second.send('SCAN', cursor, 'MATCH', 'k-*')).toEqual(['$0', ['$k-trailing']])
})
