// Timers and errors of a custom store as an operator sees them: the CLI, the console's routes and the log.
import { memoryStorage } from '@quorate/storage-memory'
import { afterAll, expect, it, vi } from 'vitest'
import { ApplicationError, defineStore, openStore, withTasks } from '../../src/index.ts'
import { createLogger } from '../../src/output/log.ts'
import { hashPassword } from '../../src/server/auth/passwords.ts'
import { newToken } from '../../src/server/auth/tokens.ts'
import { runInProcess } from './in-process.ts'

const jobs = defineStore({
  name: 'jobs',
  shards: 3,
  initial: {},
  commands: {
    set(_, id: string, delayMs: number = 1e18) {
      this.schedule(id, delayMs, 'nightly')
    },
    nightly() {
      throw new TypeError('x'.repeat(5_000))
    },
    refuse() {
      throw new ApplicationError('no', { code: 409, details: { free: 1 } })
    },
  },
})
const mails = defineStore({
  name: 'mails',
  shards: 1,
  perKey: {},
  commands: {
    send(_, how: string) {
      this.task(how, [], { id: 'mail', attempts: 1 })
    },
  },
})
const mailTasks = {
  bounce: () => Promise.reject(new Error('bounced')),
  hang(this: { signal: AbortSignal }) {
    return new Promise((resolve) => this.signal.addEventListener('abort', resolve))
  },
}
const log: string[] = []
const store = await openStore({
  storage: memoryStorage(),
  shards: 1,
  clients: 0,
  http: true,
  stores: [jobs, withTasks(mails, mailTasks)],
  host: { logger: createLogger('warn', {}, (line) => void log.push(line)) },
})
afterAll(() => {
  vi.unstubAllEnvs()
  return store.close()
})

const quorate = (line: string) => runInProcess(line.split(' '), store.clientAddress!)
const http = (path: string, body?: object, token?: string) =>
  fetch(`http://${new URL(store.clientAddress!).host}${path}`, {
    method: body ? 'POST' : 'GET',
    headers: {
      'content-type': 'application/json',
      ...(token && { authorization: `Bearer ${token}` }),
    },
    ...(body && { body: JSON.stringify(body) }),
  })

it('a listing does not create an unused store, and invalid requests are refused', async () => {
  expect(await quorate('stores timers jobs')).toBe('no timers found')
  expect((await store.kv.status()).sets ?? []).toEqual([])
  expect(await quorate('stores timers jobs --after x')).toContain('the cursor must be')
  expect(await quorate('stores cancel jobs x')).toContain('--shard')
  for (const wrong of [{ id: 1 }, { shard: 3 }, { kind: 'other' }, { key: 1 }, { later: 'k' }]) {
    const timer = { kind: 'timer', shard: 0, id: 'x', ...wrong }
    expect((await http('/api/timers/cancel?store=jobs', timer)).status).toBe(400)
  }
})

it('pages of any size list each timer once, and a cancelled timer is gone', async () => {
  const ids = ['z', '__proto__', '9', '10', '', "it's\n", 'b']
  for (const shard of [0, 2]) for (const id of ids) await store.use(jobs).shard(shard).set(id)
  for (const limit of [2, 7, 9]) {
    const seen: string[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const page = JSON.parse(
        await quorate(`stores timers jobs --json --limit ${limit}${after}`),
      ) as { rows: { id: string }[]; next?: string }
      expect(page.rows).toHaveLength(Math.min(limit, 14 - seen.length))
      seen.push(...page.rows.map(({ id }) => id))
      after = page.next && ` --after ${page.next}`
    }
    expect(seen).toEqual([...ids.toSorted(), ...ids.toSorted()])
  }
  expect(await quorate('stores cancel jobs z --shard 2')).toBe('cancelled timer z of shard 2')
  for (const shard of [1, 2])
    expect(await quorate(`stores cancel jobs z --shard ${shard}`)).toContain('has no timer "z"')
  expect(await quorate('stores timers jobs --prefix z')).toMatch(
    /error\ntimer +0 +z +nightly +waiting +never$/,
  )
})

it('a failed timer is in the status, the listing and the log', async () => {
  await store.use(jobs).shard(1).set('report', 0)
  await expect
    .poll(() => quorate('status'), { timeout: 20_000 })
    .toContain('will not run again: nightly (1)')
  expect(await quorate('stores timers jobs --failed')).toMatch(
    /error\ntimer +1 +report .* TypeError: x+$/,
  )
  expect(log.find((line) => line.includes('timer has failed'))).toMatch(/timers\.test\.ts:\d+/)
})

it('tasks are listed with their keys, counted, logged and cancelled', async () => {
  for (const [key, how] of Object.entries({ a: 'bounce', b: 'hang', c: 'forgotten' }))
    await store.use(mails).key(key).send(how)
  const patient = { timeout: 20_000 }
  await expect.poll(() => log.join(), patient).toContain('withTasks(definition, { forgotten })')
  await expect
    .poll(() => quorate('stores timers mails'), patient)
    .toMatch(
      /a +mail +bounce +failed .*bounced\ntask +0 +b +mail +hang +running .*\n.* c .* waiting/,
    )
  const { next } = JSON.parse(await quorate('stores timers mails --json --limit 2')) as {
    next: string
  }
  expect(await quorate(`stores timers mails --after ${next}`)).toBe(
    await quorate('stores timers mails --key c'),
  )
  await expect
    .poll(async () => (await http('/metrics')).text(), patient)
    .toMatch(/pending_tasks\{.*"mails".*\} 2\n/)
  expect(await quorate('stores cancel mails mail')).toContain('add --key')
  expect(await quorate('stores cancel mails mail --key c')).toBe('cancelled task mail of key c')
  expect(await quorate('status')).toContain(
    '"hang" (1 pending, 0 failed), "bounce" (0 pending, 1 failed)',
  )
  for (const key of 'ab')
    await http('/api/timers/cancel?store=mails', { kind: 'task', shard: 0, key, id: 'mail' })
  expect(await quorate('status')).not.toContain('has tasks')
})

it('HTTP responses have code and details, but no stack', async () => {
  const causeOf = async (name: string) =>
    ((await (await http(`/v1/stores/jobs/${name}?shard=0`, [])).json()) as { error: Error }).error
      .cause
  expect(await causeOf('refuse')).toEqual({
    name: 'ApplicationError',
    code: 409,
    details: { free: 1 },
  })
  expect(await causeOf('nightly')).toEqual({ name: 'TypeError' })
})

it('timers need admin on the store, and user remove lists those that remain', async () => {
  const { admin } = store.kv
  const [root, ann] = [newToken(3_600_000), newToken(3_600_000)]
  const grant = {
    type: 'grant',
    name: 'ann',
    prefix: Buffer.from('quorate.store/jobs/').toString('hex'),
  } as const
  await admin.changeUsers({
    type: 'add',
    name: 'root',
    admin: true,
    password: await hashPassword('root-password'),
  })
  await admin.changeUsers({ type: 'add-token', name: 'root', token: root.token })
  await admin.changeUsers({ type: 'add', name: 'ann' })
  await admin.changeUsers({ type: 'add-token', name: 'ann', token: ann.token })
  await admin.changeUsers({ ...grant, rights: ['read', 'write'] })
  vi.stubEnv('QUORATE_TOKEN', ann.text)
  for (const id of ['cli', 'page', 'kept']) await quorate(`stores call jobs set ${id} --shard 1`)
  const attempts = async () => [
    (await quorate('stores timers jobs')).includes('kept'),
    (await quorate('stores cancel jobs cli --shard 1')).startsWith('cancelled'),
    (await http('/api/console/timers?store=jobs', undefined, ann.text)).status,
    (await http('/api/timers/cancel?store=jobs', { kind: 'timer', shard: 1, id: 'page' }, ann.text))
      .status,
    (await quorate('stores retry jobs --all')).startsWith('retried'),
    (await http('/api/timers/dismiss?store=jobs', {}, ann.text)).status,
  ]
  expect(await attempts()).toEqual([false, false, 403, 403, false, 403])
  await admin.changeUsers({ ...grant, rights: ['admin'] })
  expect(await attempts()).toEqual([true, true, 200, 200, true, 200])
  expect(
    log.filter((line) => line.includes('allowed') && line.includes('store-cancel-timer')),
  ).toHaveLength(2)
  expect(log.filter((line) => line.includes('allowed')).join()).toMatch(
    /store-retry-failures.*store-dismiss-failures/s,
  )
  vi.stubEnv('QUORATE_TOKEN', root.text)
  expect(await quorate('user remove ann')).toMatch(
    /^ann is removed\n.* still run as ann:\n.*\n.* kept .*\n.*stores cancel jobs/,
  )
})
