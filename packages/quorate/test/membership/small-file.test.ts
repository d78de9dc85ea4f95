// Files that a host needs to start again, after a loss of power that left them without content.
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { readClusterFile, writeClusterFile } from '../../src/cli/options/cluster-file.ts'
import { readHostFile, writeHostFile } from '../../src/membership/host-table.ts'

let directory = ''
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorate-small-file-'))
})
afterEach(() => rm(directory, { recursive: true }))

const plan = { cluster: 'c', consensus: 'raft', shards: 4, replicas: 1, members: ['a'] }
const file = { plan, peerPort: 1, clientPort: 2, hosts: [{ id: 'a', peer: 'ws://a', stamp: 0 }] }
const cluster = {
  cluster: 'c',
  layout: 'l',
  hosts: [{ id: 'a', client: 'ws://127.0.0.1:2/client' }],
}

test('a file is replaced as a whole, and nothing else is left', async () => {
  const path = join(directory, 'new', 'a.hosts.json')
  await writeHostFile(path, file)
  await writeHostFile(path, { ...file, peerPort: 3 })
  expect(await readHostFile(path)).toEqual({ ...file, peerPort: 3 })
  expect(await readdir(join(directory, 'new'))).toEqual(['a.hosts.json'])
})

test.each(['', '\n', '\0'.repeat(300)])(
  'a file that was emptied counts as missing',
  async (text) => {
    const path = join(directory, 'a.hosts.json')
    await writeFile(path, text)
    expect(await readHostFile(path)).toBeUndefined()
    await writeClusterFile(directory, cluster)
    expect(await readClusterFile(directory)).toEqual(cluster)
    await writeFile(join(directory, 'cluster.json'), text)
    expect(await readClusterFile(directory)).toBeUndefined()
  },
)

test('a file that is damaged in another way is not taken for a missing one', async () => {
  const path = join(directory, 'a.hosts.json')
  await writeHostFile(path, file)
  const whole = await readFile(path, 'utf8')
  await writeFile(path, whole.slice(0, 20))
  await expect(readHostFile(path)).rejects.toThrow(/is damaged: remove it/)
})
