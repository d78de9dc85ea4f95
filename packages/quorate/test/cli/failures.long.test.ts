// Failed work as an operator retries it, the warning about outcome commands, and tasks at a shutdown.
import { memoryStorage } from '@quorate/storage-memory'
import { describe, expect, it } from 'vitest'
import { defineStore, openStore, withTasks } from '../../src/index.ts'
import { createLogger } from '../../src/output/log.ts'
import { runInProcess } from './in-process.ts'

const PATIENT = { timeout: 20_000 }

async function open(form: string) {
  const world = { isBroken: true, keys: [] as string[], log: [] as string[], proceed: () => {} }
  const check = (): void => {
    if (world.isBroken) throw new Error('fetch failed', { cause: new Error('ECONNREFUSED') })
  }
  const orders = defineStore({
    name: 'orders',
    shards: 2,
    ...({ [form]: [] } as unknown as { initial: unknown[] }),
    commands: {
      start(_, name: string, options: object = {}) {
        this.task(name, [7], { id: name, attempts: 1, done: 'note', ...options })
      },
      plan(_, count: number) {
        for (let at = 0; at < count; at++) this.schedule(`timer${at}`, 0, 'note', at)
      },
      note(seen, ...args: unknown[]) {
        check()
        seen.push(args)
      },
      ignore() {},
      hidden() {},
    },
    internal: ['hidden'],
    queries: { seen: (seen) => seen },
  })
  const hosted = withTasks(orders, {
    mail() {
      world.keys.push(this.idempotencyKey)
      check()
      return 'sent'
    },
    charge: () => 'receipt',
    async late() {
      world.keys.push('started')
      await new Promise<void>((resolve) => (world.proceed = resolve))
      await this.use(orders).key('k').ignore()
      world.keys.push('finished')
    },
  })
  const store = await openStore({
    storage: memoryStorage(),
    shards: 1,
    clients: 0,
    stores: [hosted],
    endUsers: { port: 0, stores: [orders], authenticate: () => undefined },
    host: { logger: createLogger('warn', {}, (line) => void world.log.push(line)) },
  })
  const stores = (line: string) =>
    runInProcess(['stores', ...line.split(' ')], store.clientAddress!)
  const failed = async () =>
    (JSON.parse(await stores('timers orders --failed --json --limit 999')) as { rows: object[] })
      .rows
  return {
    world,
    store,
    stores,
    failed,
    order: (key = 'k') => store.use(orders).key(key),
    [Symbol.asyncDispose]: () => store.close(),
  }
}

describe.each(['perKey', 'initial'])('with %s', (form) => {
  it('failed work is kept with its details, and a retry applies it once', async () => {
    await using host = await open(form)
    const { world, stores, failed, order } = host
    for (const name of ['mail', 'charge']) await order().start(name)
    await order().plan(1)
    const cause = 'Error: ECONNREFUSED'
    await expect.poll(failed, PATIENT).toMatchObject([
      { id: 'charge', name: 'note', result: 'receipt', args: [7], cause },
      { id: 'mail', kind: 'task', args: [7], error: 'Error: fetch failed', cause },
      { id: 'timer0', args: [0], cause },
    ])
    await order().start('mail', { id: 'handled', failed: 'ignore' })
    await expect.poll(failed, PATIENT).toHaveLength(4)
    world.isBroken = false
    expect(await stores('retry orders')).toContain('--all')
    expect(await stores('retry orders charge')).toBe('retried 1 failure')
    expect(await stores('retry orders charge')).toContain('no failure has the id')
    expect(await stores('retry orders --all')).toMatch(/^retried 2 failures\n1 cannot be retried/)
    await expect.poll(() => order().seen(), PATIENT).toEqual([['receipt', 7], [0], ['sent', 7]])
    expect(world.keys.slice(2)).toEqual([world.keys[0]])
  })
})

it('--all visits each matching failure once, also if it fails again', async () => {
  await using host = await open('perKey')
  const { stores, failed, order } = host
  for (const key of 'abcd') await order(key).plan(100)
  await order().start('mail')
  await expect.poll(failed, PATIENT).toHaveLength(401)
  expect(await stores('dismiss orders timer1')).toContain('several failures')
  expect(await stores('dismiss orders timer1 --key a')).toBe('dismissed 1 failure')
  expect(await stores('retry orders --all --function typo')).toContain(
    'no failure matched the function "typo"',
  )
  expect(await stores('retry orders --all')).toBe('retried 400 failures')
  await expect.poll(failed, PATIENT).toHaveLength(400)
  expect(await stores('dismiss orders --all --function note')).toBe('dismissed 399 failures')
  expect(await failed()).toMatchObject([{ id: 'mail' }])
})

it('a host warns once of each outcome command that end users can call', async () => {
  await using host = await open('perKey')
  const warned = () => host.world.log.flatMap((line) => /can call \W+(\w+)/.exec(line)?.[1] ?? [])
  expect(warned()).toEqual(['note'])
  for (const failed of ['hidden', 'ignore']) await host.order(failed).start('mail', { failed })
  await expect.poll(host.failed, PATIENT).toHaveLength(2)
  expect(warned()).toEqual(['note', 'ignore'])
})

it('a running task can still call a store during a shutdown', async () => {
  const { world, store, order } = await open('perKey')
  await order().start('late')
  await expect.poll(() => world.keys, PATIENT).toEqual(['started'])
  const closed = store.close()
  setImmediate(world.proceed)
  await closed
  expect(world.keys).toEqual(['started', 'finished'])
})
