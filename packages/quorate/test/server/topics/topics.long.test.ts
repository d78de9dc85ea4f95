// The topics of a host in this process: its settings, the right of each call, and the end of sign-ins.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import type { ClientDialer, Connection } from '@quorate/core'
import { createRandom, silentLogger, systemClock } from '@quorate/core'
import type { KvAccess, KvRight } from '@quorate/kv'
import type { Log } from '@quorate/log'
import { connectLog } from '@quorate/log'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketDialer } from '@quorate/transport-ws'
import type { NodeOptions } from '../../../src/config/host-options.ts'
import { servedHost, withServe } from '../../../src/cli/host/serve.ts'
import { runHost } from '../../../src/cli/host/run-host.ts'
import type { RunningHost } from '../../../src/cli/host/run-host.ts'
import { withTopics } from '../../../src/cli/topics/connect-topics.ts'
import { TopicAccess } from '../../../src/server/topics/topic-access.ts'
import type { AccessContext } from '../../../src/server/permissions/connection-access.ts'
import { openStore } from '../../../src/index.ts'
import { newToken } from '../../../src/server/auth/tokens.ts'

const ROOT = { type: 'add', name: 'root', admin: true, password: { id: 'p', hash: 'x' } } as const
let data: string
let host: RunningHost
let running: RunningHost | undefined
let dials: number

beforeEach(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-topics-'))
  dials = 0
})
afterEach(async () => {
  await running?.close()
  running = undefined
  await rm(data, { recursive: true, force: true })
})

async function run(flags: string, signInTtlMs?: number): Promise<void> {
  await running?.close()
  running = undefined
  const command = withServe(new Command('serve')).exitOverride()
  const own = ['--data', data, '--client-port', '0', '--peer-port', '0', '--shards', '1']
  command.parse([...own, ...flags.split(' ')], { from: 'user' })
  const settings = servedHost(command.opts<NodeOptions>())
  running = host = await runHost(
    { ...settings, ...(signInTtlMs !== undefined && { signInTtl: signInTtlMs }) },
    silentLogger,
  )
}

async function client(token?: string): Promise<Log> {
  const headers = token === undefined ? undefined : { authorization: `Bearer ${token}` }
  const { dial } = webSocketDialer({ headers })
  const dialer: ClientDialer = { dial: (...given) => (dials++, dial(...given)) }
  const addresses = [host.clientAddress.replace(/client$/, 'topics')]
  const log = await connectLog({ addresses, dialer })
  onTestFinished(() => log.close())
  return log
}

async function user(name: string, ...grants: (readonly [KvRight, string])[]): Promise<Log> {
  const { admin } = host.kv
  await admin.changeUsers({ type: 'add', name })
  for (const [right, key] of grants) {
    const prefix = Buffer.from(`quorate.topic/${key}`).toString('hex')
    await admin.changeUsers({ type: 'grant', name, prefix, rights: [right] })
  }
  const { text, token } = newToken(3_600_000)
  await admin.changeUsers({ type: 'add-token', name, token })
  return client(text)
}

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'done',
    (error: { readonly code: string }) => error.code,
  )

it('each call needs its right', async () => {
  await run('--topics')
  const anonymous = await client()
  await anonymous.createTopic('t')
  await anonymous.append('t', [{ value: 'v' }])
  await host.kv.admin.changeUsers(ROOT)
  const clients = {
    anonymous,
    other: await user('other', ['admin', 't2/']),
    reader: await user('reader', ['read', 't/'], ['write', 't/groups/g2/']),
    member: await user('member', ['read', 't/'], ['write', 't/groups/g/']),
    writer: await user('writer', ['write', 't/']),
    admin: await user('admin', ['admin', 't/']),
  }
  const consume = async (log: Log): Promise<void> => {
    await clients.admin.deleteGroup('t', 'g')
    const consumer = log.consume('t', 'g', () => void consumer.close())
    await consumer.done
  }
  const calls: Record<string, readonly [(log: Log) => Promise<unknown>, string]> = {
    topics: [(log) => log.topics(), 'other reader member writer admin'],
    offsets: [(log) => log.offsets('t'), 'other reader member writer admin'],
    read: [(log) => log.read('t', 0)[Symbol.asyncIterator]().next(), 'reader member admin'],
    lag: [(log) => log.lag('t', 'g'), 'reader member admin'],
    groups: [(log) => log.groups('t'), 'reader member admin'],
    consume: [consume, 'member admin'],
    deleteGroup: [(log) => log.deleteGroup('t', 'g'), 'member admin'],
    resetGroup: [(log) => log.resetGroup('t', 'g', { to: 'first' }), 'member admin'],
    append: [(log) => log.append('t', [{ value: 'v' }]), 'writer admin'],
    createTopic: [(log) => log.createTopic('t'), 'admin'],
    changeTopic: [(log) => log.changeTopic('t', { retention: { ms: 1e9 } }), 'admin'],
    deleteTopic: [(log) => log.deleteTopic('t'), 'admin'],
  }
  for (const [name, [call, may]] of Object.entries(calls)) {
    for (const [who, log] of Object.entries(clients)) {
      const expected = may.split(' ').includes(who) ? 'done' : 'UNAUTHORIZED'
      expect(await codeOf(call(log)), `${name} by ${who}`).toBe(expected)
    }
  }
})

it('an appender cannot delete or reset groups, and joins them only with write for the whole topic', async () => {
  await run('--topics')
  await (await client()).createTopic('t')
  await host.kv.admin.changeUsers(ROOT)
  for (const [name, prefix, joins] of [
    ['wide', 't/', 'done'],
    ['narrow', 't/records/', 'UNAUTHORIZED'],
  ] as const) {
    const log = await user(name, ['read', 't/'], ['write', prefix])
    await log.append('t', [{ value: 'v' }])
    expect(await codeOf(log.deleteGroup('t', 'g'))).toBe('UNAUTHORIZED')
    expect(await codeOf(log.resetGroup('t', 'g', { to: 'next' }))).toBe('UNAUTHORIZED')
    const consumer = log.consume('t', 'g', () => void consumer.close())
    expect(await codeOf(consumer.done)).toBe(joins)
  }
})

it('a client signs in again by itself, until its user is removed', async () => {
  await run('--topics', 200)
  await host.kv.admin.changeUsers(ROOT)
  const log = await user('ada', ['admin', ''])
  await log.createTopic('t')
  let count = 0
  for (const before = dials; dials < before + 2; count++) await log.append('t', [{ value: 'v' }])
  expect(await log.offsets('t')).toMatchObject([{ next: count }])
  await host.kv.admin.changeUsers({ type: 'remove', name: 'ada' })
  expect(await codeOf(log.topics())).toBe('UNAUTHORIZED')
})

it('a host that knows of no users serves topics only while a majority says the same', async () => {
  let nowMs = 0
  const users = vi.fn<() => Promise<readonly object[]>>()
  const access = { isOn: false, onChange: () => () => {} } as unknown as KvAccess
  const topics = new TopicAccess({
    kv: { access, admin: { users } } as unknown as AccessContext['kv'],
    clock: { ...systemClock(), now: () => nowMs },
    random: createRandom(1),
    callerOf: () => undefined,
    signInTtlMs: 1,
  })
  const read = (): Promise<string> =>
    codeOf(topics.authorize({ operation: 'read', topic: 't' }, {} as Connection))
  users.mockResolvedValue([{ name: 'root' }])
  expect(await read()).toBe('UNAVAILABLE')
  users.mockResolvedValue([])
  expect(await read()).toBe('done')
  users.mockRejectedValue(new Error('no quorum'))
  nowMs = 29_999
  expect(await read()).toBe('done')
  nowMs = 30_000
  expect(await read()).toBe('UNAVAILABLE')
})

it('a host outside the topic hosts has none, and the command says so', async () => {
  await run('--topics --topic-hosts b')
  const options = { connect: host.clientAddress, data, timeout: 10_000 }
  await expect(withTopics(options, 't', (log) => log.topics())).rejects.toMatchObject({
    code: 'NOT_SUPPORTED',
    message: expect.stringContaining('--topics'),
  })
})

it('a host is ready before the other topic hosts', async () => {
  await run('--topics --topic-hosts a,b,c')
  await host.kv.put('k', 'v')
  await host.kv.admin.placement()
  // The store has further groups, which get their leaders later.
  const readiness = async (): Promise<unknown> => (await fetch(`${host.dashboard}/readyz`)).json()
  await expect.poll(readiness, { timeout: 500_000 }).toEqual({ ready: true, reasons: [] })
})

it('the topic hosts can change, and need a disk', async () => {
  await expect(run('--topics --storage memory')).rejects.toThrow('topics are kept on disk')
  await run('--topics')
  await (await client()).createTopic('t')
  await run('--topics --topic-hosts a,b,c')
  expect(await (await client()).topics()).toMatchObject([{ name: 't' }])
})

it('openStore keeps topics across a restart, and serves them on its client port', async () => {
  await expect(openStore({ storage: memoryStorage(), topics: true })).rejects.toThrow(
    'topics need a directory',
  )
  const offsets = (connect: string | undefined) =>
    withTopics({ connect: connect as string, data, timeout: 10_000 }, 't', (log) =>
      log.offsets('t'),
    )
  for (const next of [1, 2]) {
    await using store = await openStore({ data, shards: 1, clients: 0, topics: true })
    await store.topics.createTopic('t')
    await store.topics.append('t', [{ value: 'v' }])
    expect(await offsets(store.clientAddress)).toMatchObject([{ next }])
  }
  await using without = await openStore({ data, clients: 0 })
  await expect(offsets(without.clientAddress)).rejects.toThrow('no topics are served')
})
