// Backups are read twice: a pipe is copied for that, and nothing of the copy stays.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { withRereadable } from '../../../src/import/files/rereadable.ts'
import { needsPosix } from '../../platform.ts'

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'quorate-reread-'))
})
afterAll(() => rm(folder, { recursive: true }))

const { signal } = new AbortController()

it('gives a file as it is', async () => {
  const path = join(folder, 'file')
  await writeFile(path, 'content')
  expect(await withRereadable(path, signal, async (file) => file)).toEqual({ path, size: 7 })
})

it('copies a pipe, and deletes the copy also after a failure', async ({ skip }) => {
  needsPosix(skip, 'mkfifo')
  const path = join(folder, 'pipe')
  execFileSync('mkfifo', [path])
  let copy = ''
  const job = async (file: { readonly path: string; readonly size: number }): Promise<void> => {
    copy = file.path
    expect(file.size).toBe(7)
    for (const _ of [1, 2]) expect(await readFile(copy, 'utf8')).toBe('content')
    throw new Error('of the job')
  }
  const [done] = await Promise.allSettled([
    withRereadable(path, signal, job),
    writeFile(path, 'content'),
  ])
  expect(done).toMatchObject({ reason: { message: 'of the job' } })
  expect(copy).not.toBe('')
  expect(existsSync(copy)).toBe(false)
})

it('says where there is nothing to read', async () => {
  const path = join(folder, 'none')
  await expect(withRereadable(path, signal, async () => {})).rejects.toThrow(
    'cannot be read: ENOENT',
  )
})
