// Calls that wait while a restarted host replays the log of a shard.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, onTestFinished, test, vi } from 'vitest'
import { shardMachine } from '../../src/machine/shard-machine.ts'

test('calls that time out say that the host was replaying the log', async () => {
  await using cluster = await testCluster({ hosts: ['a'], shards: 1, replicas: 1 })
  await cluster.kv('a').put('k', 'v')
  await cluster.kill('a')
  let resume = (): void => {}
  const resumed = new Promise<void>((resolve) => (resume = resolve))
  const prototype: { apply: (commands: unknown) => unknown } = Object.getPrototypeOf(
    shardMachine({ shard: 0 }),
  )
  const { apply } = prototype
  const spy = vi.spyOn(prototype, 'apply').mockImplementation(function (this: unknown, commands) {
    return resumed.then(() => apply.call(this, commands))
  })
  onTestFinished(() => spy.mockRestore())
  const { kv } = await cluster.start('a')
  const options = { timeoutMs: 4_000 }
  const calls = [kv, await cluster.client()].flatMap((store) => [
    store.get('k', options).catch(String),
    store.put('k', 'w', options).catch(String),
  ])
  const messages = await Promise.all(calls)
  resume()
  for (const message of messages) expect.soft(message).toContain('was still replaying the log')
})
