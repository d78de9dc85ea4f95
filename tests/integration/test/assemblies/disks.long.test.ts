// Every assembly keeps its acknowledged writes when a disk is replaced, damaged or repaired.
import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { clusterRecoveryReport, recoverCluster } from '@quorate/cluster'
import { kvRecoveryReport, recoverKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { fsStorage, repairStore, verifyStore } from '@quorate/storage-fs'
import { eventually } from '@quorate/test-support/time/eventually'
import { recoverStore, recoveryReport } from 'quorate'
import { PATIENCE, caughtUp, replicatedOn, scenario } from './assemblies.ts'
import type { Deployment, Member } from './assemblies.ts'

const KEY = 'the-damaged-key'
/** The size of a segment's header, which log positions do not count. */
const HEADER_BYTES = 4_096

/** The scenarios close hosts often, and a close must not fail because other tests keep the disk busy. */
function bootstrap(deployment: Deployment): Promise<readonly [Member, Member, Member]> {
  deployment.settings = { closeTimeoutMs: PATIENCE.timeoutMs }
  return deployment.bootstrap('a', 'b', 'c')
}

function directoryOf({ plan }: Member): string {
  return join(plan.data, plan.id)
}

function segmentOf(member: Member): string {
  return join(directoryOf(member), 'log', '0000000001.seg')
}

/** Waits until the host has stored the write of {@link KEY}, and returns its offset in the segment. */
function offsetOfKey(member: Member): Promise<number> {
  const find = async (): Promise<number> => (await readFile(segmentOf(member))).indexOf(KEY)
  return eventually(find, (offset) => offset >= 0, 50)
}

function logged(member: Member, text: string): Promise<unknown> {
  return eventually(() => member.log.some((line) => line.includes(text)), Boolean, 50)
}

scenario('restarted hosts refuse a disk that was replaced', {}, async (deployment, expect) => {
  const [a, first, c] = await bootstrap(deployment)
  const { data } = first.plan
  await first.close()
  await rename(data, `${data}.old`)
  const second = await deployment.start('b')
  await replicatedOn(a, second, c)
  await second.set(KEY, PATIENCE)
  await second.close()
  await Promise.all([a.close(), c.close()])
  const peers = await Promise.all([deployment.start('a'), deployment.start('c')])

  await deployment.wipe('b')
  await rename(`${data}.old`, data)
  const failures: string[] = []
  const old = await deployment.start('b').catch((error: Error) => void failures.push(error.message))
  const said = (): string => [...failures, ...(old?.log ?? [])].join('\n')
  await eventually(said, (text) => /disk.* replaced/.test(text), 50)
  expect(await peers[0].has(KEY, PATIENCE)).toBe(true)
})

scenario('a host fetches a damaged entry from its peers', {}, async (deployment, expect) => {
  const [a, b, c] = await bootstrap(deployment)
  await a.set(KEY, PATIENCE)
  const offset = await offsetOfKey(b)
  await b.close()
  const bytes = await readFile(segmentOf(b))
  bytes[offset]! ^= 4
  await writeFile(segmentOf(b), bytes)

  // `serve` and `openStore` know that shards have peers, and set the option themselves.
  if (b.store === undefined) {
    await expect(deployment.start('b')).rejects.toMatchObject({
      code: 'STORAGE_CORRUPT',
      message: expect.stringContaining("onDamage: 'repair'"),
    })
    deployment.settings = { ...deployment.settings, onDamage: 'repair' }
  }
  const repaired = await deployment.start('b')
  await logged(repaired, 'entries that were damaged have been replaced')
  await caughtUp(repaired)
  await c.close()
  await repaired.set('later', PATIENCE)
  expect(await repaired.has(KEY, PATIENCE)).toBe(true)
  await repaired.close()
  expect(await verifyStore(directoryOf(b))).toMatchObject({ findings: [{ kind: 'replaced' }] })
})

scenario('a truncated log has no vote until it is readmitted', {}, async (deployment, expect) => {
  const [a, b, c] = await bootstrap(deployment)
  await c.close()
  await a.set(KEY, PATIENCE)
  await Promise.all([a.close(), b.close()])
  await repairStore(directoryOf(b), { truncateAt: (await offsetOfKey(b)) - HEADER_BYTES })

  // Neither has the write, and with two votes they would be a majority.
  const [cut, lagging] = await Promise.all([deployment.start('b'), deployment.start('c')])
  await logged(cut, 'no vote until a leader readmits')
  const votes = cut.host.replicas().filter((replica) => replica.consensus().isJoining !== true)
  expect(votes.map(({ group }) => group)).toEqual([])

  const intact = await deployment.start('a')
  await replicatedOn(intact, cut, lagging)
  await intact.close()
  expect(await cut.has(KEY, PATIENCE)).toBe(true)
})

/** Recovers a stopped store with the call of its assembly, and with all hosts as survivors. */
async function recoverAll(members: readonly Member[]): Promise<void> {
  const [consensus, lost] = [raft(), []]
  const partitioner = hashRing({ members: members.map(({ id }) => id), shards: 2, replicas: 3 })
  const partsOf = (member: Member) => ({
    id: member.id,
    storage: fsStorage(directoryOf(member)),
    consensus,
  })
  const reports = await Promise.all(
    members.map((member) => {
      if (member.store !== undefined) return recoveryReport({ data: member.plan.data })
      if (member.kv !== undefined) return kvRecoveryReport({ ...partsOf(member), partitioner })
      return clusterRecoveryReport(partsOf(member))
    }),
  )
  for (const member of members) {
    if (member.store !== undefined) await recoverStore({ data: member.plan.data, reports })
    else if (member.kv !== undefined)
      await recoverKv({ ...partsOf(member), partitioner, lost, reports })
    else await recoverCluster({ ...partsOf(member), lost, reports })
  }
}

scenario(
  'a store whose logs were all truncated is recovered without a lost host',
  { replicate: 'a group is recovered with offlineGroups, in rolled-back-replica.long.test.ts' },
  async (deployment, expect) => {
    const members = await bootstrap(deployment)
    const startAll = (): Promise<Member[]> =>
      Promise.all(members.map(({ id }) => deployment.start(id)))
    await members[0].set(KEY, PATIENCE)
    const offsets = await Promise.all(members.map(offsetOfKey))
    await Promise.all(members.map((member) => member.close()))
    for (const [at, member] of members.entries())
      await repairStore(directoryOf(member), { truncateAt: offsets[at]! - HEADER_BYTES })
    const leaderless = await startAll()
    for (const member of leaderless) await logged(member, 'recover from quorum loss')
    await Promise.all(leaderless.map((member) => member.close()))

    await recoverAll(members)
    const [recovered] = await startAll()
    await recovered!.set('later', PATIENCE)
    expect(await recovered!.has('first', PATIENCE)).toBe(true)
  },
)
