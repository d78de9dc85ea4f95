// Topics that release 0.1.0 has written migrate to the shard map, after an upgrade and after a recovery.
import type { Log } from '@quorate/log'
import { connectLog } from '@quorate/log'
import { webSocketDialer } from '@quorate/transport-ws'
import { values } from '@quorate/test-support/log/records'
import { describe, expect, it, onTestFinished } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import { CLI, processCluster, runCommand } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c']
const CALL = { timeoutMs: 60_000 }
const POLL = { timeout: 90_000, interval: 250 }

// A shallow clone lacks the commit of the release.
describe.skipIf(!hasReleases())('topics of 0.1.0', () => {
  it.each(['an upgrade', 'a recovery'])('move to a new host after %s', async (event) => {
    const release = await buildRelease('0.1.0')
    let { cli } = release
    const cluster = await processCluster({
      ids: IDS,
      consensus: 'raft',
      shards: 1,
      options: ['--topics'],
      build: () => cli,
    })
    onTestFinished(() => cluster.remove())
    await Promise.all(IDS.map((id) => cluster.start(id)))
    const addresses = cluster.addresses.map((address) => address.replace(/client$/, 'topics'))
    const options = { addresses, dialer: webSocketDialer(), ...CALL }
    const handled = new Set<number>()
    const sent: string[] = []
    const consume = (log: Log) =>
      log.consume('t', 'g', (records) => records.forEach(({ offset }) => handled.add(offset)))
    async function append(log: Log, value: string): Promise<void> {
      await log.append('t', [{ value }], CALL)
      sent.push(value)
      await expect.poll(() => handled.size, POLL).toBe(sent.length)
    }
    {
      const library = (await import(release.library)) as { connectLog: typeof connectLog }
      await using old = await library.connectLog(options)
      await old.createTopic('t', CALL)
      const consumer = consume(old)
      await append(old, 'old')
      await consumer.close()
    }
    cli = CLI
    for (const id of IDS.toReversed()) await cluster.stop(id)
    if (event === 'a recovery') {
      const { code, err } = await runCommand('recover', '--data', cluster.data, '--lost', 'b,c')
      if (code !== 0) throw new Error(err)
      await cluster.start('a')
      for (const id of 'de') await cluster.join(id)
    } else await Promise.all(IDS.map((id) => cluster.start(id)))
    await using log = await connectLog(options)
    consume(log)
    if (event === 'an upgrade') {
      await append(log, 'upgraded')
      await cluster.join('d')
      await using client = await cluster.client()
      await client.admin.drain('c', CALL)
    }
    await expect.poll(async () => (await log.topics(CALL))[0]?.hosts[0], POLL).toContain('d')
    await append(log, 'moved')
    expect(await values(log.read('t', 0, CALL))).toEqual(sent)
  })
})
