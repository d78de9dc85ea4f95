// Administrative calls that need a host which is about to reconnect, on simulated hosts.
import { paxos } from '@quorate/paxos'
import { switchable } from '@quorate/runtime'
import { describe, expect, test } from 'vitest'
import { removeHost } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { hostJournals } from '../support/journals.ts'
import { simulated } from '../support/world.ts'

const HEALTH = { total: 0, underReplicated: 0, unavailable: 0, hosts: {} }

describe.each<[string, (cluster: Cluster) => Promise<void>, string, string]>([
  [
    'reshard',
    ({ admin }) => admin.reshard(2, { store: 'journals' }),
    'NOT_SUPPORTED',
    'host c does not respond',
  ],
  ['setConsensus', ({ admin }) => admin.setConsensus('paxos'), 'NOT_SUPPORTED', 'host c cannot'],
  ['forget', ({ admin }) => admin.forget('files'), 'CONFLICT', 'host c is down'],
  ['removeHost', (cluster) => removeHost(cluster, 'd'), 'CONFLICT', '2 hosts would remain'],
])('%s', (name, call, code, reason) => {
  test('is refused while a host stays down, and succeeds if the host reconnects during the call', () =>
    simulated(
      (cluster) => hostJournals(cluster, 1),
      async ({ sim, on, start, pass }) => {
        const { cluster, part } = on('a')
        await part.key('k').append('text')
        await start('d')
        await cluster.admin.join('d')
        if (name === 'forget')
          on('c').cluster.registerService({
            name: 'files',
            status: async () => HEALTH,
            leaveObjection: async () => undefined,
          })
        await pass(2_000)
        sim.crash('c')
        await pass(2_000)
        await expect(call(cluster)).rejects.toMatchObject({
          code,
          message: expect.stringContaining(reason) as string,
        })
        await Promise.all([call(cluster), pass(2_000).then(() => start('c'))])
      },
      'raft',
      {},
      (_host, raft) => ({ consensus: switchable(raft, paxos()), replaceAfterMs: 60_000 }),
    ))
})
