// Real processes, files and sockets: kill -9, lost disks, and the memory that a large blob needs (BLOBS_MIB).
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { eventually, eventuallyPasses } from '../../../tests/support/src/time/eventually.ts'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import type { Commands } from './process/host.ts'
import { digestOf, mebibytes } from './support/content.ts'

const root = mkdtempSync(join(tmpdir(), 'quorate-blobs-'))
const program = join(root, 'host.mjs')
const running = new Map<string, { child: ChildProcess; port: number }>()
let lastCall = 0

beforeAll(async () => {
  await build({
    entryPoints: [join(import.meta.dirname, 'process', 'host.ts')],
    outfile: program,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    conditions: ['@quorate/source'],
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
  })
})
afterEach(() => Promise.all([...running.keys()].map(kill)))
afterAll(() => rmSync(root, { recursive: true, force: true }))

function ask<Name extends keyof Commands>(
  id: string,
  name: Name,
  ...args: Parameters<Commands[Name]>
): Promise<Awaited<ReturnType<Commands[Name]>>> {
  const { child } = running.get(id)!
  const call = ++lastCall
  return new Promise((resolve, reject) => {
    const onMessage = (reply: { call: number; value: never; error?: string }): void => {
      if (reply.call !== call) return
      child.off('message', onMessage).off('exit', reject)
      if (reply.error === undefined) resolve(reply.value)
      else reject(new Error(reply.error))
    }
    child
      .on('message', onMessage)
      .on('exit', reject)
      .send([call, name, ...args])
  })
}

async function spawn(id: string, members: readonly string[], mode = ''): Promise<void> {
  const child = fork(program, [id, join(root, id), members.join(), mode], { execArgv: [] })
  const [{ port }] = (await once(child, 'message')) as [{ port: number }]
  const others = [...running]
  running.set(id, { child, port })
  for (const [other, peer] of others) {
    await ask(other, 'setPeer', id, port)
    await ask(id, 'setPeer', other, peer.port)
  }
}

async function kill(id: string): Promise<void> {
  const { child } = running.get(id)!
  running.delete(id)
  if (child.kill('SIGKILL')) await once(child, 'exit')
}

function countFiles(id: string): number {
  return readdirSync(join(root, id, 'blobs'), { recursive: true }).filter(
    (path) => path.length > 64,
  ).length
}

it(
  'survives kill -9 during uploads, and the loss of all data of each host in turn',
  { tags: 'soak' },
  async () => {
    const ids = ['a', 'b', 'c']
    const start = (id: string, mode?: string): Promise<void> =>
      spawn(id, ids, mode).then(() => ask(id, 'open', 1 << 20, 3000))
    await Promise.all(ids.map((id) => start(id)))
    expect(readFileSync(join(root, 'a/blobs/IDENTITY'), 'utf8')).toMatch(
      /^quorate-blobs 1\nstore \w{32}\nhost a\n$/,
    )

    // A receiver dies; the upload waits for it. On a stalled machine the short lease may expire, so it is repeated.
    const put = eventuallyPasses(() => ask('a', 'put', 'f', 'first', 8), 20)
    await eventually(() => countFiles('b') > 1, Boolean, 20)
    await kill('b')
    await start('b')
    await put

    // All die during an endless replacement.
    ask('c', 'put', 'f', 'second', 1e6).catch(() => {})
    await eventually(() => countFiles('a') > 10, Boolean, 20)
    await Promise.all(ids.map(kill))
    await Promise.all(ids.map((id) => start(id)))
    const digest = await digestOf(mebibytes('first', 8))
    expect(await ask('b', 'read', 'f')).toBe(digest)

    for (const id of ids) {
      await kill(id)
      rmSync(join(root, id), { recursive: true })
      await start(id, 'rejoin')
      await eventuallyPasses(async () => expect(await ask(id, 'isWhole')).toBe(true), 200)
    }
    for (const id of ids) {
      await eventuallyPasses(
        () => ask(id, 'maintain').then(() => expect(countFiles(id)).toBe(8)),
        20,
      )
      expect(await ask(id, 'read', 'f')).toBe(digest)
    }
  },
)

it('needs no more memory for a large blob than for a small one', async () => {
  const size = Number(process.env.BLOBS_MIB ?? 240)
  await spawn('z', ['z'])
  await ask('z', 'open', 8 << 20, 600_000)
  await expect(ask('z', 'putFile', join(root, 'missing'))).rejects.toThrow('ENOENT')
  const peaks: number[] = []
  for (const count of [48, size]) {
    await ask('z', 'put', 'f', 'large', count)
    expect(await ask('z', 'read', 'f')).toBe(await digestOf(mebibytes('large', count)))
    peaks.push(await ask('z', 'peakMebibytes'))
  }
  if (process.env.BLOBS_MIB !== undefined) console.log(`peak MiB after 48 and ${size} MiB:`, peaks)
  expect(peaks[1]! - peaks[0]!).toBeLessThan(128)
})
