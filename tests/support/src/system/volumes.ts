// Small file systems for tests that fill a disk. Mounting them needs root.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'vitest'

/** Mounts a tmpfs until the test ends, and returns its path. Skips the test if mounting is not allowed. */
export function mountVolume(context: TestContext, mebibytes: number): string {
  const path = mkdtempSync(join(tmpdir(), 'quorate-volume-'))
  context.onTestFinished(() => rmSync(path, { recursive: true, force: true }))
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mebibytes}m`, 'tmpfs', path], {
      stdio: 'pipe',
    })
  } catch (error) {
    if (process.env['QUORATE_REQUIRE_TOOLS'] === '1') throw error
    context.skip('needs root, to mount a tmpfs')
  }
  context.onTestFinished(() => void execFileSync('umount', ['-l', path]))
  return path
}

/** Changes the size of a mounted volume. */
export function resizeVolume(path: string, mebibytes: number): void {
  execFileSync('mount', ['-o', `remount,size=${mebibytes}m`, path])
}

/** The used space of a volume. */
export function usedMebibytes(path: string): number {
  const { blocks, bfree, bsize } = statfsSync(path)
  return ((blocks - bfree) * bsize) / 2 ** 20
}
