// What the commands report while shards have no quorum and the shard map has one: a host of three is frozen, and
// each shard has two replicas.
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ShardComparison, ShardStatus } from '@quorate/kv'
import type { ProcessCluster } from '../support/processes.ts'
import { processCluster, runCommand } from '../support/processes.ts'

const IDS = ['a', 'b', 'c']
let cluster: ProcessCluster
/** The shards with a replica on the frozen host. */
let lost: readonly ShardStatus[]
let first: { readonly shard: string; readonly survivor: string; readonly other: string }

const run: ProcessCluster['run'] = (...args) =>
  runCommand(...args, '--connect', cluster.addresses[0] ?? '')
/** Runs a command again while it reports that a host that runs was too slow to answer, too. */
const runUntilAnswered: ProcessCluster['run'] = (...args) =>
  eventually(
    () => run(...args),
    ({ err }) => !/\b[ab], c did not answer/.test(err),
    250,
  )

const NO_QUORUM = {
  code: 6,
  err: expect.stringMatching(/no quorum in shards? [\d, ]+: c did not answer/) as string,
}

beforeAll(async () => {
  const options = ['--replicas', '2', '--no-leader-balance']
  cluster = await processCluster({ ids: IDS, consensus: 'raft', shards: 6, options })
  await Promise.all(IDS.map((id) => cluster.start(id)))
  const client = await cluster.client()
  const { shards } = await eventually(
    () => client.status(),
    (status) => status.shards.every(({ leader, underReplicated }) => leader && !underReplicated),
  )
  lost = shards.filter(({ voters }) => voters.includes('c'))
  const [survivor, other] = lost[0]?.voters.includes('a') ? ['a', 'b'] : ['b', 'a']
  first = { shard: String(lost[0]?.shard), survivor, other }
  await client.close()
  process.kill(cluster.pid('c') as number, 'SIGSTOP')
  // The shard map has a leader that runs.
  await eventually(
    () => run('plan'),
    ({ code }) => code === 0,
  )
})
afterAll(() => cluster.remove())

it('status marks them', async () => {
  const { code, out } = await runUntilAnswered('status')
  expect(code).toBe(6)
  expect(out.match(/^\d+(?= +no quorum)/gm)).toEqual(lost.map(({ shard }) => String(shard)))
})

it('leaders move names the missing host', async () => {
  expect(
    await runUntilAnswered('leaders', 'move', first.shard, '--to', first.survivor),
  ).toMatchObject(NO_QUORUM)
})

it('leaders balance does not call that spread evenly', async () => {
  expect(await runUntilAnswered('leaders', 'balance')).toMatchObject(NO_QUORUM)
})

it('verify compares the other shards', async () => {
  const { code, out } = await run('verify', '--json', '--timeout', '10000')
  const { shards } = JSON.parse(out) as { shards: readonly ShardComparison[] }
  const skipped = shards.filter(({ replicas }) => replicas.some(({ result }) => result !== 'equal'))
  expect([code, shards.length]).toEqual([6, 6])
  expect(skipped.map(({ shard }) => shard)).toEqual(lost.map(({ shard }) => shard))
})

it('move and drain stop waiting at --timeout, and say what blocks them', async () => {
  const wait = ['--wait', '--timeout', '3000']
  const move = ['move', first.shard, '--from', 'c', '--to', first.other]
  expect(await run(...move, ...wait)).toMatchObject(NO_QUORUM)
  expect(await runUntilAnswered('drain', 'c', ...wait)).toMatchObject(NO_QUORUM)
  expect(await runUntilAnswered('drain', 'c')).toMatchObject({ code: 0, out: NO_QUORUM.err })
})
