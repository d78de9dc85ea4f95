// Topic clients and error reasons between this release and the previous one, in both directions.
import { isQuotaExceeded } from '@quorate/kv'
import type { connect, KvClient } from '@quorate/kv'
import { connectLog } from '@quorate/log'
import { webSocketDialer } from '@quorate/transport-ws'
import { values } from '@quorate/test-support/log/records'
import { describe, expect, it, onTestFinished } from 'vitest'
import { PREVIOUS, hasReleases } from '../../../../scripts/release/releases.mjs'
import { CLI, processCluster } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c']
const CALL = { timeoutMs: 60_000 }
const CLUSTER = { consensus: 'raft', shards: 1 }

/** Writes until a put fails, closes the client, and returns the error. */
async function fill(kv: KvClient): Promise<unknown> {
  try {
    for (let key = 0; key < 100; key++) await kv.put(`${key}`, new Uint8Array(300_000), CALL)
    return undefined
  } catch (error) {
    return error
  } finally {
    await kv.close()
  }
}

// A shallow clone has no release to build.
describe.skipIf(!hasReleases())('clients of two releases', () => {
  it('use topics throughout an upgrade', async () => {
    const release = await buildRelease(PREVIOUS)
    let { cli } = release
    const cluster = await processCluster({
      ...CLUSTER,
      ids: IDS,
      options: ['--topics'],
      build: () => cli,
    })
    onTestFinished(() => cluster.remove())
    await Promise.all(IDS.map((id) => cluster.start(id)))
    const addresses = cluster.addresses.map((address) => address.replace(/client$/, 'topics'))
    const options = { addresses, dialer: webSocketDialer(), ...CALL }
    const library = (await import(release.library)) as { connectLog: typeof connectLog }
    await using old = await library.connectLog(options)
    await using current = await connectLog(options)
    await current.createTopic('t', CALL)
    const sent: string[] = []
    async function appendAndRead(): Promise<void> {
      for (const log of [old, current]) {
        const value = `${sent.length}`
        await log.append('t', [{ value }], CALL)
        sent.push(value)
        expect(await values(log.read('t', 0, CALL))).toEqual(sent)
      }
    }
    await appendAndRead()
    cli = CLI
    for (const id of IDS) {
      await cluster.stop(id)
      await cluster.start(id)
      await appendAndRead()
    }
  })

  it('recognise an exceeded quota on hosts of the other release', async () => {
    const release = await buildRelease(PREVIOUS)
    let { cli } = release
    const cluster = await processCluster({
      ...CLUSTER,
      ids: ['a'],
      options: ['--quota-bytes', '1048576'],
      build: () => cli,
    })
    onTestFinished(() => cluster.remove())
    await cluster.start('a')
    expect(await fill(await cluster.client())).toMatchObject({
      details: { reason: 'quota-exceeded' },
    })
    await cluster.stop('a')
    cli = CLI
    await cluster.start('a')
    const old = (await import(release.client)) as { connect: typeof connect }
    const kv = await old.connect({ addresses: cluster.addresses, dialer: webSocketDialer() })
    expect(isQuotaExceeded(await fill(kv))).toBe(true)
  })
})
