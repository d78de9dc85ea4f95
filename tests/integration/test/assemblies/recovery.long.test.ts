// Every assembly with a shard map gets its data back after a permanent loss of quorum.
import { join } from 'node:path'
import { recoverCluster } from '@quorate/cluster'
import type { ClusterRecoveryResult } from '@quorate/cluster'
import { recoverKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { fsStorage } from '@quorate/storage-fs'
import { eventually } from '@quorate/test-support/time/eventually'
import { recoverStore } from 'quorate'
import { runCommand } from '../support/processes.ts'
import { PATIENCE, replicatedOn, scenario } from './assemblies.ts'
import type { Assembly, HostPlan } from './start-host.ts'

const lost = ['b', 'c']

/** Recovers a stopped host as the guide says. */
async function recover(
  assembly: Assembly,
  { id, data, members }: HostPlan,
): Promise<ClusterRecoveryResult> {
  if (assembly === 'openStore') return recoverStore({ data, lost })
  if (assembly === 'serve') {
    const { out, err } = await runCommand(
      'recover',
      '--data',
      data,
      '--lost',
      lost.join(),
      '--json',
    )
    if (err !== '') throw new Error(err)
    return JSON.parse(out) as ClusterRecoveryResult
  }
  const options = { id, storage: fsStorage(join(data, id)), consensus: raft(), lost }
  if (assembly === 'createCluster') return recoverCluster(options)
  const partitioner = hashRing({ members: [...members], shards: 2, replicas: 3 })
  return recoverKv({ ...options, partitioner })
}

scenario(
  'two of three hosts lost: recover, keep the data, grow back, refuse a returning host',
  {
    replicate:
      'A single group has no host record to refuse a returning host; see recovery/lost-majority.',
  },
  async (deployment, expect) => {
    const [first, b, c] = await deployment.bootstrap('a', 'b', 'c')
    await first.set('kept', PATIENCE)
    await first.kv?.put('key', 'kept', PATIENCE)
    await Promise.all(
      first.host.replicas().map((replica) => replica.readBarrier('quorum', PATIENCE)),
    )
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
