// An initial member that refuses the connection keeps an empty host from creating its group. Other peers do not.
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { eventually } from '@quorate/test-support/time/eventually'
import { PATIENT } from '@quorate/test-support/time/patience'
import { webSockets } from '@quorate/transport-ws'
import type { WebSocketsOptions } from '@quorate/transport-ws'
import { expect, test } from 'vitest'
import type { TestContext } from 'vitest'
import { counter } from '../support/manual-hosts.ts'
import type { Counter } from '../support/manual-hosts.ts'

/** Longer than an empty host waits for a connected peer. */
const BEYOND_GRACE = { timeoutMs: 3_500 }
const SECRET = 'a secret of sufficient length for the peers'

async function start(
  { onTestFinished }: TestContext,
  id: string,
  { cluster, ...options }: WebSocketsOptions & { cluster?: string } = {},
): Promise<{ host: Host; url: string }> {
  const transport = webSockets({ listen: 0, ...options })
  const storage = memoryStorage()
  const host = await createHost({ id, cluster, transport, storage, logger: silentLogger })
  onTestFinished(() => host.close())
  return { host, url: `ws://127.0.0.1:${transport.port}` }
}

function counterOn(host: Host, voters?: string[], group = 'g'): Promise<Counter> {
  return replicate(host, { group, consensus: raft(), voters, ...counter })
}

function refusal(host: Host): Promise<unknown> {
  return eventually(() => JSON.stringify(host.health().unreachablePeers)?.includes('refused'))
}

test.concurrent.for([
  ['secret', { secret: SECRET }, /b refused a.*secret/],
  ['cluster name', { cluster: 'other' }, /b refused a.*cluster/],
] as const)(
  'an initial member with another %s prevents a bootstrap',
  async ([, options, reason], context) => {
    const b = await start(context, 'b', { ...options, peers: { a: '' } })
    const a = await start(context, 'a', { peers: { b: b.url } })
    await refusal(a.host)
    const group = await counterOn(a.host, ['a', 'b'])
    await expect(group.with(BEYOND_GRACE).add(1)).rejects.toThrow(reason)
  },
)

test.concurrent('a peer that has never listed the host does not prevent a bootstrap', async (context) => {
  const b = await start(context, 'b')
  const a = await start(context, 'a', { peers: { b: b.url } })
  await refusal(a.host)
  expect(await (await counterOn(a.host, ['a'])).with(PATIENT).add(1)).toBe(1)
})

test.concurrent('a host with data creates further groups beside a refusing peer', async (context) => {
  const a = await start(context, 'a')
  await (await counterOn(a.host, ['a'])).with(PATIENT).add(1)
  a.host.setPeer('b', (await start(context, 'b', { secret: SECRET, peers: { a: '' } })).url)
  await refusal(a.host)
  expect(await (await counterOn(a.host, ['a'], 'later')).with(PATIENT).add(1)).toBe(1)
})
