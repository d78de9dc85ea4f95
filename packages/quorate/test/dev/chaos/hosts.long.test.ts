// The hosts of a chaos run reach each other only through its proxy, so that its faults are real.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '@quorate/test-support/system/free-port'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { ChaosHosts } from '../../../src/dev/chaos/hosts.ts'
import { NO_DELAY, startProxy } from '../../../src/dev/chaos/proxy.ts'
import { planHosts } from '../../../src/dev/supervisor/local-cluster.ts'

const CLI = fileURLToPath(new URL('../../../dist/cli.js', import.meta.url))
const patient = { timeoutMs: 120_000 }

test('no write commits while the proxy cuts all links', async () => {
  const out = await mkdtemp(join(tmpdir(), 'quorate-chaos-'))
  onTestFinished(() => rm(out, { recursive: true, force: true }))
  const planned = planHosts(4, await freePort([1, 2, 3, 100, 101, 102, 103]))
  const options = {
    cli: CLI,
    out,
    planned,
    consensus: 'raft',
    storage: 'fs',
    shards: 1,
    replicas: 3,
  }
  await using proxy = await startProxy((id): number | undefined => hosts.peerPort(id))
  await using hosts: ChaosHosts = new ChaosHosts(options, proxy.address)
  await Promise.all([...hosts.members].map((id) => hosts.start(id)))
  await using kv = await connect({
    addresses: hosts.addresses.slice(0, 3),
    dialer: webSocketDialer(),
  })
  await kv.put('before', 'v', patient)

  proxy.setDelay(() => Infinity)
  await expect(kv.put('during', 'v', { timeoutMs: 1_000 })).rejects.toMatchObject({
    name: 'QuorateError',
  })
  proxy.setDelay(NO_DELAY)
  await kv.put('after', 'v', patient)
  expect(hosts.crashes).toEqual([])
})
