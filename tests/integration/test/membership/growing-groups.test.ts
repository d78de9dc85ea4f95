// A group that began with one or two voters grows only while those cannot create it again (ADR 119).
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ManualHosts, counter } from '../support/manual-hosts.ts'

const FLAG = 'with bootstrap: false in createHost'

describe.each([raft(), paxos()])('$name', (consensus) => {
  let world: ManualHosts
  beforeEach(() => void (world = new ManualHosts(consensus)))
  afterEach(() => world.stop(Object.keys(world.hosts)))

  const add = (id: string) => world.run(world.counters[id]!.add(1))
  const addMember = (id: string) => world.run(world.counters['a']!.addMember(id, `memory:${id}`))
  const restart = async (id: string, voters: readonly string[], bootstrap: boolean) => {
    await world.stop([id])
    world.options = { bootstrap }
    await world.start([id], voters)
  }

  test.each(['a', 'b'])('two voters do not grow while %s may bootstrap', async (last) => {
    const voters = ['a', 'b']
    await world.start([...voters, 'c'], voters)
    await add('a')
    await restart(last === 'a' ? 'b' : 'a', voters, false)
    await world.elect('a')
    await expect(addMember('c')).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringContaining(`restart host ${last} ${FLAG}`),
    })
    await restart(last, voters, false)
    await addMember('c')
    await expect(restart(last, voters, true)).rejects.toThrow(`start host ${last} ${FLAG}`)
    await restart(last, voters, false)
    expect(await add(last)).toBe(2)
  })

  test('a sole voter that has grown waits on an empty disk, and rejoins', async () => {
    await world.start(['a', 'b', 'c'], ['a'])
    await add('a')
    await expect(addMember('b')).rejects.toThrow(`restart host a ${FLAG}`)
    await restart('a', ['a'], false)
    for (const id of ['b', 'c']) await addMember(id)
    await world.stop(['a', 'b', 'c'])
    world.wipe(['a'])
    await world.start(['a'], ['a'])
    await expect(add('a')).rejects.toThrow('bootstrap is disabled')
    await world.start(['b', 'c'], ['a'])
    for (const id of ['b', 'c']) world.hosts['a']!.setPeer(id, `memory:${id}`)
    expect(await add('a')).toBe(2)
  })

  test('a sole voter that reopens one group without voters grows it, and may create others', async () => {
    await world.start(['a', 'b'], ['a'])
    await add('a')
    await world.run(world.counters['a']!.close())
    const open = (group: string, voters: readonly string[] | undefined) =>
      world.run(replicate(world.hosts['a']!, { group, consensus, voters, ...counter }))
    world.counters['a'] = await open('g', undefined)
    await addMember('b')
    expect(await add('b')).toBe(2)
    expect(await world.run((await open('other', ['a'])).add(1))).toBe(1)
  })
})
