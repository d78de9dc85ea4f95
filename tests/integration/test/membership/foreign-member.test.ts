// `addMember` refuses a replica of another group with the same name, and accepts a former member.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

const ALL: readonly string[] = [...VOTERS, 'd', 'e']

let world: ManualHosts
const add = (id: string, by: number) => world.run(world.counters[id]!.add(by))
const addMember = (via: string, id: string) =>
  world.run(world.counters[via]!.addMember(id, `memory:${id}`))
const removeMember = (via: string, id: string) => world.run(world.counters[via]!.removeMember(id))
const REFUSAL = {
  code: 'INVALID_MEMBERSHIP',
  message: expect.stringContaining('host b has a separate group "g"') as string,
}

async function open(id: string, voters?: readonly string[], bootstrap = true): Promise<void> {
  world.options = { bootstrap }
  const options = { group: 'g', consensus: world.consensus, voters, ...counter }
  world.counters[id] = await world.run(replicate(await world.host(id, ALL), options))
}

/** Creates a group of one host that may grow. */
async function found(id: string, total: number): Promise<void> {
  await open(id, [id])
  await add(id, total)
  await world.stop([id])
  await open(id, [id], false)
}

describe.each([raft(), paxos()])('$name', (consensus) => {
  beforeEach(async () => {
    world = new ManualHosts(consensus)
    await found('a', 1)
    await open('b')
    await addMember('a', 'b')
  })
  afterEach(() => world.stop(Object.keys(world.hosts)))

  test('a follower of another group is refused, and both groups go on', async () => {
    await world.elect('a')
    await found('c', 100)
    await expect(addMember('c', 'b')).rejects.toMatchObject(REFUSAL)
    expect([await add('b', 1), await add('c', 1)]).toEqual([2, 101])
  })

  test('a removed member of another group is refused while it has that data', async () => {
    await removeMember('a', 'b')
    await found('c', 100)
    await expect(addMember('c', 'b')).rejects.toMatchObject(REFUSAL)
  })

  test('a member of another group with the same host IDs is refused by its entries', async () => {
    await add('b', 1)
    await removeMember('a', 'b')
    await world.stop(['a', 'b'])
    world.wipe(['a'])
    await found('a', 100)
    await open('c')
    await addMember('a', 'c')
    await open('b')
    await expect(addMember('a', 'b')).rejects.toMatchObject(REFUSAL)
  })

  test('a former member returns with its data after all members that it knew were replaced', async () => {
    for (const id of ['c', 'd', 'e']) await open(id)
    await addMember('a', 'c')
    await add('b', 1)
    await world.stop(['b'])
    await removeMember('a', 'b')
    for (const id of ['d', 'e']) await addMember('a', id)
    for (const id of ['a', 'c']) await removeMember('d', id)
    await world.stop(['a', 'c'])
    await open('b')
    await addMember('d', 'b')
    expect(await add('b', 1)).toBe(3)
  })
})
