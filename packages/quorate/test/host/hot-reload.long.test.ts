// A development server evaluates the module that defines and opens a store again, in the same process.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInThisContext } from 'node:vm'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { connectStore, defineStore, openStore, withTasks } from '../../src/index.ts'

let data: string
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'quorate-reload-'))
})
afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(data, { recursive: true })
})

type State = { calls: number }
const counterOf = (call: (state: State) => string) =>
  defineStore({ name: 'counter', initial: { calls: 0 }, commands: { call } })
const labelled = (label: string) => counterOf((state) => `${label} ${++state.calls}`)

it('a repeated openStore replaces commands and authenticate, and earlier clients keep working', async () => {
  const open = (label: string) => {
    const stores = [labelled(label)]
    const authenticate = (token: string) => (token === label ? { user: 'ann' } : undefined)
    return openStore({ data, shards: 1, stores, endUsers: { port: 0, authenticate, stores } })
  }
  const counter = labelled('unused')
  await using first = await open('old')
  const shard = first.use(counter).shard(0)
  expect(await shard.call()).toBe('old 1')
  await using second = await open('new')
  expect(await shard.call()).toBe('new 2')
  await using remote = await connectStore(counter, second.endUsersAddress!, { token: 'new' })
  expect(await remote.shard(0).call()).toBe('new 3')
})

it('a repeated openStore replaces allowIndex', async () => {
  const list = defineStore({
    name: 'list',
    perKey: { n: 0 },
    indexes: { byN: ['n'] },
    commands: {},
    queries: { n: ({ n }) => n },
  })
  const open = (isAllowed: boolean) => {
    const endUsers = { port: 0, authenticate: () => ({ user: 'ann' }), allowIndex: () => isAllowed }
    return openStore({ data, shards: 1, stores: [list], endUsers })
  }
  await using first = await open(true)
  await using remote = await connectStore(list, first.endUsersAddress!, { token: 'ann' })
  const read = () => remote.each({ index: 'byN', where: {} }).n().next()
  expect((await read()).done).toBe(true)
  await using _second = await open(false)
  await expect(read()).rejects.toThrow('allowIndex does not allow')
})

it('a stopped query runs again after a reload, even if only its closure has changed', async () => {
  const storeOf = (isEndless: boolean) => {
    const read = () => {
      if (isEndless) for (;;);
      return 'fixed'
    }
    return defineStore({
      name: 'loop',
      functionTimeoutMs: 250,
      initial: {},
      commands: {},
      queries: { read },
    })
  }
  const endless = storeOf(true)
  await using first = await openStore({ data, shards: 1, stores: [endless] })
  const shard = first.use(endless).shard(0)
  await expect(shard.read()).rejects.toThrow('equal calls fail for five minutes')
  await using _second = await openStore({ data, shards: 1, stores: [storeOf(false)] })
  expect(await shard.read()).toBe('fixed')
})

it('a repeated openStore replaces tasks, and keeps them if it lists none', async () => {
  const jobs = defineStore({
    name: 'jobs',
    initial: {},
    commands: {
      start() {
        this.task('work', [])
      },
    },
  })
  const runs: string[] = []
  const open = (label: string) =>
    openStore({ data, shards: 1, stores: [withTasks(jobs, { work: () => void runs.push(label) })] })
  await using first = await open('old')
  await using _second = await open('new')
  await using _third = await openStore({ data, shards: 1, stores: [jobs] })
  await first.use(jobs).shard(0).start()
  await expect.poll(() => runs, { timeout: 20_000 }).toEqual(['new'])
})

it('a new command and a migration restart the host, but a missing store is refused', async () => {
  const counter = labelled('old')
  await using first = await openStore({ data, shards: 1, stores: [counter] })
  await first.use(counter).shard(0).call()
  await expect(openStore({ data, shards: 1 })).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
  const next = defineStore({
    name: 'counter',
    version: 2,
    initial: { calls: 0 },
    migrations: { 2: (state: State) => void (state.calls *= 10) },
    commands: { add: (state) => ++state.calls },
  })
  await using second = await openStore({ data, shards: 1, stores: [next] })
  expect(first.status).toBe('closed')
  await first.close()
  expect(await second.use(next).shard(0).add()).toBe(11)
})

/** Evaluates a module as a development server does, and returns its export. */
function evaluate<T = ReturnType<typeof counterOf>>(
  filename: string,
  body: string,
  given?: unknown,
): T {
  const module = runInThisContext(`(defineStore, counterOf, given) => ${body}`, { filename }) as (
    ...args: unknown[]
  ) => T
  return module(defineStore, counterOf, given)
}
const defining = (call: string, more = '') =>
  `defineStore({ name: 'counter', initial: { calls: 0 }, commands: { call: ${call} }, ${more} })`

it.each([
  ['directly', defining],
  ['through a factory', (call: string) => `counterOf(${call})`],
])(
  'use keeps the running code of a store that is defined again %s, and warns once outside production',
  async (_, source) => {
    using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    const counter = evaluate('store.js', source(`() => 'old'`))
    await using store = await openStore({ data, shards: 1, stores: [counter] })
    const call = (definition: typeof counter) => store.use(definition).shard(0).call()
    vi.stubEnv('NODE_ENV', 'production')
    expect(await call(evaluate('store.js', source(`() => 'edited'`)))).toBe('old')
    expect(warn).not.toHaveBeenCalled()
    vi.unstubAllEnvs()
    expect(await call(evaluate('stub.js', source(`() => 'stub'`)))).toBe('old')
    expect(await call(evaluate('store.js?t=1', `  ${source(`() => 'edited'`)}`))).toBe('old')
    expect(warn).toHaveBeenCalledOnce()
  },
)

it.each([
  ['development', 'second.js', 'open'],
  ['production', 'first.js', 'open'],
  ['development', 'first.js', 'closed'],
])(
  'in %s, a migration with other source text from %s leaves the first handle %s',
  async (mode, file, status) => {
    vi.stubEnv('NODE_ENV', mode)
    const open = (filename: string, name: string) => {
      const migration = `version: 2, migrations: { 2(${name}) { delete ${name}.old } }`
      return openStore({
        data,
        shards: 1,
        stores: [evaluate(filename, defining('() => {}', migration))],
      })
    }
    await using first = await open('first.js', 'e')
    await using _second = await open(file, 't')
    expect(first.status).toBe(status)
  },
)
