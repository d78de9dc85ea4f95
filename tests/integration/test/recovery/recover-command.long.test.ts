// `quorate recover` on killed processes with keys and topics, as in the runbook.
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { processCluster, runCommand } from '../support/processes.ts'
import { sampledCases } from '../simulation/sample.ts'

const POLL = { timeout: 180_000, interval: 250 }

test.each(
  sampledCases([
    { consensus: 'raft', survivors: ['a'], lost: ['b', 'c'] },
    { consensus: 'paxos', survivors: ['a', 'b'], lost: ['c', 'd'] },
  ]),
)(
  'recover restores keys and topics of $survivors under $consensus, and replicates them again',
  async ({ consensus, survivors, lost }) => {
    const ids = [...survivors, ...lost]
    const cluster = await processCluster({
      ids,
      consensus,
      shards: 2,
      options: ['--topics', '--log', 'warn'],
    })
    onTestFinished(() => cluster.remove())
    const start = (some: string[]) => Promise.all(some.map((id) => cluster.start(id)))
    const kill = (some: string[]) => Promise.all(some.map((id) => cluster.kill(id)))
    const recover = (...args: string[]) =>
      runCommand('recover', '--data', cluster.data, '--lost', lost.join(), ...args)
    async function run(line: string): Promise<string> {
      const { code, out, err } = await cluster.run(...line.split(' '), '--timeout', '30000')
      expect(code, `${line}: ${err}${ids.map((id) => cluster.log(id)).join('')}`).toBe(0)
      return out.trim()
    }
    await start(ids)
    await run('put key before')
    await run('topic create orders')
    await run('topic append orders before')
    await run(`topic create single --replicas 1 --partitions ${ids.length}`)
    await run(`topic read single`)
    const client = await cluster.client()
    onTestFinished(() => client.close())
    await client.put('session', 'before')
    expect((await recover()).code).toBe(8)
    await kill(ids)

    const { out } = await recover('--dry-run')
    // Each host held one partition.
    const emptied = [...out.matchAll(/^topic single partition (\d) .*EVERYTHING/gm)]
    expect(emptied, `the plan is\n${out}`).toHaveLength(lost.length)
    expect(out).toMatch(
      survivors.length === 1 ? /^topic orders .*possibly/m : /^topic orders .*nothing/m,
    )
    expect(out.includes('may survive only in part')).toBe(/^shard \d.*(possibly|EVERY)/m.test(out))
    const report = join(cluster.data, 'report.json')
    await writeFile(report, (await recover('--report')).out)
    expect(await recover('--reports', report, '--allow-empty')).toMatchObject({ code: 0, err: '' })

    await start(survivors)
    expect(await run('get key')).toBe('before')
    await client.put('session', 'after', { timeoutMs: 30_000 })
    await run('topic append orders after')
    for (const [, at] of emptied) await run(`topic append single again --partition ${at}`)
    for (const name of lost.flatMap((id) => [id, `${id}.topics`, `${id}.hosts.json`])) {
      await rm(join(cluster.data, name), { recursive: true })
    }
    await start(lost)
    // A topic with one replica tolerates no failure.
    await run('topic delete single --yes')
    await expect.poll(async () => (await client.status()).failuresTolerated, POLL).toBe(1)
    expect((await client.status()).sets).toMatchObject([{ name: 'orders', underReplicated: [] }])
    await kill(['a'])
    expect(await run('topic read orders --values')).toBe('before\nafter')
    expect(await run('get key')).toBe('before')
  },
)
