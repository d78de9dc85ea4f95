// A snapshot at a close must not delay the election of the next leader.
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, onTestFinished, test, vi } from 'vitest'

test.each([
  [['a'], 1],
  [['a', 'b', 'c'], 0],
])('with the transfer disabled, the leader of %j takes %i snapshots', async (voters, count) => {
  const network = memoryNetwork()
  const members = await Promise.all(
    voters.map(async (id) => {
      const parts = { storage: memoryStorage(), transport: network.transport() }
      const host = await createHost({ id, ...parts, drainTimeoutMs: 0 })
      onTestFinished(() => host.close())
      return replicate(host, {
        group: 'notes',
        consensus: raft(),
        voters,
        initial: { text: '' },
        commands: { fill: (state, letter: string) => void (state.text = letter.repeat(400_000)) },
      })
    }),
  )
  for (const letter of 'xyz') await members[0]!.fill(letter)
  const leader = members.find(({ replica }) => replica.consensus().role === 'leader')!
  const onSnapshot = vi.fn<() => void>()
  leader.replica.on('snapshot', onSnapshot)
  await leader.close()
  expect(onSnapshot).toHaveBeenCalledTimes(count)
})
