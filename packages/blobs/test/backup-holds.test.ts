// A backup contains the blobs that its keys refer to, although they are deleted before it reads them.
import { Readable } from 'node:stream'
import type { BackupProgress } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import { expect, it } from 'vitest'
import { sha256 } from './support/content.ts'
import type { World } from './support/world.ts'
import { startWorld } from './support/world.ts'

const alone = { hosts: ['a'], blobs: { replicas: 1 }, managed: {} }

/** Runs a backup until it has written the keys. */
async function pastTheCut(world: World) {
  let progress: BackupProgress | undefined
  const blocks: Uint8Array[] = []
  const backup = world.kv().backup({ onProgress: (now) => (progress = now) })
  const iterator = backup[Symbol.asyncIterator]()
  const next = async (): Promise<boolean> => {
    const result = await world.run(iterator.next())
    if (result.done !== true) blocks.push(result.value)
    return result.done !== true
  }
  while ((progress?.shards ?? 0) === 0) await next()
  return {
    next,
    async finish() {
      while (await next());
      return { blocks, counts: progress?.sections?.find(({ name }) => name === 'blobs')?.counts }
    },
  }
}

it('restores each blob that a key refers to, and collects deleted blobs after the backup', async () => {
  using world = await startWorld(alone)
  const names = Array.from({ length: 72 }, (_, at) => `f${100 + at}`)
  for (const name of [...names, 'earlier']) await world.put(name, name)
  await world.run(world.on('a').delete('earlier'))
  const deleted = ['f100', 'f130', 'f166', 'f167', 'f171']
  for (const name of deleted) await world.run(world.kv().put(`file/${name}`, name))
  const backup = await pastTheCut(world)
  for (const name of deleted) {
    await world.run(world.kv().delete(`file/${name}`))
    await world.run(world.on('a').delete(name))
  }
  await world.put('f130', 'again')
  await world.collect()
  const { blocks, counts } = await backup.finish()

  using target = await startWorld(alone)
  await target.run(target.kv().restore(() => Readable.from(blocks)))
  for (const name of deleted) {
    expect((await target.run(target.kv().get(`file/${name}`)))?.text()).toBe(name)
    expect(await target.read(name)).toBe(sha256(name === 'f130' ? 'again' : name))
  }
  expect(counts).toMatchObject({ blobs: names.length })

  await world.collect()
  expect(world.files()).toHaveLength(names.length - deleted.length + 1)
  for (const prefix of ['blobs/default/kept/', 'blobs/default/holds'])
    expect(await world.run(world.kv().count({ prefix }))).toBe(0)
})

it('keeps a deleted blob for a slow backup', async () => {
  using world = await startWorld(alone)
  await world.put('f', 'x')
  const backup = await pastTheCut(world)
  await world.run(world.on('a').delete('f'))
  await world.pass(200_000)
  await backup.next()
  await world.pass(450_000)
  await world.collect()
  expect((await backup.finish()).counts).toEqual({ blobs: 1, bytes: 1 })
})

it('collects the blobs of a stalled backup, which then fails', async () => {
  using world = await startWorld(alone)
  await world.put('f', 'x')
  const backup = await pastTheCut(world)
  await world.run(world.on('a').delete('f'))
  await world.pass(600_000)
  await world.collect()
  expect(world.files()).toEqual([])
  await expect(backup.finish()).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
})

it('warns if the store is too full to keep deleted blobs', async () => {
  using world = await startWorld(alone)
  await world.put('f', 'x')
  world.onStep = (_, step) => {
    if (step.startsWith('put ')) throw new QuorateError('NO_SPACE', 'the quota is reached')
  }
  let warnings: readonly string[] | undefined
  const backup = world.kv().backup({ onProgress: (progress) => ({ warnings } = progress) })
  await world.run(Readable.from(backup).toArray())
  expect(warnings).toEqual([expect.stringContaining('the store is full')])
})
