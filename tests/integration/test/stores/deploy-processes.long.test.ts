// Rolling deployments of a custom store on real processes, with disks, sockets and SIGKILL.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { sampledCases } from '../simulation/sample.ts'
import { Deployment, HOSTS, seedsOf } from './deployment.ts'
import { processHosts } from './process-hosts.ts'

// CI covers Paxos in the simulated deployments.
describe.each(sampledCases(['raft', 'paxos']))('%s', (algorithm) => {
  test.each(seedsOf('DEPLOY_PROCESS_SEEDS', 3))(
    'a deployment changes no acknowledged result, and a later rollback is refused (SOAK_SEED=%i)',
    { timeout: 300_000 },
    async (seed) => {
      const { processes, root } = await processHosts('host-process.ts', HOSTS, algorithm)
      await new Deployment(processes, seed).run()
      await expect
        .poll(() => readFile(join(root, 'data', 'a.stores.json'), 'utf8'), { timeout: 30_000 })
        .toContain('3')
      await processes.kill('a')
      await expect(processes.start('a', 2)).rejects.toThrow('cannot be rolled back to version 2')
    },
  )
})
