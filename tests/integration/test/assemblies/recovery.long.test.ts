// Every assembly with a shard map gets its data back after a permanent loss of quorum.
import { join } from 'node:path'
import { recoverCluster } from '@quorate/cluster'
import type { ClusterRecoveryResult } from '@quorate/cluster'
import { recoverKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { fsStorage } from '@quorate/storage-fs'
import { eventually, eventuallyPasses } from '@quorate/test-support/time/eventually'
import { recoverStore } from 'quorate'
import { runCommand } from '../support/processes.ts'
import { PATIENCE, replicatedOn, scenario } from './assemblies.ts'
import type { Deployment, Member } from './assemblies.ts'
import type { Assembly, HostPlan } from './start-host.ts'

const NO_RECORD = {
  replicate:
    'A single group has no host record to refuse a returning host; see recovery/lost-majority.',
}

/** Recovers a stopped host as the guide says. */
async function recover(
  assembly: Assembly,
  { id, data, members }: HostPlan,
  generation?: number,
): Promise<ClusterRecoveryResult> {
  const lost = members.filter((member) => member !== id)
  if (assembly === 'openStore') return recoverStore({ data, lost, generation })
  if (assembly === 'serve') {
    const { out, err } = await runCommand(
      'recover',
      '--data',
      data,
      '--lost',
      lost.join(),
      '--json',
      ...(generation === undefined ? [] : ['--generation', String(generation)]),
    )
    if (err !== '') throw new Error(err)
    return JSON.parse(out) as ClusterRecoveryResult
  }
  const options = { id, storage: fsStorage(join(data, id)), consensus: raft(), lost, generation }
  if (assembly === 'createCluster') return recoverCluster(options)
  const partitioner = hashRing({ members: [...members], shards: 2, replicas: 3 })
  return recoverKv({ ...options, partitioner })
}

/** Waits for the committed writes. Whatever its timeout, a barrier fails if an election outlasts `readTimeoutMs`. */
async function untilCurrent({ host }: Member): Promise<void> {
  await eventuallyPasses(() =>
    Promise.all(host.replicas().map((replica) => replica.readBarrier('quorum', PATIENCE))),
  )
}

scenario(
  'two of three hosts lost: recover, keep the data, grow back, refuse a returning host',
  NO_RECORD,
  async (deployment, expect) => {
    const [first, b, c] = await deployment.bootstrap('a', 'b', 'c')
    await first.set('kept', PATIENCE)
    await first.kv?.put('key', 'kept', PATIENCE)
    await untilCurrent(first)
    await Promise.all([b.close(), c.close()])
    await first.close()

    const result = await recover(deployment.assembly, first.plan)
    expect(result).toMatchObject({ outcome: 'recovered', survivors: ['a'] })
    expect(result.groups).toContainEqual(
      expect.objectContaining({ name: 'set marks shard 0', host: 'a', loss: 'possible' }),
    )
    const a = await deployment.start('a')
    expect(await a.has('kept', PATIENCE)).toBe(true)
    await a.set('alone', PATIENCE)

    const failures: string[] = []
    const old = await deployment
      .start('b')
      .catch((error: Error) => void failures.push(error.message))
    const said = (): string => [...failures, ...(old?.log ?? [])].join('\n')
    await eventually(said, (text) => text.includes('recovered without it'), 50)
    await old?.close()

    await deployment.wipe('b')
    const replaced = await deployment.start('b')
    if (replaced.store === undefined) await a.add('b', replaced.address, PATIENCE)
    const d = await deployment.add('d', a)
    await replicatedOn(a, replaced, d)
    await a.close()
    for (const key of ['kept', 'alone']) expect(await d.has(key, PATIENCE)).toBe(true)
    if (d.kv) expect((await d.kv.get('key', PATIENCE))?.text()).toBe('kept')
  },
)

/** Starts three hosts, and stops them once each has all writes. */
async function stoppedCluster(deployment: Deployment): Promise<readonly [Member, Member, Member]> {
  const members = await deployment.bootstrap('a', 'b', 'c')
  await Promise.all(members.map(untilCurrent))
  await Promise.all(members.map((member) => member.close()))
  return members
}

scenario(
  'a recovery that is repeated after the lost hosts were rebuilt changes nothing without its generation',
  NO_RECORD,
  async (deployment, expect) => {
    const [{ plan }] = await stoppedCluster(deployment)
    const again = (generation?: number): Promise<ClusterRecoveryResult> =>
      recover(deployment.assembly, plan, generation)
    await again()
    const first = await deployment.start('a')
    await Promise.all([deployment.wipe('b'), deployment.wipe('c')])
    const [b, c] = await Promise.all([deployment.start('b'), deployment.start('c')])
    for (const { id, address, store } of [b, c]) if (!store) await first.add(id, address, PATIENCE)
    await replicatedOn(first, b, c)
    await first.close()
    await b.set('meanwhile', PATIENCE)

    const unchanged = { outcome: 'unchanged', warnings: [expect.stringContaining('generation: 2')] }
    expect(await again()).toMatchObject(unchanged)
    expect(await again(1)).toMatchObject(unchanged)
    const second = await deployment.start('a')
    expect(await second.has('meanwhile', PATIENCE)).toBe(true)
    await Promise.all([second, b, c].map((member) => member.close()))

    await expect(again(3)).rejects.toThrow('generation must be 2')
    expect(await again(2)).toMatchObject({ outcome: 'recovered' })
    await (await deployment.start('a')).set('alone', PATIENCE)
  },
)

scenario(
  'two survivors that were recovered separately stop, and keep their data',
  NO_RECORD,
  async (deployment, expect) => {
    const [first, second] = await stoppedCluster(deployment)
    for (const { id, plan } of [first, second]) {
      await recover(deployment.assembly, plan)
      const alone = await deployment.start(id)
      await alone.set(`on ${id}`, PATIENCE)
      await alone.close()
    }
    const outcomes = await Promise.all(
      ['a', 'b'].map((id) => deployment.start(id).catch((error: Error) => error)),
    )
    for (const outcome of outcomes) {
      const said = (): string => (outcome instanceof Error ? outcome.message : outcome.log.join())
      await eventually(said, (text) => text.includes('recovered separately'), 50)
    }
    for (const outcome of outcomes) if (!(outcome instanceof Error)) await outcome.close()
    await expect(deployment.start('a')).rejects.toThrow('history conflict')

    await recover(deployment.assembly, second.plan, 2)
    const kept = await deployment.start('b')
    await expect(deployment.start('a')).rejects.toThrow('history conflict')
    expect(await kept.has('on b', PATIENCE)).toBe(true)
  },
)
