// Skips a test, with a message, where the platform lacks something that the test needs.
import { spawnSync } from 'node:child_process'
import type { TestContext } from 'vitest'

/** Skips the test without OpenSSL 3 or later, except in CI. The `openssl` of macOS is LibreSSL, which lacks Ed25519. */
export function needsOpenssl(skip: TestContext['skip']): void {
  if (process.env['QUORATE_REQUIRE_TOOLS'] === '1') return
  const { stdout } = spawnSync('openssl', ['version'], { encoding: 'utf8' })
  const major = Number(/^OpenSSL (\d+)/.exec(stdout)?.[1] ?? 0)
  skip(major < 3, 'needs the openssl command of OpenSSL 3 or later')
}

/** Skips the test on Windows. */
export function needsPosix(skip: TestContext['skip'], feature: string): void {
  skip(process.platform === 'win32', `needs ${feature}, which Windows lacks`)
}
