// Opening a log on real files: restarts, and directories or options that do not fit.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { values } from '@quorate/test-support/log/records'
import { expect, it, onTestFinished } from 'vitest'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { fail } from '../src/disk/node-files.ts'
import type { LogOptions } from '../src/index.ts'
import { createLog } from '../src/index.ts'

async function newHost(cluster = 'one') {
  const host = await createHost({
    id: 'a',
    cluster,
    storage: memoryStorage(),
    transport: memoryNetwork().transport(),
  })
  onTestFinished(() => host.close())
  return host
}

it('opens again with its records, and only with the storage that belongs to them', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-log-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const options = {
    host: await newHost(),
    consensus: raft(),
    members: ['a'],
    directory,
    snapshots: { everyEntries: 2, keepEntries: 0 },
  }
  const sent = ['1', '2', '3', '4', '5', '6']
  const log = await createLog(options)
  await log.createTopic('t')
  for (const value of sent) await log.append('t', [{ value }])
  await expect(createLog(options)).rejects.toMatchObject({ code: 'CONFLICT' })
  await log.close()
  const refused: [Partial<LogOptions>, string][] = [
    [{ directory: join(directory, 'other') }, 'STORAGE_CORRUPT'],
    [{ host: await newHost() }, 'STORAGE_CORRUPT'],
    [{ host: await newHost('two') }, 'CLUSTER_MISMATCH'],
    [{ directory: join(directory, 'a/log/identity') }, 'STORAGE_FAILED'],
    [{ members: ['b'] }, 'INVALID_OPTIONS'],
    [{ name: '../x' }, 'INVALID_OPTIONS'],
  ]
  for (const [change, code] of refused)
    await expect(createLog({ ...options, ...change })).rejects.toMatchObject({ code })
  const again = await createLog(options)
  expect(await values(again.read('t', 0))).toEqual(sent)
  await again.close()
  expect(options.host.replicas()).toEqual([])
})

it('knows a full quota by the number of its error', () => {
  const cause = Object.assign(new Error('unknown error'), { code: 'UNKNOWN', errno: -122 })
  expect(() => fail(cause)).toThrow(expect.objectContaining({ code: 'NO_SPACE' }))
})
