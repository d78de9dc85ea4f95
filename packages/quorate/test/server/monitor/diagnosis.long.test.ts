// A host that restarts without a quorum lets its last known users diagnose the outage, and do nothing else.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '@quorate/kv'
import { hashRing } from '@quorate/ring'
import { memoryNetwork } from '@quorate/transport-memory'
import { webSocketDialer } from '@quorate/transport-ws'
import { statusLines } from '../../../src/cli/cluster/status.ts'
import { openStore } from '../../../src/index.ts'
import { newToken } from '../../../src/server/auth/tokens.ts'

const PATIENT = { timeout: 20_000 }

it('serves status, metrics and the overview, but no data, after a restart without a quorum', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'quorate-diagnosis-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const network = memoryNetwork()
  const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1, replicas: 3 })
  const common = { partitioner, clients: 0, http: true, host: { drainTimeoutMs: 0 } }
  const open = (id: string) =>
    openStore({ ...common, id, data: join(folder, id), transport: network.transport() })
  const [valid, revoked] = [newToken(3_600_000), newToken(3_600_000)]
  const stores = await Promise.all([open('a'), open('b'), open('c')])
  try {
    const { kv } = stores[0]
    await kv.put('k', 'v')
    await kv.admin.changeUsers({
      type: 'add',
      name: 'root',
      admin: true,
      password: { id: 'p', hash: 'x' },
    })
    for (const { token } of [valid, revoked])
      await kv.admin.changeUsers({ type: 'add-token', name: 'root', token })
    await kv.admin.changeUsers({ type: 'remove-token', token: revoked.token.id })
    const metrics = async (): Promise<string> =>
      (await fetch(`${stores[0].httpAddress}/metrics`, bearer(valid))).text()
    await expect
      .poll(async () => (await metrics()).match(/^kv_member_version/gm), PATIENT)
      .toHaveLength(3)
  } finally {
    await Promise.all(stores.map((store) => store.close()))
  }

  await using alone = await open('a')
  const get = async (path: string, init: RequestInit = bearer(valid)): Promise<number> => {
    const response = await fetch(`${alone.httpAddress}${path}`, init)
    await response.arrayBuffer()
    return response.status
  }
  await expect.poll(() => get('/metrics'), PATIENT).toBe(200)
  expect(await get('/api/console/state')).toBe(200)
  expect([await get('/metrics', bearer(revoked)), await get('/metrics', {})]).toEqual([503, 401])
  for (const path of ['/v1/kv/k?consistency=local', '/api/console/keys', '/api/console/admin'])
    expect(await get(path)).toBe(503)

  const dialer = webSocketDialer(bearer(valid))
  await using client = await connect({ addresses: [alone.clientAddress as string], dialer })
  const status = await client.status()
  expect(status.hosts.map(({ reachable }) => reachable)).toEqual([true, false, false])
  expect(statusLines(status)).toContain('fault tolerance: none, a quorum is already lost')
  expect(statusLines(status).join('\n')).toMatch(/^version: \d\S+ \(a, b, c\)$/m)
  await expect(client.get('k', { consistency: 'local', timeoutMs: 300 })).rejects.toMatchObject({
    code: expect.stringMatching(/TIMEOUT|UNAVAILABLE/),
  })
}, 60_000)

it('reports a cluster that waits to bootstrap, without a quorum loss', async () => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-diagnosis-'))
  onTestFinished(() => rm(data, { recursive: true }))
  const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1, replicas: 3 })
  await using store = await openStore({
    id: 'a',
    data,
    partitioner,
    transport: memoryNetwork().transport(),
  })
  const text = statusLines(await store.kv.status()).join('\n')
  expect(text).toMatch(/waiting to bootstrap.*initial members b, c/s)
  expect(text).not.toContain('quorum')
})

function bearer({ text }: { readonly text: string }): { headers: Record<string, string> } {
  return { headers: { authorization: `Bearer ${text}` } }
}
