// Hosts of release 0.4.0 are killed during a slow function, and leave its claim in their logs. Slow functions then go on, on real processes.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import { processHosts } from '../stores/process-hosts.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c']
const POLL = { timeout: 80_000 }

/** Resolves with the labels of the functions that have taken effect. */
async function upgrade(algorithm: string): Promise<unknown> {
  const { library } = await buildRelease('0.4.0')
  const { processes, root } = await processHosts('./slow-process.ts', IDS, algorithm)
  await writeFile(join(root, 'released.mjs'), `export * from ${JSON.stringify(library)}`)
  const call = (id: string, name: string, ...args: string[]) => processes.call(id, 0, name, args)
  // The timer may block the shard before the response is sent, so the test waits only for its start.
  const plan = (id: string, label: string) => void call(id, 'plan', label).catch(() => {})
  const starts = (label: string) => readFile(join(root, `${label}.starts`), 'utf8').catch(() => '')
  const finish = (label: string) => writeFile(join(root, `${label}.gate`), '')
  const restart = (id: string) => processes.kill(id).then(() => processes.start(id, 1))
  /** Resolves with the host of the last start, and then the others. */
  async function blocked(label: string, pattern = /./): Promise<[string, string, string]> {
    await expect.poll(() => starts(label), POLL).toMatch(pattern)
    const host = (await starts(label)).at(-1)
    return [host, ...IDS.filter((id) => id !== host)] as never
  }

  // Release 0.4.0 stores a claim before the third start. The upgraded hosts must end that claim.
  await Promise.all(IDS.map((id) => processes.start(id, 0)))
  plan('a', 'claimed')
  const [first, second, third] = await blocked('claimed', /(.)\1\1/)
  await Promise.all(IDS.map((id) => processes.kill(id)))
  await finish('claimed')
  await Promise.all(IDS.map(restart))
  await expect.poll(() => call(second, 'done'), POLL).toEqual(['claimed'])

  const restarted = call(first, 'work', 'restarted')
  await blocked('restarted')
  await processes.kill(second)
  await Promise.all([finish('restarted'), restart(second), restarted])

  // The function outlasts its host's leadership and connections. Keys stay available, and it starts nowhere else.
  plan(third, 'announced')
  const [host, other] = await blocked('announced')
  const waiting = call(other, 'done')
  await expect.poll(() => call(other, 'peers'), POLL).not.toContain(host)
  await call(other, 'put')
  await finish('announced')
  expect([await waiting, await starts('announced')]).toEqual([
    ['claimed', 'restarted', 'announced'],
    host,
  ])

  // The others take over from a host that stays down, without waiting for the limit.
  plan(other, 'killed')
  const [lost, survivor] = await blocked('killed')
  await processes.sleep(1_500)
  await processes.kill(lost)
  await finish('killed')
  await expect.poll(() => call(survivor, 'done'), POLL).toContain('killed')
  await restart(lost)
  await expect.poll(() => processes.verify(survivor), POLL).toMatchObject([{ problems: [] }])
  return call(lost, 'done')
}

for (const [algorithm, tags] of [
  ['raft', []],
  ['paxos', ['soak']],
] as const)
  // The release is built from the history of the repository.
  test.skipIf(!hasReleases())(
    `slow functions take effect once before and after an upgrade with ${algorithm}`,
    { timeout: 200_000, tags: [...tags] },
    async () => {
      expect(await upgrade(algorithm)).toEqual(['claimed', 'restarted', 'announced', 'killed'])
    },
  )
