// Every assembly keeps its acknowledged writes when a disk is replaced, damaged or repaired.
import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { repairStore, verifyStore } from '@quorate/storage-fs'
import { eventually } from '@quorate/test-support/time/eventually'
import { recoverStore, recoveryReport } from 'quorate'
import { PATIENCE, caughtUp, replicatedOn, scenario } from './assemblies.ts'
import type { Member } from './assemblies.ts'

const KEY = 'the-damaged-key'
/** The size of a segment's header, which log positions do not count. */
const HEADER_BYTES = 4_096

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
  const [a, first, c] = await deployment.bootstrap('a', 'b', 'c')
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
  const [a, b, c] = await deployment.bootstrap('a', 'b', 'c')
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
    deployment.settings = { onDamage: 'repair' }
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
  const [a, b, c] = await deployment.bootstrap('a', 'b', 'c')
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

const BY_GROUP = 'it is recovered group by group, as in recovery/rolled-back-replica.long.test.ts'

scenario(
  'a store whose logs were all truncated is recovered without a lost host',
  { createKv: BY_GROUP, createCluster: BY_GROUP, replicate: BY_GROUP },
  async (deployment, expect) => {
    const members = await deployment.bootstrap('a', 'b', 'c')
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

    const reports = await Promise.all(
      members.map(({ plan }) => recoveryReport({ data: plan.data })),
    )
    for (const { plan } of members) await recoverStore({ data: plan.data, reports })
    const [recovered] = await startAll()
    await recovered!.set('later', PATIENCE)
    expect(await recovered!.has('first', PATIENCE)).toBe(true)
  },
)
