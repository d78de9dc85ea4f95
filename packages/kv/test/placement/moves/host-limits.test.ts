// Limits of hosts that keep a split from ending: the log names the limit to raise.
import { silentLogger } from '@quorate/core'
import type { Limits, Logger } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'

const managed = { intervalMs: 20, balanceLeaders: false, ranges: false } as const

/** A logger that adds the messages of its warnings to a list. */
function warningsTo(messages: string[]): Logger {
  return {
    ...silentLogger,
    warn: (_: object, message: string) => void messages.push(message),
  }
}

test('a split of a value above commandBytesMax is reported, and ends with a higher limit', async () => {
  const warnings: string[] = []
  const limits: { -readonly [Name in keyof Limits]?: number } = {}
  const partitioner = rangeTable({ members: ['a'], splits: [], replicas: 1 })
  const logger = warningsTo(warnings)
  await using cluster = await testCluster({
    hosts: ['a'],
    limits,
    logger,
    kv: { partitioner, managed },
  })
  const restart = async (commandBytesMax: number): Promise<void> => {
    await cluster.kill('a')
    limits.commandBytesMax = commandBytesMax
    await cluster.start('a')
  }
  await cluster.kv('a').put('z', new Uint8Array(100_000))
  await restart(65_536)
  await cluster.kv('a').admin.split('t')
  await eventually(() => warnings.some((message) => message.includes('commandBytesMax')))
  await restart(131_072)
  await eventually(async () => (await cluster.kv('a').admin.placement()).shards[1]?.range)
  expect((await cluster.kv('a').get('z'))?.value).toHaveLength(100_000)
})
