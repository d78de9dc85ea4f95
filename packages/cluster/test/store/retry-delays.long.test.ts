// A task's own retry delays survive a backup and a restore of its store.
import { expect, test } from 'vitest'
import { defineStore, hostStore, withTasks } from '../../src/index.ts'
import { repeatWithRecordsOnDisk, simulated } from '../support/world.ts'

repeatWithRecordsOnDisk()

const DELAYS_MS = [20_000, 30_000]

const hooks = defineStore({
  name: 'hooks',
  shards: 1,
  perKey: {},
  commands: {
    send(_hook) {
      this.task('post', [], { id: 'post', retryDelaysMs: DELAYS_MS })
    },
  },
})

test('a restored task waits its own delays', () => {
  const times: number[] = []
  return simulated(
    (cluster) => {
      const post = (): never => {
        times.push(cluster.host.clock.wallNow())
        throw new Error('down')
      }
      return hostStore(cluster, withTasks(hooks, { post }))
    },
    async ({ on, pass }) => {
      const { part, cluster } = on('a')
      await part.key('k').send()
      await pass(2_000)
      const chunks: Uint8Array[] = []
      for await (const chunk of cluster.backup({ compress: false })) chunks.push(chunk)
      // The task uses up its attempts, so any later attempt comes from the backup.
      await pass(55_000)
      expect(times.splice(0)).toHaveLength(3)
      const backup = async function* () {
        yield* chunks
      }
      await cluster.restore(backup, { overwrite: true })
      await pass(40_000)
      expect(times).toHaveLength(2)
      expect(Math.round((times[1]! - times[0]!) / 10_000)).toBe(3)
    },
  )
})
