// Output that counts only as a whole: the file that was there stays until the new one is complete, and
// what is no file is never replaced by one.
import { execFileSync } from 'node:child_process'
import {
  mkdtemp,
  readFile,
  readdir,
  readlink,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { unwritable } from '../../src/output/output-error.ts'
import { writeWhole } from '../../src/output/whole-file.ts'
import { needsPosix } from '../platform.ts'

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'quorate-output-'))
})
afterAll(() => rm(folder, { recursive: true }))

async function* chunks(failure?: Error): AsyncGenerator<string> {
  yield 'new '
  if (failure !== undefined) throw failure
  yield 'content'
}

describe('writeWhole', () => {
  it('replaces a file once all of the new one is there', async () => {
    const path = join(folder, 'a')
    await writeFile(path, 'old')
    await expect(writeWhole(path, () => chunks(new Error('cut')))).rejects.toThrow('cut')
    expect(await readFile(path, 'utf8')).toBe('old')
    await writeWhole(path, () => chunks())
    expect(await readFile(path, 'utf8')).toBe('new content')
    expect(await readdir(folder)).toEqual(['a'])
  })

  it('keeps two at a time apart, and replaces a readable file with a private one', async ({
    skip,
  }) => {
    needsPosix(skip, 'file modes')
    const path = join(folder, 'both')
    await writeFile(path, 'old', { mode: 0o644 })
    await Promise.all([writeWhole(path, () => chunks()), writeWhole(path, () => chunks())])
    expect(await readFile(path, 'utf8')).toBe('new content')
    expect((await stat(path)).mode & 0o777).toBe(0o600)
    await rm(path)
  })

  it('writes the file that a link leads to, and leaves the link', async ({ skip }) => {
    needsPosix(skip, 'unprivileged symbolic links')
    const [file, link] = [join(folder, 'monday'), join(folder, 'latest')]
    await writeFile(file, 'old')
    await symlink('monday', link)
    await writeWhole(link, () => chunks())
    expect(await readFile(file, 'utf8')).toBe('new content')
    expect(await readlink(link)).toBe('monday')
  })

  it('writes into a pipe, and leaves it one', async ({ skip }) => {
    needsPosix(skip, 'mkfifo')
    const path = join(folder, 'pipe')
    execFileSync('mkfifo', [path])
    const [read] = await Promise.all([readFile(path, 'utf8'), writeWhole(path, () => chunks())])
    expect(read).toBe('new content')
    expect((await stat(path)).isFIFO()).toBe(true)
  })

  it('leaves nothing after ctrl-C, and says what is there', async () => {
    const path = join(folder, 'cut')
    const untilCut = async function* (signal: AbortSignal): AsyncGenerator<string> {
      yield 'new '
      while (!(await readdir(folder)).some((name) => name.endsWith('.partial')));
      process.emit('SIGINT')
      expect(signal.aborted).toBe(true)
      throw new Error('aborted')
    }
    const interrupted = (message: string): object => ({ exit: 'interrupted', message })
    await expect(writeWhole(path, untilCut)).rejects.toMatchObject(
      interrupted(`interrupted; ${path} was not written`),
    )
    await writeFile(path, 'old')
    await expect(writeWhole(path, untilCut)).rejects.toMatchObject(
      interrupted(`interrupted; ${path} is as it was before`),
    )
    expect(await readFile(path, 'utf8')).toBe('old')
    expect(await readdir(folder)).toEqual(
      expect.not.arrayContaining([expect.stringMatching('partial')]),
    )
  })

  it('says why it cannot write', async () => {
    await expect(writeWhole(join(folder, 'none', 'a'), () => chunks())).rejects.toMatchObject({
      exit: 'output',
      message: expect.stringContaining('cannot be written: ENOENT') as string,
    })
  })

  it('knows a full quota by the number of its error', () => {
    const fields = { code: 'UNKNOWN', errno: -122, syscall: 'write' }
    expect(unwritable('a', Object.assign(new Error('unknown error'), fields))).toMatchObject({
      message: 'a cannot be written: the quota is used up',
    })
  })
})
