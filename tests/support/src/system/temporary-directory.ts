// A directory for a test's files. It closes its hosts before it is removed, because a running host would write to it again.
import { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

/** A store, host, storage or server, whose `close` may be called twice; or a process. */
export type Owned = { close(): unknown } | ChildProcess

export interface TemporaryDirectory {
  readonly path: string
  /** Closes `host` before the directory is removed, or kills it if it is a process. Returns `host`. */
  own<T extends Owned>(host: T): T
  /** Closes the hosts, last first, and removes the directory. If a host fails to close, rejects afterwards. */
  remove(): Promise<void>
}

/** A directory that is removed when the current test ends. */
export function temporaryDirectory(): TemporaryDirectory {
  const directory = sharedDirectory()
  onTestFinished(() => directory.remove())
  return directory
}

/** A directory for several tests or for a fixture. The caller must call `remove`, usually in `afterAll`. */
export function sharedDirectory(): TemporaryDirectory {
  const path = mkdtempSync(join(tmpdir(), 'quorate-test-'))
  const hosts: Owned[] = []
  return {
    path,
    own(host) {
      hosts.push(host)
      return host
    },
    async remove() {
      const errors: unknown[] = []
      for (let host = hosts.pop(); host !== undefined; host = hosts.pop())
        await close(host).catch((error: unknown) => errors.push(error))
      // No retries: a write after `close` is a fault of the host.
      await rm(path, { recursive: true, force: true })
      if (errors.length > 0) throw errors[0]
    },
  }
}

async function close(host: Owned): Promise<void> {
  if (!(host instanceof ChildProcess)) await host.close()
  else if (host.kill('SIGKILL')) await once(host, 'exit')
}
