// Three processes with default settings, each on a small volume of its own.
import { expect, test, vi } from 'vitest'
import { fillCycles } from '../support/fill-cycles.ts'
import { processCluster } from '../support/processes.ts'
import { mountVolume, usedMebibytes } from '../support/volumes.ts'

const MIB = 2 ** 20
const VOLUME_MIB = 304
const ids = ['a', 'b', 'c']

test.for([
  { state: 'memory', shards: 16, valueBytes: 200_000 },
  // Each shard keeps 4 MiB of watch history on disk. Larger values would bypass the database.
  { state: 'disk', shards: 2, valueBytes: 30_000 },
])(
  'a cluster with state in $state recovers three times from full volumes and SIGKILL',
  async ({ state, shards, valueBytes }, context) => {
    const volumes = ids.map(() => mountVolume(context, VOLUME_MIB))
    const cluster = await processCluster({ ids, consensus: 'raft', shards })
    context.onTestFinished(() => cluster.remove())
    const used = (): number => Math.max(...volumes.map(usedMebibytes))
    const filled = await fillCycles(cluster, {
      ids,
      start: (id) =>
        cluster.start(id, ['--state', state, '--data', volumes[ids.indexOf(id)] as string]),
      valueBytes,
      writers: Math.round((2 * MIB) / valueBytes),
      async isFull(client, liveBytes) {
        const { hosts } = await client.status()
        // Earlier refusals end by themselves, with a compaction.
        if (liveBytes < 32 * MIB || hosts.filter(({ spaceLow }) => spaceLow).length < 2)
          return false
        const { code, out, err } = await cluster.run('status')
        if (code === 0) return false
        expect(out).toContain('up, disk space low')
        return code === 6 && err.includes('delete data or enlarge the volumes')
      },
      async emptied() {
        await vi.waitFor(() => expect(used()).toBeLessThan(VOLUME_MIB - 128), 240_000)
      },
    })
    const live = filled.map((bytes) => Math.round(bytes / MIB)).join(', ')
    await context.annotate(
      `${state}: volumes of ${VOLUME_MIB} MiB were full with ${live} MiB of values`,
    )
  },
)
