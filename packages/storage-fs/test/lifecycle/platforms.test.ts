// Platform differences: path syntax, directory permissions, and free space.
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, win32 } from 'node:path'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { describe, expect, it } from 'vitest'
import { makeDirectories } from '../../src/files/directories.ts'
import type { Fs } from '../../src/files/fs.ts'
import { nodeFs } from '../../src/node-fs.ts'
import { fsStorage, salvageStore } from '../../src/index.ts'
import { failure } from '../support/samples.ts'

/** A file system with only directories. Those in `refuses` can be traversed, but not opened. */
function directories(there: readonly string[], refuses: readonly string[] = []) {
  const made = new Set(there)
  const synced: string[] = []
  const check = (path: string): void => {
    if (!made.has(path)) throw failure('ENOENT')
    if (refuses.includes(path)) throw failure('EACCES')
  }
  const fs = {
    ...nodeFs,
    readdir(path: string) {
      check(path)
      return []
    },
    mkdir: (path: string) => void made.add(path),
    syncDir(path: string) {
      check(path)
      synced.push(path)
    },
  } satisfies Fs
  return { fs, synced, made: () => [...made].slice(there.length) }
}

describe('the directory of a storage', () => {
  it('is created with its parents on Windows', () => {
    const { fs, made, synced } = directories(['C:\\', 'C:\\data'])
    makeDirectories(fs, 'C:\\data\\quorate\\a', win32.dirname)
    expect(made()).toEqual(['C:\\data\\quorate', 'C:\\data\\quorate\\a'])
    expect(synced).toEqual(['C:\\', 'C:\\data', 'C:\\data\\quorate'])
  })

  it('is reported as missing if its Windows drive does not exist', () => {
    const { fs } = directories([])
    const refuses: Fs = {
      ...fs,
      mkdir() {
        throw failure('ENOENT')
      },
    }
    expect(() => makeDirectories(refuses, 'Z:\\data', win32.dirname)).toThrow('ENOENT')
  })

  it('is created even if another host creates its parent directory at the same time', () => {
    const { fs, made } = directories(['/'])
    const contested: Fs = {
      ...fs,
      mkdir(path) {
        fs.mkdir(path)
        if (path === '/data') throw failure('EEXIST')
      },
    }
    makeDirectories(contested, '/data/a')
    expect(made()).toEqual(['/data', '/data/a'])
  })

  it('may be below a directory with only search permission', () => {
    const { fs, made } = directories(['/', '/srv', '/srv/me'], ['/srv'])
    makeDirectories(fs, '/srv/me/data')
    expect(made()).toEqual(['/srv/me/data'])
  })

  it('is created even if an ancestor’s file system does not support sync', () => {
    const syncedBelow = (code: string): readonly string[] => {
      const { fs, synced } = directories(['/', '/var'])
      const syncDir = (path: string): void => {
        if (path === '/') throw failure(code)
        fs.syncDir(path)
      }
      makeDirectories({ ...fs, syncDir }, '/var/data')
      return synced
    }
    expect(syncedBelow('EINVAL')).toEqual(['/var'])
    expect(syncedBelow('EROFS')).toEqual(['/var'])
    expect(() => syncedBelow('EIO')).toThrow('EIO')
  })

  // Only root can make a directory of another user, and then has to become one that may not list it.
  it.skipIf(process.getuid?.() !== 0)(
    'may be below a directory of mode 0711 on the real file system',
    () => {
      const nobody = 65_534
      const home = mkdtempSync(join(tmpdir(), 'quorate-home-'))
      const own = join(home, 'me')
      mkdirSync(own)
      chownSync(own, nobody, nobody)
      chmodSync(home, 0o711)
      process.seteuid?.(nobody)
      try {
        expect(() => readdirSync(home)).toThrow('EACCES')
        makeDirectories(nodeFs, join(own, 'data'))
        expect(readdirSync(own)).toEqual(['data'])
      } finally {
        process.seteuid?.(0)
        rmSync(home, { recursive: true })
      }
    },
  )
})

// Only root can leave files that another user cannot open.
it.skipIf(process.getuid?.() !== 0)(
  'the files of a store keep their owner after a repair by root',
  async () => {
    const nobody = 65_534
    const directory = mkdtempSync(join(tmpdir(), 'quorate-owner-'))
    chownSync(directory, nobody, nobody)
    try {
      const storage = fsStorage(directory, { segmentBytes: 16_384, ballastBytes: 0 })
      const context = { cluster: 'test', host: 'a', clock: systemClock() }
      await storage.open({ ...context, logger: silentLogger, metrics: noMetrics })
      await storage.close()
      await salvageStore(directory, { dryRun: false })
      const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
      expect(files).toContain(join('log.broken', '0000000001.seg'))
      expect(files.filter((name) => lstatSync(join(directory, name)).uid !== nobody)).toEqual([])
    } finally {
      rmSync(directory, { recursive: true })
    }
  },
)

describe('the free space of a disk', () => {
  it('is above zero and at most the size of the disk', () => {
    const { freeBytes, totalBytes } = nodeFs.statfs(tmpdir())
    expect(freeBytes).toBeGreaterThan(0)
    expect(freeBytes).toBeLessThanOrEqual(totalBytes)
  })
})
