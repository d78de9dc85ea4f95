// Disks that return to an earlier state: the host is refused, or both sides of the resulting conflict stop with their data.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { Fleet } from '@quorate/test-support/kv/fleet'
import { describe, expect, test } from 'vitest'

const TIMING = { electionTimeoutMs: 300, heartbeatIntervalMs: 100 }
const CONFLICT = /history conflict in group "kv-.*history-conflict\.md/

const refusal = (fleet: Fleet, id: string): Promise<string> =>
  fleet.run(fleet.kv(id).identity.refused).then(String)

describe.each([raft(TIMING), paxos(TIMING)])('$name', (consensus) => {
  async function running(): Promise<Fleet> {
    const fleet = new Fleet({ consensus })
    await fleet.start('abc')
    await fleet.write('a', 'old')
    await fleet.pass(500)
    return fleet
  }

  /** Only b, which is stopped, has the value `lost`. Hosts a and c have written `later`. */
  async function forked(): Promise<Fleet> {
    const fleet = await running()
    const rollBack = fleet.snapshot('a')
    await fleet.stop('c')
    await fleet.write('b', 'lost')
    await fleet.pass(300)
    await fleet.stop('a')
    await fleet.run(fleet.kv('b').close())
    await fleet.stop('b')
    await rollBack()
    await fleet.start('ac')
    await fleet.write('c', 'later')
    return fleet
  }

  test('a restarted peer detects a rollback, and no write is lost', async () => {
    const fleet = await running()
    const rollBack = fleet.snapshot('a')
    await fleet.pass(11_000)
    await fleet.stop('c')
    await fleet.write('b', 'new')
    await fleet.stop('ab')
    await rollBack()
    await fleet.start('ac')
    expect(await refusal(fleet, 'a')).toMatch(/rolled back: host c .*history-conflict\.md/)
    await fleet.start('b')
    expect(await fleet.read('c')).toBe('new')
    await fleet.wipe('a')
    await fleet.start('a')
    expect(await fleet.read('a')).toBe('new')
  })

  test('a history conflict stops both sides, also after a restart without peers', async () => {
    const fleet = await forked()
    await fleet.start('b').catch(() => {})
    expect(await refusal(fleet, 'c')).toMatch(CONFLICT)
    await fleet.pass(1_500)
    await fleet.stop('abc')
    for (const id of 'bc') await expect(fleet.start(id)).rejects.toThrow(CONFLICT)
    await expect(fleet.start('a')).rejects.toThrow(/history-conflict\.md/)
  })

  test('a replica is not replaced unless its history can be compared with the leader', async () => {
    const fleet = await running()
    const host = [...fleet.hosts.values()].find(
      (each) => each.replica('kv-0')?.consensus().role === 'follower',
    )!
    const call = host.call.bind(host)
    host.call = () => Promise.reject(new Error('no response'))
    await expect(fleet.run(host.replica('kv-0')!.refill())).rejects.toThrow(/is kept/)
    host.call = call
    await fleet.run(host.replica('kv-0')!.refill())
    expect(await fleet.read(host.id)).toBe('old')
  })

  test('restarts, lost disks and a rollback of the whole stopped cluster stop no host', async () => {
    const fleet = await running()
    await fleet.stop('abc')
    const rollBacks = ['a', 'b', 'c'].map((id) => fleet.snapshot(id))
    await fleet.start('abc')
    for (const id of 'abc') {
      await fleet.write(id, id)
      await (id === 'b' ? fleet.wipe(id) : fleet.stop(id))
      await fleet.start(id)
      await fleet.pass(3_000)
    }
    await fleet.stop('abc')
    for (const rollBack of rollBacks) await rollBack()
    await fleet.start('abc')
    await fleet.pass(1_500)
    for (const id of 'abc') expect(await fleet.read(id)).toBe('old')
    expect(fleet.lines.join()).not.toMatch(/history-conflict/)
  })
})
