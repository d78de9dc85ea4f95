// Large values are files that live exactly as long as their records.
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { LevelDatabase } from '../../src/state/level-database.ts'
import { ValueFiles } from '../../src/state/value-files.ts'

const root = mkdtempSync(join(tmpdir(), 'quorate-state-'))
afterAll(() => rmSync(root, { recursive: true }))

const key = 'kv/1/g1/vg0'
const value = Buffer.alloc(40_000, 7)

/** Opens a new database, or a copy of an open one, as a start after a crash would find it. */
async function opened(crashed?: string) {
  const directory = mkdtempSync(join(root, 'host-'))
  if (crashed !== undefined) cpSync(crashed, directory, { recursive: true })
  const database = new LevelDatabase(directory, ClassicLevel)
  await database.open()
  onTestFinished(() => database.close())
  const files = (): number =>
    readdirSync(join(directory, 'values'), { recursive: true, withFileTypes: true }).filter(
      (entry) => entry.isFile(),
    ).length
  return { database, directory, files }
}

test.each(['remove', 'removeDiscarded'] as const)(
  'a start deletes the files that %s has left',
  async (method) => {
    const { database, directory, files } = await opened()
    await database.batch([{ type: 'put', key, value }])
    const failing = vi.spyOn(ValueFiles.prototype, method).mockRejectedValue(new Error('EIO'))
    if (method === 'remove') await database.batch([{ type: 'del', key }])
    else await database.clear({ gte: 'kv/1/', lt: 'kv/1/~', keyEncoding: 'utf8' })
    await database.close()
    failing.mockRestore()
    expect([files(), (await opened(directory)).files()]).toEqual([1, 0])
  },
)

test('deleting a value deletes its file', async () => {
  const { database, files } = await opened()
  await database.batch([{ type: 'put', key, value }])
  await database.batch([{ type: 'del', key }])
  await database.close()
  expect(files()).toBe(0)
})

test('a start deletes the files of a batch that did not complete, and keeps the others', async () => {
  const { database, directory, files } = await opened()
  await database.batch([{ type: 'put', key, value }])
  const write = vi.spyOn(ValueFiles.prototype, 'write')
  write.mockImplementation(async function (this: ValueFiles, added) {
    write.mockRestore()
    await this.write(added)
    throw new Error('EIO')
  })
  await expect(database.batch([{ type: 'put', key: 'kv/1/g1/vg1', value }])).rejects.toThrow('EIO')
  const next = await opened(directory)
  expect([files(), next.files(), next.database.getSync(key, {})?.length]).toEqual([
    2,
    1,
    value.length,
  ])
})

test('clear deletes the files of its range only', async () => {
  const { database, files } = await opened()
  const keys = [key, 'kv/1/g2/vg0', 'kv/10/g1/vg0']
  await database.batch(keys.map((name) => ({ type: 'put', key: name, value })))
  await database.clear({ gte: 'kv/1/', lt: 'kv/1/g2/', keyEncoding: 'utf8' })
  await expect.poll(files).toBe(2)
  expect([files(), ...keys.map((name) => database.getSync(name, {})?.length)]).toEqual([
    2,
    undefined,
    value.length,
    value.length,
  ])
})
