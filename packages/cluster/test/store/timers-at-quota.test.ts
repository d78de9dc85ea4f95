// Timers on hosts whose quota another store has filled.
import { expect, test, vi } from 'vitest'
import { defineStore, hostStore } from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { simulated } from '../support/world.ts'

const HOSTS = ['a', 'b', 'c']
const QUOTA_BYTES = 2 ** 20
const files = defineStore({
  name: 'files',
  shards: 1,
  perKey: { text: '' },
  commands: { write: (file, length: number) => void (file.text = 'x'.repeat(length)) },
})
const jobs = defineStore({
  name: 'jobs',
  shards: 1,
  perKey: { text: '' },
  commands: {
    plan(_job, length: number) {
      this.schedule('run', 30_000, 'run', length)
    },
    run: (job, length: number) => void (job.text = 'x'.repeat(length)),
  },
  queries: { length: (job) => job.text.length },
})
const open = (cluster: Cluster) => ({
  files: hostStore(cluster, files),
  jobs: hostStore(cluster, jobs),
})

test('a timer may exceed a full quota a little, and a larger one is logged as waiting', () =>
  simulated(
    open,
    async ({ on, pass }) => {
      const { part } = on('a')
      await part.jobs.key('small').plan(1_000)
      await part.jobs.key('large').plan(QUOTA_BYTES / 2)
      const fill = (at: number): Promise<unknown> =>
        part.files
          .key(`k${at}`)
          .write(10_000)
          .then(() => fill(at + 1))
      await expect(fill(0)).rejects.toThrow(/the largest custom store is "files", with [\d.]+ MiB$/)
      const spies = (level: 'warn' | 'error') =>
        HOSTS.map((id) => vi.spyOn(on(id).cluster.host.logger, level).mock.calls)
      const [warnings, errors] = [spies('warn'), spies('error')]
      await pass(35_000)
      expect(await part.jobs.key('small').length()).toBe(1_000)
      expect(await part.jobs.key('large').length()).toBe(0)
      expect(warnings.flat().map(([, message]) => message)).toContain(
        'a timer is waiting for space',
      )
      expect(errors.flat()).toEqual([])
    },
    'raft',
    Object.fromEntries(HOSTS.map((id) => [id, QUOTA_BYTES])),
  ))
