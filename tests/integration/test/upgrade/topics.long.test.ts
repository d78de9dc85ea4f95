// Topics that release 0.1.0 has written migrate to the shard map, after an upgrade and after a recovery.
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
    let { cli } = await buildRelease('0.1.0')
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
    await using log = await connectLog({ addresses, dialer: webSocketDialer(), ...CALL })
    await using client = await cluster.client()
    await log.createTopic('t', CALL)
    const handled = new Set<number>()
    log.consume('t', 'g', (records) => records.forEach(({ offset }) => handled.add(offset)))
    const sent: string[] = []
    async function append(value: string): Promise<void> {
      await log.append('t', [{ value }], CALL)
      sent.push(value)
      await expect.poll(() => handled.size, POLL).toBe(sent.length)
    }
    await append('old')
    cli = CLI
    for (const id of IDS.toReversed()) await cluster.stop(id)
    if (event === 'a recovery') {
      const { code, err } = await runCommand('recover', '--data', cluster.data, '--lost', 'b,c')
      if (code !== 0) throw new Error(err)
      await cluster.start('a')
      for (const id of 'de') await cluster.join(id)
    } else {
      await Promise.all(IDS.map((id) => cluster.start(id)))
      await append('upgraded')
      await cluster.join('d')
      await client.admin.drain('c', CALL)
    }
    await expect.poll(async () => (await log.topics(CALL))[0]?.hosts[0], POLL).toContain('d')
    await append('moved')
    expect(await values(log.read('t', 0, CALL))).toEqual(sent)
  })
})
