// `quorate consensus` on real hosts with keys on disk and a topic, and the procedures of operators afterwards.
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { openStore } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts, runCommand } from '../support/processes.ts'
import { servedHosts } from '../support/served-hosts.ts'
import type { ServedHost } from '../support/served-hosts.ts'

const POLL = { timeout: 60_000, interval: 200 }

async function succeed(...args: string[]): Promise<string> {
  const result = await runCommand(...args)
  if (result.code !== 0) throw new Error(`quorate ${args.join(' ')} failed: ${result.err}`)
  return result.out
}

function untilReady({ dashboard }: ServedHost): Promise<void> {
  return expect.poll(async () => (await fetch(`${dashboard}/readyz?strict`)).status, POLL).toBe(200)
}

test(
  'a served cluster changes to Paxos, and then rejoins, verifies, backs up, recovers and grows',
  { timeout: 240_000 },
  async () => {
    const hosts = await servedHosts()
    onTestFinished(() => hosts.remove())
    const ids = ['a', 'b', 'c']
    const ports = await freePorts(3)
    const peers = ids.map((id, at) => `${id}=ws://127.0.0.1:${ports[at]}`).join()
    const data = (id: string): string => join(hosts.directory, id)
    const flags = (id: string) => ['--id', id, '--data', data(id), '--topics', '--state', 'disk']
    const serve = (id: string, ...more: string[]) => {
      const layout = `--peers ${peers} --peer-port ${ports[ids.indexOf(id)]} --shards 2`
      return hosts.serve(...flags(id), ...layout.split(' '), ...more)
    }
    const [first, b, wiped] = await Promise.all([serve('a'), serve('b'), serve('c')])
    let a = first
    const run = (...args: string[]) =>
      succeed(...args, '--connect', a.clientAddress, '--timeout', '60000')
    await Promise.all([a, b, wiped].map(untilReady))
    await run('put', 'key', 'kept')
    await run('topic', 'create', 'events', '--partitions', '1')
    await run('topic', 'append', 'events', 'before')

    expect(await run('consensus', 'paxos', '--wait')).toBe('consensus: paxos\n')
    expect(JSON.parse(await run('status', '--json'))).toMatchObject({
      consensus: { algorithm: 'paxos', groups: 4, pending: 0 },
      shards: [{ algorithm: 'paxos' }, { algorithm: 'paxos' }],
    })
    await run('topic', 'append', 'events', 'after')

    await wiped.stop()
    await rm(data('c'), { recursive: true })
    const c = await serve('c', '--consensus', 'paxos')
    await untilReady(c)
    await run('verify')
    await run('backup', data('backup.qbk'))
    await Promise.all([a, b, c].map((host) => host.stop()))
    expect(JSON.parse(await readFile(join(data('c'), 'c.hosts.json'), 'utf8'))).toMatchObject({
      plan: { consensus: 'raft', algorithms: ['raft', 'paxos'] },
    })

    await succeed('recover', '--data', data('a'), '--lost', 'b,c')
    a = await serve('a', '--consensus', 'paxos')
    await untilReady(a)
    await untilReady(
      await hosts.serve(...flags('d'), '--join', a.clientAddress, '--consensus', 'paxos'),
    )
    expect(await run('consensus', 'raft', '--wait')).toBe('consensus: raft\n')
    expect(await run('get', 'key')).toContain('kept')
    const records = (await run('topic', 'read', 'events', '--json')).trim().split('\n')
    expect(records.map((line): unknown => JSON.parse(line))).toMatchObject([
      { offset: 0, value: 'before' },
      { offset: 1, value: 'after' },
    ])
  },
)

test('a single embedded host opens with paxos() only after the change that the refusal names', async () => {
  const hosts = await servedHosts()
  onTestFinished(() => hosts.remove())
  const options = { data: hosts.directory, shards: 2, host: { logger: silentLogger } }
  await (await openStore(options)).close()
  await expect(openStore({ ...options, consensus: paxos() })).rejects.toThrow(
    /run "quorate consensus paxos" or call kv.admin.setConsensus\('paxos'\)$/,
  )
  const store = await openStore(options)
  await store.kv.put('key', 'kept')
  await store.kv.admin.setConsensus('paxos')
  await store.close()
  for (const consensus of [paxos(), undefined]) {
    const reopened = await openStore({ ...options, consensus })
    await expect
      .poll(async () => (await reopened.kv.status()).consensus, POLL)
      .toEqual({ algorithm: 'paxos', groups: 3, pending: 0 })
    expect((await reopened.kv.get('key'))?.text()).toBe('kept')
    await reopened.close()
  }
})
